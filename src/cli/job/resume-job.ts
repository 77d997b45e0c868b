import { attachedToCompute } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { note, print, printJson } from '../terminal/terminal.ts'

/** `shoal job resume`. @throws RESUME_REFUSED, JOB_UNKNOWN */
export async function resumeJob(jobId: string, settings: Settings): Promise<void> {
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
