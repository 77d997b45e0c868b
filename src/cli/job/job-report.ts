import { stripVTControlCharacters } from 'node:util'
import { attemptOf, type JobEvent, type JobView, type StageView } from '../../node/control.ts'
import { compactTable } from '../terminal/table.ts'
import { colors } from '../terminal/terminal.ts'
import { sampledLines } from '../../base/process/sampled-lines.ts'
import { counted, humanBytes, humanCalls, humanMs, humanTime } from '../../base/units.ts'
import { timeline } from './job-timeline.ts'
import { mainThreadLines } from './main-thread-lines.ts'
import { skewLine } from './skew-line.ts'
import { STATUS_COLORS } from './status-colors.ts'

export interface ReportOptions {
  nameOf: (peer: string) => string
  nowMs: number
  /** Width of the terminal, in characters. */
  width: number
  timeline: boolean
  /** Members that may have events of the job and did not answer. */
  silent: readonly string[]
}

/** The text of `shoal job`, and of `.job` in the REPL. */
export function describeJob(view: JobView & { advice?: string }, options: ReportOptions): string {
  const { nameOf } = options
  const advice = view.advice === undefined ? '' : `\n  ${view.advice}`
  const parts = [header(view, options) + advice]
  // There are no stages if all events were stored by a leader that is down.
  if (view.stages.length > 0) parts.push(stageTable(view, options))
  const slow = view.stages.flatMap(slowLines)
  if (slow.length > 0) parts.push(titled('slowest lines, by share of the sampled time', slow))
  const calls = view.stages.flatMap(stage =>
    stage.calls ? `  stage ${stage.id}: ${humanCalls(stage.calls)}` : [],
  )
  if (calls.length > 0) parts.push(titled('calls', calls))
  if (view.peers.length > 0) parts.push(peerTable(view, nameOf))
  if (view.slowest.length > 0) parts.push(slowestTable(view, nameOf))
  if (view.failures.length > 0) parts.push(failureList(view, nameOf))
  const skewed = view.stages.flatMap(stage => stage.skew.map(skew => `  ${skewLine(stage.id, skew)}`))
  if (skewed.length > 0) parts.push(titled('skew', skewed))
  const limits = mainThreadLines(view, nameOf)
  if (limits.length > 0) parts.push(titled('limited by the main thread', limits))
  if (view.notes.length > 0)
    parts.push(
      titled(
        'other events',
        view.notes.map(note => `  ${noteLine(note, view, nameOf)}`),
      ),
    )
  if (options.timeline)
    parts.push(titled('timeline', [timeline(view, nameOf, options.width, endOf(view, options.nowMs))]))
  const missing = missingLines(view, options)
  if (missing.length > 0) parts.push(titled('not known', missing))
  return parts.join('\n\n')
}

function header(view: JobView, { nameOf, nowMs }: ReportOptions): string {
  const { jobId, name, action, status, startedMs, leaders, requester, error } = view
  const state = status === undefined ? colors.dim('not known') : STATUS_COLORS[status](status)
  const took =
    startedMs === undefined
      ? ''
      : ` ${status === 'running' ? 'for' : 'in'} ${humanMs(Math.max(0, endOf(view, nowMs) - startedMs))}`
  const lines = [`job ${colors.bold(jobId)}  ${state}${took}`]
  // `partition` is the kind of many actions, and names none of them.
  const what = [name, [name, '', 'partition'].includes(action) ? '' : `(${action})`].filter(
    part => part !== '',
  )
  if (what.length > 0) lines.push(`  ${what.join(' ')}`)
  if (startedMs !== undefined)
    lines.push(`  began ${humanTime(startedMs)}, submitted by ${nameOf(requester)}`)
  lines.push(...runLines(jobId))
  if (leaders.length > 0) {
    // One leader may have led several runs.
    const terms = new Set(leaders.map(({ peer, term }) => `${nameOf(peer)} (term ${term})`))
    lines.push(`  led by ${[...terms].join(', then ')}`)
  }
  if (error !== undefined) lines.push(`  ${colors.red(error.code)}: ${error.message}`)
  if (view.outputLines + view.outputSuppressed > 0) {
    const more =
      view.outputSuppressed === 0 ? '' : `, and ${grouped(view.outputSuppressed)} more were suppressed`
    lines.push(`  its tasks wrote ${counted(view.outputLines, 'line')}${more}`)
  }
  return lines.join('\n')
}

/** Names the run that has started a job or query, if one has. */
export function runLines(id: string): string[] {
  const owner = attemptOf(id)
  return owner === undefined ? [] : [`  part of run ${owner.runId}, attempt ${owner.attempt}`]
}

function stageTable(view: JobView, { nowMs }: ReportOptions): string {
  return compactTable(view.stages, [
    ['STAGE', stage => stage.id, 'right'],
    ['STATE', stateOf],
    ['DONE', ({ done, tasks }) => `${done}/${tasks}`, 'right'],
    ['RETRIED', stage => some(stage.retried, grouped), 'right'],
    ['FAILED', stage => some(stage.failed, grouped), 'right'],
    ['READ', ({ sums }) => some(sums.inBytes, humanBytes), 'right'],
    ['ROWS IN', ({ sums }) => some(sums.inRecords, grouped), 'right'],
    ['WROTE', ({ sums }) => some(sums.outBytes, humanBytes), 'right'],
    ['ROWS OUT', ({ sums }) => some(sums.outRecords, grouped), 'right'],
    ['FETCHED', ({ sums }) => some(sums.shuffleReadBytes, humanBytes), 'right'],
    ['SHUFFLED', ({ sums }) => some(sums.shuffleWriteBytes, humanBytes), 'right'],
    ['SPILLED', ({ sums }) => some(sums.spilledBytes, humanBytes), 'right'],
    ['PEAK', ({ sums }) => some(sums.peakBytes, humanBytes), 'right'],
    ['TASK MEDIAN / MAX', taskTimesOf, 'right'],
    ['TOOK', stage => some(durationOf(stage, nowMs), humanMs), 'right'],
    ['RUNS', stage => stage.label],
  ])
}

function slowLines({ id, samples, runsSql }: StageView): string[] {
  const sampled = sampledLines(samples)
  if (sampled === undefined) return []
  const texts = sampled.lines.map(({ place, percent }) => `${percent} % in ${place}`)
  // A profile leaves out DuckDB's threads, where a query spends its other time.
  if (!sampled.isClear && runsSql !== true)
    texts.push('no line has half of the samples; shoal run --profile DIR shows more')
  return texts.map(text => `  stage ${id}: ${text}`)
}

function taskTimesOf({ taskMsMedian, taskMsMax }: StageView): string {
  return taskMsMax === 0 ? '' : `${humanMs(taskMsMedian)} / ${humanMs(taskMsMax)}`
}

function durationOf({ state, startedMs, durationMs }: StageView, nowMs: number): number {
  return state === 'running' && startedMs !== undefined ? Math.max(0, nowMs - startedMs) : durationMs
}

function stateOf({ state, kept, tasks }: StageView): string {
  if (state === 'skipped') return colors.dim('skipped')
  if (state === 'enough') return 'stopped early'
  const from = kept === 0 ? '' : kept === tasks ? ', cached' : `, ${kept} cached`
  return `${state}${from}`
}

function peerTable(view: JobView, nameOf: (peer: string) => string): string {
  const peers = view.peers.toSorted((a, b) => (nameOf(a.peer) < nameOf(b.peer) ? -1 : 1))
  return compactTable(peers, [
    ['PEER', ({ peer }) => nameOf(peer)],
    ['TASKS', peer => grouped(peer.done), 'right'],
    ['RUNNING', peer => some(peer.running, grouped), 'right'],
    ['FAILED', peer => some(peer.failed, grouped), 'right'],
    ['LOST', peer => some(peer.lost, grouped), 'right'],
    ['READ', peer => some(peer.inBytes, humanBytes), 'right'],
    ['ROWS IN', peer => some(peer.inRecords, grouped), 'right'],
    ['SPILLED', peer => some(peer.spilledBytes, humanBytes), 'right'],
    ['TASK TIME', peer => humanMs(peer.taskMs), 'right'],
    ['', peer => (peer.isGone ? colors.red('gone') : '')],
  ])
}

function slowestTable(view: JobView, nameOf: (peer: string) => string): string {
  return compactTable(view.slowest.slice(0, SLOWEST_SHOWN), [
    ['SLOWEST', ({ stage, partition }) => `${stage}.${partition}`],
    ['PEER', ({ peer }) => nameOf(peer)],
    ['TOOK', ({ figures }) => humanMs(figures.durationMs), 'right'],
    ['PROCESSOR', ({ figures }) => some(figures.cpuMs, humanMs), 'right'],
    ['WAITED', ({ leaderMs, figures }) => some(Math.max(0, leaderMs - figures.durationMs), humanMs), 'right'],
    ['READ', ({ figures }) => some(figures.inBytes + figures.shuffleReadBytes, humanBytes), 'right'],
    ['ROWS IN', ({ figures }) => some(figures.inRecords, grouped), 'right'],
    ['SPILLED', ({ figures }) => some(figures.spilledBytes, humanBytes), 'right'],
    ['PEAK', ({ figures }) => some(figures.peakBytes, humanBytes), 'right'],
    [
      'LARGEST GROUP',
      ({ figures }) =>
        some(figures.largestGroup, rows => `${grouped(rows)} of ${figures.largestKey ?? 'one key'}`),
    ],
  ])
}

function failureList(view: JobView, nameOf: (peer: string) => string): string {
  const rows = view.failures.map(({ stage, partition, attempt, peer, outcome, code, message }) => {
    const why = code === undefined ? outcome : `${code}: ${firstLine(message ?? '')}`
    return `  ${stage}.${partition} attempt ${attempt} at ${nameOf(peer)}: ${why}`
  })
  const earlier = view.failed - view.failures.length
  if (earlier > 0) rows.unshift(`  … and ${grouped(earlier)} before`)
  return titled('failed attempts', rows)
}

/** Formats one event as a human-readable line. */
export function noteLine(
  event: JobEvent,
  view: Pick<JobView, 'startedMs'>,
  nameOf: (peer: string) => string,
): string {
  const at =
    view.startedMs === undefined ? '' : `${humanMs(Math.max(0, event.timeMs - view.startedMs)).padStart(8)}  `
  return at + whatOf(event, nameOf)
}

function whatOf(event: JobEvent, nameOf: (peer: string) => string): string {
  switch (event.type) {
    case 'job-started':
      return `${event.resumed ? 'resumes' : 'begins'}, led by ${nameOf(event.leader)}: ${event.name}, ${counted(event.stages.length, 'stage')}`
    case 'job-ended':
      return `is ${event.status}${event.error === undefined ? '' : ` (${event.error.code}: ${firstLine(event.error.message)})`}, ${counted(event.started, 'attempt')}`
    case 'stage-started':
      return `stage ${event.stage} begins${event.again ? ' again' : ''}, ${counted(event.tasks, 'task')}`
    case 'stage-ended':
      return `stage ${event.stage} ${event.outcome === 'skipped' ? 'is skipped, its outputs already exist' : `ends (${event.outcome}) after ${humanMs(event.durationMs)}`}`
    case 'stage-calls':
      return `stage ${event.stage}: ${humanCalls(event.calls)}`
    case 'task-started':
      return `${taskOf(event)} begins at ${nameOf(event.peer)}`
    case 'task-ended':
      return `${taskOf(event)} at ${nameOf(event.peer)} ${event.outcome}${event.code === undefined ? '' : ` (${event.code}: ${firstLine(event.message ?? '')})`}`
    case 'speculated':
      return `${taskOf(event)} begins a speculative attempt at ${nameOf(event.peer)}, after ${humanMs(event.ranMs)} at ${nameOf(event.besides)}`
    case 'fetch-failed':
      return `${taskOf(event)} could not get map output ${event.map} from ${nameOf(event.from)} (${event.code})`
    case 'result-lost':
      return `the result of partition ${event.partition} is lost with ${nameOf(event.peer)}`
    case 'executor-lost':
      // A new leader reports 0 for its predecessor, whose attempts it does not know.
      return `${nameOf(event.peer)} is gone${event.attempts === 0 ? '' : `, with ${counted(event.attempts, 'attempt')} of this job`}`
    case 'executor-joined':
      return `${nameOf(event.peer)} takes tasks, ${counted(event.workers, 'worker')}`
    case 'nondeterministic':
      return `stage ${event.stage} starts again: a recomputed input was nondeterministic`
    case 'task-output':
      if (event.printed !== undefined)
        return `${taskOf(event)} printed:${event.printed.map(printedText).join('')}`
      return `${taskOf(event)} wrote ${counted(event.lines, 'line')}${event.suppressed === 0 ? '' : `, and ${grouped(event.suppressed)} more were suppressed`}`
    case 'events-dropped':
      return `${grouped(event.events)} events of single tasks are dropped`
    case 'submitted':
    case 'settled':
    case 'leader-changed':
    case 'reattached':
    case 'progress':
      return event.type
  }
}

function printedText(line: { text: string } | { suppressed: number }): string {
  const text =
    'text' in line
      ? stripVTControlCharacters(line.text).replace(/\p{Cc}/gu, ' ')
      : `… ${counted(line.suppressed, 'line')} left out`
  return `\n${' '.repeat(12)}${text}`
}

function missingLines(view: JobView, { silent, nameOf }: ReportOptions): string[] {
  const lines: string[] = []
  if (silent.length > 0)
    lines.push(`  ${silent.map(nameOf).join(', ')} did not answer, and may have led this job for a while`)
  for (const { term, after, before } of view.gaps)
    lines.push(`  of term ${term}, events ${after + 1} to ${before - 1} are missing`)
  if (view.dropped > 0) lines.push(`  ${grouped(view.dropped)} events of single tasks were dropped`)
  for (const { id, measured, done } of view.stages)
    if (measured < done)
      lines.push(
        `  the sums of stage ${id} have only ${grouped(measured)} of its ${counted(done, 'finished task')}`,
      )
  return lines
}

function titled(title: string, lines: readonly string[]): string {
  return [colors.dim(title), ...lines].join('\n')
}

function endOf({ endedMs }: JobView, nowMs: number): number {
  return endedMs ?? nowMs
}

function taskOf({ stage, partition }: { stage: number; partition: number }): string {
  return `task ${stage}.${partition}`
}

function some(value: number, show: (value: number) => string): string {
  return value === 0 ? '' : show(value)
}

function grouped(value: number): string {
  return value.toLocaleString('en-US')
}

function firstLine(text: string): string {
  return text.split('\n', 1)[0]!
}

const SLOWEST_SHOWN = 5
