import type { z } from 'zod'
import {
  JOBS,
  bucketUses,
  cachedBlockId,
  narrowAncestry,
  partitionInputs,
  type PartitionOf,
  type Plan,
  type runTasks,
  type SchedulerEffect,
} from '../../../rdd/index.ts'
import { JOB_LEADER } from '../../config.ts'
import type { CacheTracker } from './cache-tracker.ts'
import type { ActiveJob } from './active-job.ts'

type RunRequest = z.infer<typeof runTasks.request>
type RunTasks = Extract<SchedulerEffect, { type: 'run-tasks' }>

/**
 * Builds the request that launches tasks on an executor.
 * @param isFirst True if the executor does not have the plan yet. A small plan is then inlined.
 */
export function runRequest(
  job: ActiveJob,
  effect: RunTasks,
  { term, cache, isFirst }: { term: number; cache: CacheTracker; isFirst: boolean },
): RunRequest {
  const { stage } = effect
  const { plan, planBytes } = job
  const tasks = withCacheLocations(job, effect, cache)
  const output = stage.sink.kind === 'shuffle' ? job.spec.shuffles[stage.sink.node]!.key : undefined
  // Only workers need these names, and they have the plan.
  const runtimeEnv = plan.runtimeEnv && { ...plan.runtimeEnv }
  delete runtimeEnv?.unsent
  return {
    term,
    jobId: effect.jobId,
    session: job.spec.session,
    planHash: job.planHash,
    requester: job.requester,
    // Only the leader needs the list of all partitions of the stage.
    stage: { ...stage, partitions: [] },
    shuffles: effect.shuffles.map(locations => job.locations.pack(effect.peer, locations)),
    tasks: effect.prefetches === true ? withPrefetch(plan, stage.root, tasks, { cache, isFirst }) : tasks,
    ...(effect.fewReaders === undefined ? {} : { fewReaders: effect.fewReaders }),
    ...(isFirst && planBytes.byteLength <= JOBS.inlinePlanBytes ? { plan: planBytes } : {}),
    ...(plan.packages === undefined ? {} : { packages: plan.packages }),
    ...(runtimeEnv === undefined ? {} : { runtimeEnv }),
    ...(plan.broadcasts === undefined ? {} : { broadcasts: plan.broadcasts }),
    ...(stage.sink.kind === 'result' ? saveOptions(job) : {}),
    ...(output === undefined ? {} : { output }),
    ...(plan.pool === undefined ? {} : { pool: plan.pool }),
    ...(plan.taskTimeoutMs === undefined ? {} : { timeoutMs: plan.taskTimeoutMs }),
  }
}

/** Adds the current locations of cached inputs, which may be more than at submission. */
function withCacheLocations(
  { plan }: ActiveJob,
  { stage, tasks }: RunTasks,
  cache: CacheTracker,
): RunTasks['tasks'] {
  if (!plan.nodes.some(({ cached }) => cached)) return tasks
  return tasks.map(task => {
    const now = { ...task.holders }
    for (const key of partitionInputs(plan, stage.root, task.id.partition).cached) {
      const peers = cache.peers(key.fingerprint, key.partition)
      if (peers.length > 0) now[cachedBlockId(key)] = peers
    }
    return { ...task, holders: now }
  })
}

/** Lists the buckets that the tasks will read. The executor cannot, because only its workers decode the plan. */
export function withPrefetch(
  plan: Plan,
  root: number,
  tasks: RunTasks['tasks'],
  { cache, isFirst }: { cache: CacheTracker; isFirst: boolean },
): RunRequest['tasks'] {
  let left: number = JOB_LEADER.prefetchBucketsMax
  const useOf = bucketUses(plan)
  return tasks.map((task, at) => {
    const isSkipped = (each: PartitionOf): boolean => {
      const use = useOf(each)
      // A prefetch has all maps. A peer fetches a shared bucket for its first task only.
      if (use === 'some maps' || (use === 'shared' && !(isFirst && at === 0))) return true
      const { cached, fingerprint } = plan.nodes[each.node]!
      return cached && cache.peers(fingerprint, each.partition).length > 0
    }
    const prefetch = [
      ...bucketsRead(plan, { node: root, partition: task.id.partition }, isSkipped).take(left),
    ]
    left -= prefetch.length
    return prefetch.length === 0 ? task : { ...task, prefetch }
  })
}

/** The shuffle partitions that a partition depends on, excluding those upstream of a skipped partition. */
function bucketsRead(
  plan: Plan,
  root: PartitionOf,
  isSkipped: (each: PartitionOf) => boolean,
): IteratorObject<PartitionOf> {
  return narrowAncestry(plan, root, isSkipped).filter(
    each => plan.nodes[each.node]!.op === 'shuffle' && !isSkipped(each),
  )
}

/** Where and in which format result tasks write their part files. */
function saveOptions({ plan: { action }, saveTo }: ActiveJob): Pick<RunRequest, 'save'> {
  if (action.kind !== 'saveText' && action.kind !== 'saveBytes') return {}
  const { kind: _, ...target } = action
  return { save: { format: 'lines', ...target, ...saveTo } }
}
