import { resolve } from 'node:path'
import { ShoalError } from '../../base/errors.ts'
import type { DetachedJob, RDD } from '../../index.ts'
import { attachedToCompute } from '../attached.ts'
import type { Settings } from '../settings.ts'
import { note, print, printJson } from '../terminal/terminal.ts'
import { importJob } from './job-file.ts'
import { isDataset, isDetachedJob } from './job-value.ts'

/**
 * `shoal run --detach`: submits what the module's default export returns as a detached job, without waiting for it.
 * @throws the module's error, SYNTAX_ERROR, LOCAL_FILE, or PLAN_INVALID if it returns nothing to submit
 */
export async function detachJob(
  file: string,
  args: readonly string[],
  save: string | undefined,
  settings: Settings,
): Promise<void> {
  process.argv = [process.argv[0] ?? process.execPath, resolve(file), ...args]
  const { default: make } = await importJob(file)
  if (typeof make !== 'function') throw nothingToDetach(file)
  await attachedToCompute(settings, async (mesh, signal) => {
    const made: unknown = await (make as (mesh: unknown, args: readonly string[]) => unknown)(mesh, args)
    const job = isDetachedJob(made)
      ? made
      : isDataset(made)
        ? await submitDetached(made, save, signal)
        : undefined
    if (job === undefined) throw nothingToDetach(file)
    if (save !== undefined && job === made)
      note(`warning: --save has no effect, because ${file} has submitted the job itself`)
    if (settings.json) printJson({ jobId: job.jobId })
    else {
      print(job.jobId)
      note(`the job runs detached; \`shoal job result ${job.jobId}\` waits for its end`)
    }
  })
}

async function submitDetached(
  rdd: RDD<unknown>,
  save: string | undefined,
  signal: AbortSignal,
): Promise<DetachedJob<unknown>> {
  const detached = rdd.detached({ signal })
  return save === undefined ? await detached.collect() : await detached.saveAsTextFile(save)
}

function nothingToDetach(file: string): ShoalError<'PLAN_INVALID'> {
  const reason = `${file} gives nothing that could be detached`
  return new ShoalError(
    'PLAN_INVALID',
    { reason },
    `${reason}: with --detach its default export is a function of the mesh that returns an RDD, or what rdd.detached() gives`,
  )
}
