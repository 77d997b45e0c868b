import { crc32 } from 'node:zlib'
import type { z } from 'zod'
import { ShoalError } from '../../base/errors.ts'
import type { inputVersion } from './schema/task-schema.ts'

/**
 * What a task has read. Its output carries this, so that a leader or program which has not seen the task's inputs still
 * notices outputs of two versions of a shuffle.
 */
export type InputVersion = z.infer<typeof inputVersion>

/** The field of an output whose task has read these shuffles, if there are any. Their order differs between plans. */
export function inputsOf(read: readonly { shuffle: string; version: number }[]): { inputs?: InputVersion } {
  if (read.length === 0) return {}
  const inputs = { shuffles: 0, contents: 0 }
  for (const { shuffle, version } of read) {
    inputs.shuffles = (inputs.shuffles + crc32(shuffle)) >>> 0
    inputs.contents = (inputs.contents + crc32(shuffle, version)) >>> 0
  }
  return { inputs }
}

/** Whether two tasks have read the same shuffles with other contents. A checkpoint may spare a task some shuffles. */
export function areMixed(a: InputVersion | undefined, b: InputVersion | undefined): boolean {
  return a !== undefined && a.shuffles === b?.shuffles && a.contents !== b.contents
}

/**
 * Passes on the results of an action. Only its program sees all of them, whichever leaders and jobs have computed them.
 * @throws TASK_NONDETERMINISTIC at the first that comes from another version of a shuffle
 */
export async function* ofOneVersion<Result extends { inputs?: InputVersion }>(
  results: AsyncIterable<Result>,
): AsyncGenerator<Result> {
  let first: InputVersion | undefined
  for await (const result of results) {
    first ??= result.inputs
    if (areMixed(first, result.inputs))
      throw new ShoalError(
        'TASK_NONDETERMINISTIC',
        {},
        'a lost map output came out different when it was computed again, after results of the old one had arrived: ' +
          'a closure uses time, chance or outside state; make it depend on its input alone, or checkpoint before it',
      )
    yield result
  }
}
