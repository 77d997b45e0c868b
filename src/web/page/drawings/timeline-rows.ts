import { isFailure, type Attempt, type Lane, type Replay } from '../model/replay.ts'
import { shortName } from '../model/format.ts'
import { el, stageColor, type Child } from '../parts/el.ts'
import { box } from './shapes.ts'

/** Height of the time axis. */
export const HEAD = 26
/** Above this many workers, those of one peer share rows. */
const ROWS_MAX = 128
const SECOND = 1_000
const TICKS_MS = [
  1,
  2,
  5,
  10,
  20,
  50,
  100,
  200,
  500,
  ...[1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1_800, 3_600].map(count => count * SECOND),
]

export interface TimelineLayout {
  rows: Lane[]
  rowHeight: number
  height: number
  /** Where the bars begin and end. */
  left: number
  right: number
  span: readonly [number, number]
  x: (atMs: number) => number
}

export function timelineLayout(
  { lanes, peers, absences }: Replay,
  width: number,
  span: readonly [number, number],
): TimelineLayout {
  const byPeer = Map.groupBy(lanes, ({ peer }) => peer)
  const rowsEach = lanes.length <= ROWS_MAX ? ROWS_MAX : Math.max(1, Math.floor(ROWS_MAX / byPeer.size))
  const groups = peers.map((peer): Lane[] => {
    const own =
      byPeer.get(peer) ?? (absences.some(absence => absence.peer === peer) ? [{ peer, attempts: [] }] : [])
    return [...Map.groupBy(own, (_, at) => at % rowsEach).values()].map(sharing => ({
      peer,
      attempts: sharing.flatMap(({ attempts }) => attempts).sort((a, b) => a.fromMs - b.fromMs),
    }))
  })
  const { length } = groups.flat()
  const rowHeight =
    length <= 10 ? 26 : length <= 24 ? 15 : Math.max(4, Math.ceil((15 * byPeer.size) / length))
  // Pad with empty rows until the peer's name fits.
  for (const group of groups)
    while (group.length > 0 && group.length * rowHeight < 14)
      group.push({ peer: group[0]!.peer, attempts: [] })
  const rows = groups.flat()
  const left = 16 + 7 * Math.min(width < 500 ? 5 : 12, Math.max(...peers.map(({ length }) => length)))
  const right = width - 10
  const x = (atMs: number): number =>
    left + Math.min(1, Math.max(0, (atMs - span[0]) / (span[1] - span[0]))) * (right - left)
  return { rows, rowHeight, height: HEAD + rows.length * rowHeight + 4, left, right, span, x }
}

/** The static layer of the timeline, which does not depend on the playhead. */
export function timelineRows({ failovers, absences }: Replay, layout: TimelineLayout): Child {
  const { rows, rowHeight, height, left, right, x } = layout
  const hatch = (id: string): Child =>
    el(
      'pattern',
      { id, width: 6, height: 6, patternUnits: 'userSpaceOnUse', patternTransform: 'rotate(45)' },
      el('rect', { width: 2, height: 6 }),
    )
  const gaps = failovers.map(({ fromMs, toMs }) =>
    el('path.gap', { d: box([x(fromMs), HEAD - 4], x(toMs) - x(fromMs), height) }),
  )
  const drawn = rows.map(({ peer, attempts }, at) => {
    const y = HEAD + at * rowHeight
    const isFirst = rows[at - 1]?.peer !== peer
    const textY = y + Math.max(13, rowHeight) / 2 + 4
    const away = absences
      .filter(each => each.peer === peer && x(each.toMs) > x(each.fromMs))
      .map(({ fromMs, toMs }) => [
        el('path.away', { d: `M${x(fromMs)} ${y + rowHeight / 2}H${x(toMs)}` }),
        isFirst && x(toMs) - x(fromMs) > 50 && el('text.gone', { x: x(fromMs) + 6, y: textY }, '✕ gone'),
      ])
    return el(
      'g',
      isFirst && [
        el('text.name', { y: textY }, shortName(peer, (left - 16) / 7), el('title', peer)),
        el('path.rule', { d: `M${left} ${y - 0.5}H${right}` }),
      ],
      away,
      bars(attempts, y, layout),
    )
  })
  return [el('defs', hatch('leaderless'), hatch('wrong')), ticks(layout), gaps, drawn]
}

function ticks({ span: [fromMs, toMs], left, right, height, x }: TimelineLayout): Child {
  const wantedMs = (toMs - fromMs) / Math.max(2, (right - left) / 80)
  const stepMs = TICKS_MS.find(each => each >= wantedMs) ?? Math.ceil(wantedMs / 3_600_000) * 3_600_000
  const [unitMs, unit] =
    toMs < SECOND ? [1, 'ms'] : stepMs < 60 * SECOND ? [SECOND, 's'] : [60 * SECOND, 'min']
  const all: Child[] = []
  for (let atMs = Math.ceil(fromMs / stepMs) * stepMs; atMs <= toMs; atMs += stepMs) {
    all.push(el('path.rule', { d: `M${x(atMs)} ${HEAD - 4}V${height}` }))
    if (x(atMs) < right - 14)
      all.push(el('text.tick', { x: x(atMs), y: HEAD - 10 }, `${atMs / unitMs} ${unit}`))
  }
  return all
}

/** One path per style. Very thin adjacent bars are merged, so their number is bounded by the width. */
function bars(
  attempts: readonly Attempt[],
  y: number,
  { rowHeight, span: [fromMs, toMs], x }: TimelineLayout,
): Child {
  const margin = rowHeight > 15 ? 5 : rowHeight > 8 ? 3 : 1
  const shown = attempts.filter(attempt => attempt.toMs >= fromMs && attempt.fromMs <= toMs)
  const numbers: Child[] = []
  const paths = [...Map.groupBy(shown, styleOf)].map(([style, alike]) => {
    const pieces: { from: number; to: number }[] = []
    for (const attempt of alike) {
      const from = x(attempt.fromMs)
      const to = Math.max(from + 1, x(attempt.toMs) - 1)
      const before = pieces.at(-1)
      if (before !== undefined && from - before.to < (to - from < 3 ? 1.5 : 0))
        before.to = Math.max(before.to, to)
      else pieces.push({ from, to })
      const text = `${attempt.isRetry ? '↻ ' : ''}${attempt.partition}`
      if (rowHeight > 15 && to - from > 6 + 7 * text.length)
        numbers.push(el('text.task', { class: style, x: (from + to) / 2, y: y + rowHeight / 2 + 3.5 }, text))
    }
    return el('path.bar', {
      class: style,
      d: pieces.map(({ from, to }) => box([from, y + (margin >> 1)], to - from, rowHeight - margin)).join(''),
    })
  })
  return [paths, numbers]
}

function styleOf(attempt: Attempt): string {
  if (isFailure(attempt)) return 'wrong'
  return `${attempt.wastedMs === undefined ? attempt.outcome : 'wasted'} ${stageColor(attempt.stage)}`
}
