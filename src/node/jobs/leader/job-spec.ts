import {
  partitionInputs,
  planStages,
  programBlockHolders,
  runOnceStages,
  type JobSpec,
  type Plan,
} from '../../../rdd/index.ts'
import { repeatableShuffles } from '../../../sql/index.ts'
import { JOB_LEADER } from '../../config.ts'
import type { CacheTracker } from './cache-tracker.ts'

export type JobIdentity = Pick<
  JobSpec,
  'jobId' | 'name' | 'session' | 'requester' | 'accepted' | 'hasEarlierResults'
>

export interface InputLocations {
  cache: CacheTracker
  /** Peers that have the block, the best one first. */
  holdersOf(blockId: string): string[]
}

/** Builds the scheduler's view of a job: its stages, and each task's preferred locations. */
export function jobSpec(submission: JobIdentity, plan: Plan, locations: InputLocations): JobSpec {
  const { jobId, name, session, requester, accepted } = submission
  const stages = planStages(plan)
  const ofProgram = programBlockHolders(plan)
  const repeatable = repeatableShuffles(plan)
  const shuffles: JobSpec['shuffles'] = {}
  const preferred: JobSpec['preferred'] = {}
  const cachedAt: JobSpec['cachedAt'] = {}
  const plannedAt: JobSpec['plannedAt'] = {}
  const holders: JobSpec['holders'] = {}
  for (const stage of stages) {
    if (stage.sink.kind === 'shuffle') {
      const key = `${session}/${plan.nodes[stage.sink.node]!.fingerprint}`
      shuffles[stage.sink.node] = {
        key,
        maps: stage.partitions.length,
        ...(repeatable.has(stage.sink.node) && { isRepeatable: true }),
      }
    }
    const preferredHere: Record<number, string[]> = (preferred[stage.id] = {})
    const cachedHere: Record<number, string[]> = (cachedAt[stage.id] = {})
    const holdersHere: Record<number, Record<string, string[]>> = (holders[stage.id] = {})
    for (const partition of stage.partitions) {
      const inputs = partitionInputs(plan, stage.root, partition)
      const best = inputs.cached.flatMap(key => locations.cache.peers(key.fingerprint, key.partition))
      if (best.length > 0) cachedHere[partition] = [...best]
      if (inputs.planned !== undefined) (plannedAt[stage.id] ??= {})[partition] = [inputs.planned]
      const held = new Map(inputs.blocks.map(id => [id, ofProgram.get(id) ?? locations.holdersOf(id)]))
      const local = new Set(best)
      for (const [blockId, peers] of held) {
        if (held.size <= JOB_LEADER.namedBlocksMax || ofProgram.has(blockId))
          (holdersHere[partition] ??= {})[blockId] = peers
        for (const peer of peers) local.add(peer)
      }
      if (local.size > 0)
        preferredHere[partition] = inputs.share ? holdingMost(inputs.share, held) : [...local]
    }
  }
  const fillsCache = plan.nodes.some(({ cached }) => cached)
  const runsOnce = runOnceStages(plan, stages)
  const omitted = stages.flatMap(({ id, root }) => (plan.nodes[root]!.op === 'omitted' ? id : []))
  const where = { preferred, cachedAt, plannedAt, holders }
  const hasBroadcasts = (plan.broadcasts?.length ?? 0) > 0
  return {
    jobId,
    name,
    session,
    ...(plan.pool !== undefined && { pool: plan.pool }),
    requester,
    stages,
    shuffles,
    ...where,
    fillsCache,
    hasBroadcasts,
    readsCheckpoint: plan.nodes.some(({ op }) => op === 'kept'),
    runsOnce,
    ...(omitted.length > 0 && { omitted }),
    accepted,
    ...(submission.hasEarlierResults === true && { hasEarlierResults: true }),
  }
}

/** A peer is preferred if it holds at least this fraction of the bytes that the best peer holds. */
const LOCALITY_FRACTION = 0.9

function holdingMost(
  share: readonly { blockId: string; bytes: number }[],
  holders: ReadonlyMap<string, string[]>,
): string[] {
  const held = new Map<string, number>()
  for (const { blockId, bytes } of share)
    for (const peer of holders.get(blockId) ?? []) held.set(peer, (held.get(peer) ?? 0) + bytes)
  const most = Math.max(...held.values())
  return [...held].flatMap(([peer, bytes]) => (bytes >= LOCALITY_FRACTION * most ? [peer] : []))
}
