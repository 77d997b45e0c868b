import { SCHEDULER } from '../config.ts'
import type { Stage } from '../plan/task.ts'
import type { JobState } from './state/job-state.ts'
import type { SchedulerState } from './state/scheduler-state.ts'

type State = Pick<SchedulerState, 'executors' | 'outputs' | 'rates'>

/**
 * Returns a filter that rejects slow peers that have had their share of the stage. Shuffle data crosses the executor's
 * link, and the job waits for the slowest link. So a slow peer's share of the bytes is proportional to its bandwidth.
 * The share grows with time, so that CPU-bound stages use the peer like any other.
 */
export function slowPeerFilter(
  state: State,
  { job, stage, nowMs }: { job: JobState; stage: Stage; nowMs: number },
): (peer: string) => boolean {
  const { executors, rates } = state
  if (rates.slowCount === 0 || (stage.sink.kind === 'result' && stage.reads.length === 0)) return () => true
  const isFast = (peer: string): boolean => rates.ofSlow(peer, nowMs) === undefined
  const avoided = executors.avoidedFor(stage.resources)
  const isUsable = (peer: string): boolean => !avoided.has(peer) && executors.suits(peer, stage.resources)
  if (!executors.byLoad.some(({ peer }) => isFast(peer) && isUsable(peer))) return () => true
  const tasks = job.tasksOf(stage)
  const runsMs = nowMs - (tasks.dueMs ??= nowMs)
  const { readBytes, writtenBytes } = shuffleBytesPerTask(state, job, stage)
  const taskBytes = readBytes + (writtenBytes ?? 0)
  const fastRate = rates.typical * (executors.size - rates.slowCount)
  const spareMs = Math.max(SCHEDULER.slowLinkMinMs, SCHEDULER.slowLinkShare * runsMs)
  const seconds = (stage.partitions.length * taskBytes) / fastRate + spareMs / 1000
  return peer => {
    const rate = rates.ofSlow(peer, nowMs)
    if (rate === undefined) return true
    const assigned = tasks.assigned.get(peer) ?? 0
    // The output size is unknown until the first task ends. If that takes long, the peer gets one task per worker.
    if (
      writtenBytes === undefined &&
      (runsMs < SCHEDULER.firstOutputWaitMs || assigned >= executors.get(peer)!.workers)
    )
      return false
    return (assigned + 1) * taskBytes <= rate * seconds
  }
}

/** Averages. `writtenBytes` is undefined until the stage has a map output. */
function shuffleBytesPerTask(
  { outputs }: State,
  { spec }: JobState,
  { reads, sink, partitions }: Stage,
): { readBytes: number; writtenBytes: number | undefined } {
  let readBytes = 0
  for (const node of reads) {
    const { key, maps } = spec.shuffles[node]!
    readBytes += ((outputs.meanBytes(key) ?? 0) * maps) / partitions.length
  }
  return {
    readBytes,
    writtenBytes: sink.kind === 'result' ? 0 : outputs.meanBytes(spec.shuffles[sink.node]!.key),
  }
}
