import { byName } from '../../../base/units.ts'
import { JobViewer } from '../../../rdd/events/job-viewer.ts'
import type { JobEvent, JobView, ListedJob, Span } from '../../api/api-types.ts'
import { lanesOf } from './lanes.ts'
import type { Absence, Attempt, JobEventOf, OutputLine, Replay, Stage, Failover } from './replay.ts'
import { plural, withoutColors } from './format.ts'

/** Inputs to a replay that are not in the job's events. */
export interface ReplayContext {
  nameOf: (peerId: string) => string
  /** By name. */
  workersOf: (peer: string) => number
  /** The job's entry in the job list, which has its start and end even if those events are lost. */
  listed: ListedJob | undefined
  nowMs: number
}

/** Turns times and ids of events into those of a replay. */
interface EventMapping {
  since: (timeMs: number) => number
  nameOf: (peerId: string) => string
}

/**
 * Builds a replay from one job's events. `JobViewer` aggregates them as for `shoal job`; this adds timing and
 * placement.
 */
export class JobRecorder {
  readonly jobId: string
  readonly #viewer: JobViewer
  readonly #ends = new Map<Span, JobEventOf<'task-ended'> | undefined>()
  /** The events that are not about single tasks. */
  readonly #lifecycle: JobEvent[] = []
  readonly #printed: JobEventOf<'task-output'>[] = []
  #last: JobEvent | undefined

  constructor(jobId: string) {
    this.jobId = jobId
    this.#viewer = new JobViewer(jobId, (span, ended) => this.#ends.set(span, ended))
  }

  /** The id of the last event, from which a stream can resume. */
  get cursor(): string {
    return this.#last === undefined ? '' : `${this.#last.term}.${this.#last.seq}`
  }

  add(events: readonly JobEvent[]): void {
    for (const event of events) {
      this.#viewer.add(event)
      if (!('partition' in event)) this.#lifecycle.push(event)
      if (event.type === 'task-output' && event.printed !== undefined) this.#printed.push(event)
      this.#last = event
    }
  }

  view(): JobView {
    return this.#viewer.view()
  }

  /** Undefined until a `job-started` event has arrived. */
  replay({ nameOf, workersOf, listed, nowMs }: ReplayContext): Replay | undefined {
    const first = this.#lifecycle.find(event => event.type === 'job-started')
    if (first === undefined) return undefined
    const view = withListedEnd(this.#viewer.view(), listed)
    const status = (view.endedMs === undefined ? listed?.status : view.status) ?? 'running'
    const startedMs = first.resumed
      ? Math.min(first.former?.heardMs ?? first.timeMs, listed?.startedMs ?? Infinity)
      : first.timeMs
    const endedMs = view.endedMs ?? Math.max(listed?.endedMs ?? nowMs, this.#last?.timeMs ?? 0)
    // The job list takes precedence, so that both views show the same duration.
    const listedMs = listed?.endedMs === undefined ? undefined : listed.endedMs - listed.startedMs
    const durationMs = Math.max(1, listedMs ?? endedMs - startedMs)
    const mapping: EventMapping = {
      nameOf,
      since: timeMs => Math.min(durationMs, Math.max(0, timeMs - startedMs)),
    }
    const { absences, failovers } = changesOf(this.#lifecycle, mapping)
    const given = [...view.spans, ...view.running]
      .map(span => attemptOf(span, this.#ends.get(span), status === 'running', mapping))
      .sort((a, b) => a.assignedMs - b.assignedMs)
    const lanes = lanesOf(given, workersOf)
    const begun = new Set(lanes.flatMap(lane => lane.attempts))
    const attempts = given.filter(attempt => begun.has(attempt))
    markRetries(given, begun, absences)
    const firstLeader = nameOf(first.former?.peer ?? first.leader)
    const peers = new Set([
      firstLeader,
      ...failovers.map(({ next }) => next),
      ...[...lanes, ...absences].map(({ peer }) => peer),
    ])
    const stages = stagesOf(view, this.#lifecycle, attempts, mapping)
    const missing = missingOf(view, first.resumed ? firstLeader : undefined)
    return {
      view,
      status,
      durationMs,
      stages,
      attempts,
      lanes,
      peers: [...peers].sort(byName),
      firstLeader,
      absences,
      failovers,
      missing,
      ...outputOf(this.#printed, view, mapping),
    }
  }
}

/** A page stops following a job at its first end, which a failure may replace. Ends that 0.8.0 stored may lack their cause. */
function withListedEnd(view: JobView, listed: ListedJob | undefined): JobView {
  if (listed?.reason === undefined || view.endedMs === undefined || view.error !== undefined) return view
  const { status, reason, code = status === 'failed' ? 'FAILED' : 'JOB_CANCELLED' } = listed
  if (view.status === 'done' && status !== 'failed') return view
  return { ...view, status, error: { code, message: reason } }
}

function outputOf(
  events: readonly JobEventOf<'task-output'>[],
  { outputLines, outputSuppressed }: JobView,
  { since, nameOf }: EventMapping,
): Pick<Replay, 'output' | 'unstoredLines'> {
  const output: OutputLine[] = []
  let suppressed = 0
  for (const { timeMs, stage, partition, attempt, peer, printed = [] } of events) {
    const source = { atMs: since(timeMs), stage, partition, attempt, peer: nameOf(peer) }
    for (const line of printed) {
      if ('suppressed' in line) suppressed += line.suppressed
      else output.push({ ...source, level: line.level, text: withoutColors(line.text) })
    }
  }
  return { output, unstoredLines: Math.max(suppressed, outputLines + outputSuppressed - output.length) }
}

function attemptOf(
  span: Span,
  ended: JobEventOf<'task-ended'> | undefined,
  isJobRunning: boolean,
  { since, nameOf }: EventMapping,
): Attempt {
  const {
    stage,
    partition,
    startedMs,
    endedMs = Infinity,
    outcome = isJobRunning ? 'running' : 'cancelled',
  } = span
  const figures = ended?.figures
  const beganMs = figures === undefined ? startedMs : (figures.startedMs ?? endedMs - figures.durationMs)
  const readFrom = figures?.readFrom ?? 'disk'
  return {
    stage,
    partition,
    peer: nameOf(span.peer),
    assignedMs: since(startedMs),
    reportedMs: since(endedMs),
    fromMs: since(beganMs),
    toMs: since(figures === undefined ? endedMs : beganMs + figures.durationMs),
    outcome,
    isRetry: false,
    isSpeculative: span.speculative,
    wastedMs: undefined,
    source: readFrom === 'disk' || readFrom === 'cache' ? undefined : nameOf(readFrom),
    ended,
  }
}

/** Marks retries, and the finished attempts whose lost outputs they recomputed. */
function markRetries(
  given: readonly Attempt[],
  begun: ReadonlySet<Attempt>,
  absences: readonly Absence[],
): void {
  const earlier = new Map<string, Attempt[]>()
  for (const attempt of given) {
    const task = `${attempt.stage}.${attempt.partition}`
    const before = earlier.get(task) ?? []
    attempt.isRetry = before.length > 0 && !attempt.isSpeculative
    for (const done of before.filter(({ outcome }) => outcome === 'done'))
      done.wastedMs ??= absences.find(
        ({ peer, fromMs }) => peer === done.peer && fromMs >= done.assignedMs && fromMs <= attempt.assignedMs,
      )?.fromMs
    if (begun.has(attempt)) earlier.set(task, [...before, attempt])
  }
}

function changesOf(
  lifecycle: readonly JobEvent[],
  { since, nameOf }: EventMapping,
): Pick<Replay, 'absences' | 'failovers'> {
  const absences: Absence[] = []
  const failovers: Failover[] = []
  const absenceOf = (peerId: string): Absence | undefined =>
    absences.find(({ peer, toMs }) => peer === nameOf(peerId) && toMs === Infinity)
  let leading: JobEventOf<'job-started'> | undefined
  for (const event of lifecycle) {
    const atMs = since(event.timeMs)
    if (event.type === 'job-started') {
      const former = event.former?.peer ?? leading?.leader
      if (former !== undefined && event.term !== leading?.term) {
        const fromMs = Math.min(atMs, since(event.former?.heardMs ?? event.timeMs))
        failovers.push({
          former: nameOf(former),
          next: nameOf(event.leader),
          fromMs,
          toMs: atMs,
          found: event.found,
        })
        if (event.former?.isDead === true)
          absences.push({ peer: nameOf(former), fromMs, toMs: Infinity, led: true })
      }
      leading = event
    } else if (event.type === 'executor-lost' && absenceOf(event.peer) === undefined) {
      absences.push({ peer: nameOf(event.peer), fromMs: atMs, toMs: Infinity, led: false })
    } else if (event.type === 'executor-joined') {
      const absence = absenceOf(event.peer)
      if (absence !== undefined) absence.toMs = atMs
    }
  }
  return { absences, failovers }
}

function stagesOf(
  view: JobView,
  lifecycle: readonly JobEvent[],
  attempts: readonly Attempt[],
  { since }: EventMapping,
): Stage[] {
  const ends = new Map<number, number>()
  for (const event of lifecycle) {
    if (event.type === 'stage-started') ends.delete(event.stage)
    // A new leader reports the stage's end again; the first report counts.
    if (event.type === 'stage-ended' && !ends.has(event.stage)) ends.set(event.stage, event.timeMs)
  }
  const byStage = Map.groupBy(attempts, ({ stage }) => stage)
  return view.stages.map(stage => {
    const endedMs = ends.get(stage.id) ?? view.endedMs
    return {
      ...stage,
      fromMs: stage.startedMs === undefined ? undefined : since(stage.startedMs),
      toMs: endedMs === undefined ? undefined : since(endedMs),
      attempts: byStage.get(stage.id) ?? [],
    }
  })
}

function missingOf({ dropped, gaps }: JobView, silentLeader: string | undefined): string[] {
  const lost = gaps.reduce((sum, { after, before }) => sum + before - after - 1, 0)
  return [
    silentLeader !== undefined &&
      `The beginning is missing: its events are with ${silentLeader}, which led first. Reload when it is back.`,
    dropped > 0 &&
      `About ${plural(Math.ceil(dropped / 2), 'task is', 'tasks are')} not shown: a leader keeps the events of the first 10,000.`,
    lost > 0 && `${plural(lost, 'event')} could not be read.`,
  ].filter(line => line !== false)
}
