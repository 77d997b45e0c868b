import { sleep } from '../../base/index.ts'
import {
  finishedParts,
  partsDirectory,
  resumeAdvice,
  type JobView,
  type MeshOperations,
} from '../../node/control.ts'

/** A job's last event precedes the log entry for its end, so the job list is polled. */
const POLLS_MAX = 10
const PAUSE_MS = 100

/**
 * Adds to the view of a detached save what only the log knows: that its commit has failed after all tasks were done, and how it
 * can be resumed.
 */
export async function withFailedSave(
  mesh: MeshOperations,
  view: JobView,
  signal: AbortSignal,
): Promise<JobView & { advice?: string }> {
  for (let polls = 0; view.status !== 'running' && polls < POLLS_MAX; polls++) {
    const job = (await mesh.jobs({ signal })).find(({ jobId }) => jobId === view.jobId)
    if (job?.detached?.output.kind !== 'files') break
    const { jobId, status, code = 'FAILED', reason = '', keptUntilMs, detached } = job
    if (status === 'running') {
      await sleep(PAUSE_MS, { signal })
      continue
    }
    if (status !== 'failed') break
    const failed = { ...view, status, error: { code, message: reason } }
    if (keptUntilMs === undefined) return failed
    const done = finishedParts(await mesh.fs.ls(partsDirectory(job), { signal })).length
    return {
      ...failed,
      advice: resumeAdvice(jobId, { done, of: detached.partitions }, { keptUntilMs, code }),
    }
  }
  return view
}
