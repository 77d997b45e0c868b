import { sleep, type AbortOptions } from '../../../base/time/deadline.ts'
import type { LabelledPlan } from '../job-groups.ts'
import type { JobRunner, RunOptions } from '../../plan/ports/job-runner.ts'
import { givenPartitioner, type CheckpointedPartitions } from '../../lineage/lineage.ts'
import type { Plan, PlanNode } from '../../plan/plan.ts'
import { partials } from '../../lineage/requester.ts'
import type { CacheLevel } from '../../plan/storage-level.ts'
import { checkpointChecksum } from '../../shared/checkpoint-checksum.ts'

/** Runs of the job before an incomplete cache is accepted. A rerun is needed only if a peer dies. */
const TRIES_MAX = 3

/** Backoff between polls of the leader. A partition that is still unknown after them was lost, or did not fit. */
const PAUSES_MS = [5, 20, 75, 200, 700]

/** The summaries that partitions have among their elements. */
export interface Summaries<Summary> {
  /** The builtin of a flatMap that keeps only them. */
  picker: string
  /** Gets them in the order of the partitions. */
  take: (summary: Summary) => void
}

/**
 * Computes and caches all partitions of a plan's last node. They get their own fingerprint, so that copies with a
 * weaker storage level are not mistaken for them.
 */
export async function cacheAll<Summary>(
  { labels, ...plan }: LabelledPlan,
  level: CacheLevel,
  runner: JobRunner,
  options: Omit<RunOptions, 'labels' | 'ordered'>,
  summaries?: Summaries<Summary>,
): Promise<CheckpointedPartitions> {
  const last = plan.nodes.at(-1)!
  const { partitions, partitioner, label } = last
  const fingerprint = fingerprintOfCopy(plan)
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
  const copying = { ...plan, nodes: [...plan.nodes, node] }
  const caching = summaries === undefined ? copying : picking(copying, summaries.picker)
  const picked = Array.from({ length: partitions }, (): unknown[] => [])
  const checksums = new Array<number | null>(partitions).fill(null)
  for (let tries = 1; tries <= TRIES_MAX; tries++) {
    for await (const each of partials(runner, caching, { ...options, labels, ordered: false })) {
      checksums[each.partition] = checkpointChecksum(each.updates)
      picked[each.partition] = each.rows
    }
    // A peer may have died with what it had finished.
    if (await isRegistered(runner, node, options)) break
  }
  for (const summary of picked.flat()) summaries?.take(summary as Summary)
  const given = givenPartitioner(plan)
  return { fingerprint, partitions, checksums, ...(given !== undefined && { partitioner: given }) }
}

/** The fingerprint under which `cacheAll` caches the partitions of a plan. */
export function fingerprintOfCopy({ nodes }: Plan): string {
  return `checkpoint-${nodes.at(-1)!.fingerprint}`
}

/** Makes a plan collect what a builtin picks from its rows. */
function picking(plan: Plan, name: string): Plan {
  const { fingerprint, partitions, label } = plan.nodes.at(-1)!
  const node: PlanNode = {
    op: 'steps',
    parent: plan.nodes.length - 1,
    steps: [{ op: 'flatMap', fn: { kind: 'builtin', name } }],
    partitions,
    fingerprint: `picked-${fingerprint}`,
    cached: false,
    label,
  }
  return { ...plan, nodes: [...plan.nodes, node], action: { kind: 'collect' } }
}

/**
 * Waits until the leader knows a holder of each cached partition. Results can reach the requester before that, and a task
 * that the leader then placed elsewhere would compute its partition again.
 * @returns false if some are lost, or did not fit
 */
export async function isRegistered(
  runner: JobRunner,
  { fingerprint, partitions }: Pick<PlanNode, 'fingerprint' | 'partitions'>,
  { signal }: AbortOptions,
): Promise<boolean> {
  for (const pauseMs of PAUSES_MS) {
    const reports = await runner.cacheReports?.([fingerprint], { signal })
    if (reports === undefined || (reports[0]?.partitions ?? 0) >= partitions) return true
    await sleep(pauseMs, { signal })
  }
  return false
}
