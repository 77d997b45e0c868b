import type { AbortOptions } from '../../../base/time/deadline.ts'
import { hasCode } from '../../../base/errors.ts'
import type { SaveMode } from '../../../base/paths/output-layout.ts'
import { AS_KEYS, combined, steps, VALUES } from '../../lineage/builders.ts'
import { freeze, type FreezeOptions } from '../../lineage/freeze.ts'
import { builtin, type Lineage } from '../../lineage/lineage.ts'
import { partials } from '../../lineage/requester.ts'
import type { Sink } from '../../lineage/saved-lineage.ts'
import type { RunOptions } from '../../plan/ports/job-runner.ts'
import {
  abandonOutput,
  commitOutput,
  discardStaged,
  newOutput,
  revertCommit,
  withCredentials,
  type S3Output,
} from '../../io/remote/s3-output.ts'
import type { StagedObject } from '../../io/remote/s3-uploads.ts'
import type { Dataset } from '../dataset.ts'

/** The jobs that save to S3. */

/** Tasks upload with the program's credentials, and the program commits. */
export async function saveToS3(
  { lineage, environment }: Dataset,
  { path, mode, sink }: S3Save,
  options: FreezeOptions & Required<Pick<RunOptions, 'name' | 'labels' | 'isHelper'>>,
): Promise<void> {
  const { signal, name, labels, isHelper } = options
  const output = await outputOf({ path, mode, sink }, { signal })
  const staging = staged(lineage, sink, await withCredentials(output, { signal }))
  const plan = await freeze(staging, { kind: 'collect' }, environment, options)
  const warnUnless = (isSwept: boolean): void => {
    if (!isSwept)
      environment.onWarning(
        `${path}: unfinished uploads could not be listed and aborted, so some may remain; a lifecycle rule of the bucket can remove them`,
      )
  }
  const objects: StagedObject[] = []
  let isCommitting = false
  try {
    const run = { signal, name, labels, isHelper, ordered: false }
    for await (const { rows } of partials(environment.runner, plan, run))
      for (const row of rows) objects.push(row as StagedObject)
    isCommitting = true
    const { uploadsMayRemain } = await commitOutput(output, objects, { signal })
    warnUnless(!uploadsMayRemain)
  } catch (error) {
    if (hasCode(error, 'ALREADY_EXISTS')) await discardStaged(output, objects)
    else {
      warnUnless(await abandonOutput(output, objects))
      if (isCommitting && !hasCode(error, 'PLAN_INVALID') && !(await revertCommit(output, objects)))
        environment.onWarning(
          `${path}: the save failed while it committed, so some of its objects may be there`,
        )
    }
    throw error
  }
}

/** Tasks upload with their peers' credentials, and one last task commits. */
export async function detachedS3Save(
  lineage: Lineage,
  save: S3Save,
  options: AbortOptions,
): Promise<Lineage> {
  const { name } = save.sink
  const output = await outputOf(save, options)
  const pairs = steps(staged(lineage, save.sink, output), name, [AS_KEYS, { op: 'map', fn: builtin('swap') }])
  const together = combined(pairs, name, { kind: 'default', partitions: 1 }, { kind: 'none' })
  return steps(together, name, [VALUES, { op: 'stream', fn: builtin('commitInS3', [], [output]) }])
}

interface S3Save {
  path: string
  mode: SaveMode
  sink: Sink
}

function outputOf(
  { path, mode, sink: { isNamed, ending } }: S3Save,
  options: AbortOptions,
): Promise<S3Output> {
  return newOutput({ path, mode, isNamed, ...(ending !== undefined && { ending }) }, options)
}

function staged(lineage: Lineage, { name, action }: Sink, output: S3Output): Lineage {
  const writing =
    action === 'saveText' ? [{ op: 'stream', fn: builtin('textBytes', [], [null]) } as const] : action.steps
  const bytes = steps(lineage, name, writing)
  return steps(bytes, name, [{ op: 'stream', fn: builtin('stageInS3', [], [output]) }])
}
