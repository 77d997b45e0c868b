import { hasCode } from '../../../base/errors.ts'
import type { Plan, PlanNode } from '../plan.ts'

/**
 * A plan may omit the lineage behind a shuffle that an earlier job has written, so that a loop does not send all its
 * iterations with each action. The shuffle itself stays: a cached partition after it keeps its version, and a task
 * recomputes an evicted one from the map outputs. Only if some of those are lost does the job need its whole plan.
 */

/** The reason with which the leader cancels a job that would have to run an omitted stage. */
export const LINEAGE_NEEDED = 'map outputs were lost, so the next job continues it with the whole lineage'

export function isLineageNeeded(error: unknown): boolean {
  return hasCode(error, 'JOB_CANCELLED') && error.details.reason === LINEAGE_NEEDED
}

export function omitsLineage({ nodes }: Pick<Plan, 'nodes'>): boolean {
  return nodes.some(({ op }) => op === 'omitted')
}

/** The node that replaces the parent of a shuffle. @param partitions Those of that parent. */
export function omittedParent(shuffle: Pick<PlanNode, 'fingerprint'>, partitions: number): PlanNode {
  const fingerprint = omittedFingerprint(shuffle)
  return { op: 'omitted', partitions, fingerprint, cached: false, label: 'earlier jobs' }
}

export function omittedFingerprint(shuffle: Pick<PlanNode, 'fingerprint'>): string {
  return `omitted-${shuffle.fingerprint}`
}
