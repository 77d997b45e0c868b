import { randomUUID } from 'node:crypto'
import { hasCode } from '../../../base/errors.ts'
import { reachedClasses } from '../../lineage/assemble-plan.ts'
import { origin, steps } from '../../lineage/builders.ts'
import { freeze } from '../../lineage/freeze.ts'
import { ancestry, builtin, functionsOf, type Lineage, type Probe } from '../../lineage/lineage.ts'
import type { Plan } from '../../plan/plan.ts'
import { isSideEffect } from '../../plan/graph/run-once.ts'
import { cacheLevelOf, StorageLevel } from '../../plan/storage-level.ts'
import { cacheAll, fingerprintOfCopy, type Summaries } from './cache-all.ts'
import type { Dataset } from '../dataset.ts'
import { releaseAgain } from './temporary-cache.ts'

/**
 * A *pinned copy* is a local checkpoint that Shoal makes for itself: one replica of each partition, on the disk of the peer
 * that has computed it. All readers get the same rows or fail, because a lost partition is never computed again.
 */

const LEVEL = { ...cacheLevelOf(StorageLevel.DISK_ONLY), pinned: true } as const

/** Computes and pins a dataset. The caller releases the copy, by its fingerprint. @returns also the plan that has computed it */
export async function pinnedCopy<Summary>(
  { lineage, environment }: Dataset,
  name: string,
  { signal, labels = environment.runner.labels(), taskTimeoutMs, mergesSchema }: Probe['options'],
  summaries?: Summaries<Summary>,
): Promise<{ copy: Lineage & { op: 'kept' }; plan: Plan }> {
  // The random argument gives it a fingerprint of its own: no other action reads or releases this copy.
  const unique = steps(lineage, name, [{ op: 'map', fn: builtin('identity', [], [randomUUID()]) }])
  const options = { signal, labels, taskTimeoutMs, mergesSchema }
  const plan = await freeze(unique, { kind: 'count' }, environment, options)
  const job = { name: `${name}: compute rows`, statementStep: 'compute rows', signal } as const
  try {
    const cached = await cacheAll({ ...plan, labels }, LEVEL, environment.runner, job, summaries)
    const copy = { op: 'kept', ...origin(name), ...cached } as const
    copy.marks.classes = reachedClasses(plan)
    return { copy, plan }
  } catch (error) {
    environment.runner.forget([fingerprintOfCopy(plan)])
    releaseAgain(environment.runner, [fingerprintOfCopy(plan)])
    throw error
  }
}

/** Whether a dataset could be computed a second time, after its copy is lost, without a trace outside of its rows. */
export async function isRepeatable(
  { lineage, environment }: Dataset,
  options: Probe['options'],
): Promise<boolean> {
  if (ancestry(lineage).some(each => functionsOf(each).some(isSideEffect))) return false
  return (await freeze(lineage, { kind: 'count' }, environment, options)).accumulators === undefined
}

/** Whether a job may have failed because a pinned copy is lost, or did not fit. */
export function isLossOfCopy(error: unknown): boolean {
  return hasCode(error, 'CHECKPOINT_LOST') || hasCode(error, 'CACHE_FULL')
}
