import type { LabelledPlan } from './job-groups.ts'
import type { JobRunner, RunOptions } from '../plan/job-runner.ts'
import { givenPartitioner, type CheckpointedPartitions } from '../lineage/lineage.ts'
import type { PlanNode } from '../plan/plan.ts'
import { partials } from '../lineage/requester.ts'
import type { CacheLevel } from '../plan/storage-level.ts'
import { checkpointChecksum } from '../shared/checkpoint-checksum.ts'

/** Runs of the job before an incomplete cache is accepted. A rerun is needed only if a peer dies. */
const TRIES_MAX = 3

/**
 * Computes and caches all partitions of a plan's last node. They get their own fingerprint, so that copies with a
 * weaker storage level are not mistaken for them.
 */
export async function cacheAll(
  { labels, ...plan }: LabelledPlan,
  level: CacheLevel,
  runner: JobRunner,
  options: Omit<RunOptions, 'labels' | 'ordered'>,
): Promise<CheckpointedPartitions> {
  const last = plan.nodes.at(-1)!
  const { partitions, partitioner, label } = last
  const fingerprint = `checkpoint-${last.fingerprint}`
  const node: PlanNode = {
    op: 'steps',
    parent: plan.nodes.length - 1,
    steps: [],
    partitions,
    fingerprint,
    cached: true,
    level,
    label,
    ...(partitioner !== undefined && { partitioner }),
  }
  const caching = { ...plan, nodes: [...plan.nodes, node] }
  const checksums = new Array<number | null>(partitions).fill(null)
  for (let tries = 1; tries <= TRIES_MAX; tries++) {
    for await (const each of partials(runner, caching, { ...options, labels, ordered: false }))
      checksums[each.partition] = checkpointChecksum(each.updates)
    // A peer may have died with what it had finished.
    const [report] = (await runner.cacheReports?.([fingerprint], { signal: options.signal })) ?? []
    if (report === undefined || report.partitions === partitions) break
  }
  const given = givenPartitioner(plan)
  return { fingerprint, partitions, checksums, ...(given !== undefined && { partitioner: given }) }
}
