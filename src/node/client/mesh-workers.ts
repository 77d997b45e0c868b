import { hostname } from 'node:os'
import { withDeadline } from '../../base/index.ts'
import { isOnOtherHost } from '../peer-location.ts'
import type { MeshOperations } from './mesh-control.ts'
import type { WorkersOf } from '../../sql/client.ts'

/** The answer only affects how queries are partitioned, so it may be stale. */
const CACHE_TTL_MS = 10_000
const ANSWER_TIMEOUT_MS = 2_000

/** Returns a cached lookup of each live peer's worker count, and of the memory per task. */
export function meshWorkers(control: Pick<MeshOperations, 'status' | 'statusOf'>): WorkersOf {
  let known: { workers: Awaited<ReturnType<WorkersOf>>; atMs: number } | undefined
  return async ({ signal }) => {
    if (known !== undefined && performance.now() - known.atMs < CACHE_TTL_MS) return known.workers
    const own = await control.status({ signal })
    const live = own.members.filter(({ state, liveness }) => state === 'up' && liveness === 'alive')
    using deadline = withDeadline('asking peers for their workers', ANSWER_TIMEOUT_MS, signal)
    const entries = await Promise.all(
      live.map(async ({ peerId, host, addresses, draining, temporary }) => {
        // A peer that does not answer in time is assumed to be like the attached one.
        const { workers, tasksBytes = Infinity } =
          peerId === own.peerId ? own : await control.statusOf(peerId, { signal: deadline }).catch(() => own)
        return { peerId, workers, tasksBytes, labels: { host }, addresses, draining, temporary }
      }),
    )
    const able = entries.filter(({ workers }) => workers > 0)
    // As in the scheduler, draining peers get tasks only if there are no others.
    const working = able.every(({ draining }) => draining) ? able : able.filter(({ draining }) => !draining)
    const counts = new Map(working.map(({ peerId, workers }) => [peerId, workers]))
    const taskBytes = Math.min(...working.map(({ workers, tasksBytes }) => tasksBytes / workers))
    const overNetwork = working.some(other => isOnOtherHost(working[0], other))
    const isRemote = entries.some(peer =>
      isOnOtherHost({ labels: { host: hostname() }, addresses: [] }, peer),
    )
    const computeOnly = new Set(working.flatMap(({ peerId, temporary }) => (temporary ? [peerId] : [])))
    known = {
      workers: Object.assign(counts, { taskBytes, overNetwork, isRemote, computeOnly }),
      atMs: performance.now(),
    }
    return known.workers
  }
}
