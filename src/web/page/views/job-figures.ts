import { sampledLines } from '../../../base/process/sampled-lines.ts'
import { atLeast, humanCalls } from '../../../base/units.ts'
import { outcomeOf } from '../drawings/timeline.ts'
import { doneAt, type Attempt, type Replay, type Stage } from '../model/replay.ts'
import { longestOf, workerTimeOf } from '../model/job-summary.ts'
import { bytes, capital, sentences, spelled, took, whole } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { panel, swatch } from '../parts/frames.ts'
import { scrolling, table, type Column } from '../parts/table.ts'

const LONGEST_SHOWN = 50
/** CPU utilization below this gets a hint. */
const PROCESSOR_SHARE_LOW = 0.6

export const PROFILE_HINT: Child = [
  'To find the costliest function, run the program with ',
  el('code', 'shoal run --profile DIR'),
  '.',
]

/** The longest stage, with its slowest line, or else those of its operators. Queries have a page of their own. */
export function longestStage({ stages, durationMs }: Replay): Child {
  const stage = longestOf(stages, durationMs)
  if (stage?.lines === undefined || stage.runsSql === true) return undefined
  const { lines = [], isClear = false } = sampledLines(stage.samples) ?? {}
  const slowest = isClear ? lines[0]?.place : undefined
  const shares = lines.map(({ place, percent }, at) => [
    at > 0 && '; ',
    `${percent} % in `,
    el('code', place),
  ])
  return el(
    'section.note.largest-cost',
    { 'aria-label': 'Largest cost' },
    el('h2', `Largest cost: stage ${stage.id} `, el('code', slowest ?? stage.lines.join(' → '))),
    el(
      'p',
      `${took(stage.ms)} of ${took(durationMs)}. `,
      shares.length > 0 && ['Of its sampled time: ', shares, '. '],
      !isClear && PROFILE_HINT,
    ),
  )
}

/** Where the program called the operators of each stage. */
export function stageLines({ stages }: Replay): Child {
  return stages.map(
    ({ id, lines }) =>
      lines && el('p.stage-lines', swatch(id), `stage ${id}: `, el('code', lines.join(' → '))),
  )
}

/** The text alternative to the timeline. */
export function longestTasks({ attempts }: Replay): Child {
  const longest = attempts.toSorted((a, b) => b.toMs - b.fromMs - (a.toMs - a.fromMs)).slice(0, LONGEST_SHOWN)
  const columns: Column<Attempt>[] = [
    [
      'Task',
      ({ stage, partition, isRetry }) => [swatch(stage), `${stage}.${partition}${isRetry ? ' ↻' : ''}`],
    ],
    ['Peer', ({ peer }) => peer],
    ['Outcome', outcomeOf],
    ['From', ({ fromMs }) => took(fromMs), 'num'],
    ['Ran', ({ fromMs, toMs }) => took(toMs - fromMs), 'num'],
    ['CPU', ({ ended }) => took(ended?.figures?.cpuMs), 'num'],
    [
      'Read',
      ({ ended }) => bytes(ended?.figures && ended.figures.inBytes + ended.figures.shuffleReadBytes),
      'num',
    ],
    ['Rows', ({ ended }) => (ended?.figures?.inRecords ? whole(ended.figures.inRecords) : '–'), 'num'],
  ]
  return el(
    'details',
    el('summary', 'Longest tasks, as a table'),
    scrolling('Longest tasks', table(longest, columns, { kind: 'dense' })),
  )
}

/** The same sums as `shoal job` prints. A task whose output was lost is not done. */
export function stageTable(replay: Replay, nameOf: (id: number) => Child): Child {
  const stages = replay.stages.map(stage => ({ ...stage, done: doneAt(replay, stage, replay.durationMs) }))
  // The sums lack the tasks whose events are lost.
  const lacksTasks = ({ id, measured }: Stage): boolean => measured < (replay.stages[id]?.done ?? 0)
  const size = (stage: Stage, count: number): string =>
    count === 0 ? '–' : `${lacksTasks(stage) ? 'at least ' : ''}${bytes(count)}`
  const columns: Column<Stage>[] = [
    ['Stage', ({ id }) => nameOf(id)],
    [
      'Done',
      ({ done, tasks, state }) =>
        state === 'skipped' ? state : [whole(done), el('small', `/${whole(tasks)}`)],
      'num',
    ],
    ['Read', stage => size(stage, stage.sums.inBytes + stage.sums.shuffleReadBytes), 'num'],
    [
      'Rows',
      stage => (stage.sums.inRecords === 0 ? '–' : atLeast(stage.sums.inRecords, lacksTasks(stage))),
      'num wide',
    ],
    ['Shuffled', stage => size(stage, stage.sums.shuffleWriteBytes), 'num wide'],
    ['Median task', ({ taskMsMedian }) => took(taskMsMedian || undefined), 'num wide'],
    ['Longest', ({ taskMsMax }) => took(taskMsMax || undefined), 'num'],
  ]
  return scrolling('Stages', table(stages, columns, { kind: 'of-stages' }))
}

/** Nothing unless a stage calls a model or service. */
export function callsPanel(stages: readonly Pick<Stage, 'id' | 'calls'>[]): Child {
  const lines = stages.flatMap(({ id, calls }) =>
    calls ? [el('p', swatch(id), `stage ${id}: ${humanCalls(calls)}`)] : [],
  )
  return lines.length > 0 && panel({ title: 'Calls' }, lines)
}

/** Splits worker time into useful, lost and idle. */
export function timeSpent(replay: Replay): Child {
  const { lanes, stages, failovers, missing } = replay
  if (lanes.length === 0) return el('p.quiet', 'No task has run.')
  const { usefulMs, lostMs, idleMs, processorShare } = workerTimeOf(replay)
  const parts = [
    { kind: 'useful', ms: usefulMs, text: 'useful work' },
    { kind: 'wrong', ms: lostMs, text: 'lost, failed or done twice' },
    { kind: 'idle', ms: idleMs, text: missing.length === 0 ? 'idle' : 'idle or not known' },
  ].filter(({ ms }) => ms >= 0.5)
  const spilledBytes = stages.reduce((sum, { sums }) => sum + sums.spilledBytes, 0)
  const text = sentences(
    `${capital(spelled(lanes.length, 'worker'))} had ${took(usefulMs + lostMs + idleMs)} in all.`,
    failovers.length > 0 &&
      `There was no leader for ${took(failovers.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0))}; running tasks continued.`,
    processorShare < PROCESSOR_SHARE_LOW &&
      `Tasks used a CPU for ${Math.round(processorShare * 100)} % of their time: they waited for something, or there are more workers than free cores.`,
    spilledBytes > 0 && `${bytes(spilledBytes)} spilled to disk; more partitions make tasks smaller.`,
  )
  return el(
    'div.spent',
    el(
      'div.stack',
      parts.map(({ kind, ms }) => el('i.swatch', { class: kind, style: { flexGrow: ms } })),
    ),
    el(
      'ul.legend',
      parts.map(part => el('li', swatch(part.kind), `${took(part.ms)} ${part.text}`)),
    ),
    el('p.quiet', text),
  )
}
