import { ShoalError, Waiters, type Transport } from '../../../base/index.ts'
import { detachedStatus, finishedParts, partsDirectory, type JobRecord } from '../../../rdd/index.ts'
import type { MeshLog } from '../../log/mesh-log.ts'

/** Serves the status of detached jobs. Any peer can do so from its replicated state, after a read barrier. */
export function serveDetachedStatus(parts: {
  transport: Pick<Transport, 'handle'>
  meshLog: Pick<MeshLog, 'state' | 'readBarrier' | 'onApplied' | 'onRestored'>
}): void {
  const { transport, meshLog } = parts
  const { state } = meshLog
  /** Requests that wait for the end of a job. */
  const waiters = new Waiters()
  meshLog.onApplied(({ part }) => {
    if (part === 'rdd') waiters.wake()
  })
  meshLog.onRestored(() => waiters.wake())

  transport.handle(detachedStatus, async ({ head: { jobId, waitMs }, signal }) => {
    await meshLog.readBarrier({ signal })
    if (waitMs > 0) await waiters.until(() => state.jobs.get(jobId)?.status !== 'running', waitMs, signal)
    const job = state.jobs.get(jobId)
    if (job?.detached === undefined) {
      const text = `${jobId} is not a known detached job`
      throw new ShoalError('JOB_UNKNOWN', { job: jobId }, text)
    }
    const { name, status, startedMs, endedMs, reason, code, thrown, keptUntilMs, detached, run } = job
    return {
      jobId,
      name,
      status,
      startedMs,
      detached,
      partsDone: partsDone(job),
      ...(endedMs !== undefined && { endedMs }),
      ...(reason !== undefined && { reason }),
      ...(code !== undefined && { code }),
      ...(thrown !== undefined && { thrown }),
      ...(keptUntilMs !== undefined && { keptUntilMs }),
      ...(run !== undefined && { run }),
      ...(job.partsRun !== undefined && { partsRun: job.partsRun }),
    }
  })

  function partsDone(job: JobRecord): number {
    if (job.status === 'done') return job.detached?.partitions ?? 0
    const directory = partsDirectory(job)
    if (!state.namespace.exists(directory)) return 0
    return finishedParts(state.namespace.list(directory)).length
  }
}
