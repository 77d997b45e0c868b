import { isRunId } from '../../node/control.ts'
import type { Settings } from '../settings.ts'
import { attachedToCompute } from '../attached.ts'
import { colors, isTerminal, note, print, printJson } from '../terminal/terminal.ts'
import { followRun } from './follow-run.ts'
import { printValue } from './job-value.ts'

/** `shoal job result`. @throws what the job failed with, RESULT_GONE, JOB_UNKNOWN */
export async function showResult(
  jobId: string,
  { keep = false }: { keep?: boolean },
  settings: Settings,
): Promise<void> {
  await attachedToCompute(settings, async (mesh, signal) => {
    if (isRunId(jobId)) {
      process.exitCode = await followRun(mesh, jobId, settings, signal)
      return
    }
    const job = mesh.detachedJob(jobId)
    // The status comes first: once its result is taken, an old job may leave the job history at once.
    const { status, parts, path } = await job.status({ signal })
    if (status === 'running' && isTerminal())
      note(
        colors.dim(
          `${parts.done} of ${parts.of} parts are done; waiting for the rest (Ctrl-C leaves the job alone)`,
        ),
      )
    const result = await job.result({ signal, keep })
    if (path === undefined) printValue(result, settings)
    else if (settings.json) printJson({ path })
    else print(`saved in ${path}`)
  })
}
