import { narrowAncestry, type PartitionOf } from './graph/plan-graph.ts'
import type { Plan } from './plan.ts'
import type { ShuffleInput } from './task.ts'

/**
 * The version of a cached partition, derived from the contents of the shuffles that it reads. A recomputed map output
 * may differ, and partitions cached earlier are then inconsistent with newer ones.
 * @param shuffles those that the task reads
 * @returns undefined when it reads none
 */
export function cacheVersion(
  plan: Plan,
  root: PartitionOf,
  shuffles: readonly ShuffleInput[],
): string | undefined {
  if (shuffles.length === 0) return undefined
  const read = new Set<number>()
  for (const { node } of narrowAncestry(plan, root)) if (plan.nodes[node]!.op === 'shuffle') read.add(node)
  if (read.size === 0) return undefined
  return shuffles
    .filter(({ node }) => read.has(node))
    // Sorted by key, because node ids differ between plans.
    .sort((a, b) => (a.shuffle < b.shuffle ? -1 : 1))
    .map(({ version }) => version.toString(36))
    .join('.')
}
