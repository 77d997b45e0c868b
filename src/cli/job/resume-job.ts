import { ShoalError } from '../../base/errors.ts'
import { isRunId } from '../../node/control.ts'
import { attachedToCompute } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { note, print, printJson } from '../terminal/terminal.ts'

/** `shoal job resume`. @throws RESUME_REFUSED, JOB_UNKNOWN */
export async function resumeJob(jobId: string, settings: Settings): Promise<void> {
  if (isRunId(jobId)) {
    const reason = 'a run starts from the top: use `shoal submit` or `shoal schedule trigger` for a new one'
    throw new ShoalError(
      'RESUME_REFUSED',
      { job: jobId, reason },
      `${jobId} cannot be resumed, because ${reason}`,
    )
  }
  await attachedToCompute(settings, async (mesh, signal) => {
    const job = mesh.detachedJob(jobId)
    const { status, parts } = await job.status({ signal })
    const resumed = status !== 'running'
    if (resumed) await job.resume({ signal })
    if (settings.json) printJson({ jobId, resumed, parts })
    else {
      print(
        `job ${jobId} is ${resumed ? 'resumed' : 'already running'}: ${parts.done} of ${parts.of} parts are finished`,
      )
      note(`\`shoal job result ${jobId}\` waits for its end`)
    }
  })
}
