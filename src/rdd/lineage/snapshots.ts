import type { Plan } from '../plan/plan.ts'
import type { RddMarks, Snapshot } from './frozen-node.ts'

/**
 * A *snapshot* is the frozen node that a persisted RDD retains, with the values that its functions captured. It is
 * `untried` until a job succeeds with it. A failure before then drops it, and the next action captures new values.
 */

export type Untried = ReadonlyMap<Snapshot, RddMarks>

/** Keyed by `plan.closures`, which shallow copies of a plan share. */
const untriedIn = new WeakMap<Plan['closures'], Untried>()

export function dependsOn(plan: Plan, untried: Untried): void {
  if (untried.size > 0) untriedIn.set(plan.closures, untried)
}

export function settleSnapshots(plan: Plan, hasFailed: boolean): void {
  const untried: Untried = untriedIn.get(plan.closures) ?? new Map()
  if (hasFailed) return dropUntried(untried)
  for (const [snapshot, marks] of untried) {
    if (snapshot.state !== 'untried') continue
    snapshot.state = 'computed'
    // A concurrent job may have failed and dropped it.
    if (marks.level !== undefined) marks.snapshot ??= snapshot
  }
}

export function dropUntried(untried: Untried): void {
  for (const [snapshot, marks] of untried)
    if (snapshot.state === 'untried' && marks.snapshot === snapshot) delete marks.snapshot
}

export function releaseSnapshot(marks: RddMarks): void {
  if (marks.snapshot !== undefined) marks.snapshot.state = 'unpersisted'
  delete marks.snapshot
}
