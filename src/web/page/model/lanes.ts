import { byName } from '../../../base/units.ts'
import type { Attempt, Lane } from './replay.ts'

/** A gap this short on a worker is only reporting latency, so no attempt ran in it. */
const GAP_MS = 1

/**
 * Assigns attempts to worker lanes, and sets their `fromMs` and `toMs`. Successful attempts report their worker and
 * times. Others go to the worker that was idle longest; if none was idle, they were still queued and are omitted.
 * @param attempts in order of assignment
 */
export function lanesOf(attempts: readonly Attempt[], workersOf: (peer: string) => number): Lane[] {
  return [...Map.groupBy(attempts, ({ peer }) => peer)]
    .sort(([a], [b]) => byName(a, b))
    .flatMap(([peer, own]) => workersWith(own, workersOf(peer)).map(lane => ({ peer, attempts: lane })))
}

function workersWith(attempts: readonly Attempt[], workers: number): Attempt[][] {
  const byWorker = Map.groupBy(attempts, ({ ended }) => ended?.figures?.worker ?? -1)
  const lanes = [...byWorker]
    .filter(([worker]) => worker >= 0)
    .sort(([a], [b]) => a - b)
    .map(([, lane]) => inOrder(lane))
  while (lanes.length < Math.max(1, workers)) lanes.push([])
  let begunMs = 0
  for (const attempt of attempts) {
    // Workers start one by one, so an empty lane may not have existed yet. Assume that a failed attempt queued behind
    // earlier ones.
    if (attempt.outcome === 'failed' && begunMs < attempt.toMs)
      attempt.fromMs = Math.max(attempt.fromMs, begunMs)
    if (attempt.ended?.figures?.worker === undefined) fitIn(attempt, lanes)
    else begunMs = attempt.fromMs
  }
  return lanes.filter(lane => lane.length > 0)
}

/** Removes the apparent overlaps between consecutive attempts that reporting latency causes. */
function inOrder(lane: Attempt[]): Attempt[] {
  let endMs = 0
  for (const attempt of lane.sort((a, b) => a.toMs - b.toMs)) {
    // The report of an earlier leader's attempt may have waited for the election. The worker did not wait.
    const lateMs =
      attempt.ended?.attemptTerm === undefined ? 0 : attempt.fromMs - Math.max(attempt.assignedMs, endMs)
    attempt.fromMs -= Math.max(0, lateMs)
    attempt.toMs -= Math.max(0, lateMs)
    attempt.fromMs = Math.max(attempt.fromMs, endMs)
    endMs = attempt.toMs = Math.max(attempt.toMs, attempt.fromMs)
  }
  return lane
}

function fitIn(attempt: Attempt, lanes: readonly Attempt[][]): void {
  // An attempt's end is reported with a delay, by which time its worker may have started the next.
  const hasRun =
    attempt.outcome !== 'running' && attempt.outcome !== 'lost' && attempt.outcome !== 'cancelled'
  const gaps = lanes.flatMap(lane => {
    const last = countBefore(lane, attempt.toMs)
    return (hasRun && last > 0 ? [last, last - 1] : [last]).map(at => {
      const freeMs = lane[at - 1]?.toMs ?? 0
      const toMs = Math.max(freeMs, Math.min(attempt.toMs, lane[at]?.fromMs ?? Infinity))
      return { lane, at, fromMs: Math.min(toMs, Math.max(attempt.fromMs, freeMs)), toMs }
    })
  })
  const { lane, at, fromMs, toMs } = gaps.reduce((best, gap) =>
    gap.toMs - gap.fromMs > best.toMs - best.fromMs ? gap : best,
  )
  if (hasRun || toMs - fromMs > GAP_MS) lane.splice(at, 0, Object.assign(attempt, { fromMs, toMs }))
}

/** How many attempts of a lane begin before a moment. */
function countBefore(lane: readonly Attempt[], atMs: number): number {
  let low = 0
  for (let high = lane.length; low < high;) {
    const middle = (low + high) >> 1
    if (lane[middle]!.fromMs < atMs) low = middle + 1
    else high = middle
  }
  return low
}
