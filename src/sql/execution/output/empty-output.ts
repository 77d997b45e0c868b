import type { TypedFragment } from '../../duckdb/typed-plan.ts'
import type { StagedInput } from '../staged-input.ts'
import { exchangePairs, rowsIn } from './written-files.ts'

/** The elements of a task that has no rows to write, exactly as its COPY would give them. Undefined if it must run. */
export async function emptyOutput(
  { mapsRows, output }: TypedFragment,
  inputs: readonly StagedInput[],
): Promise<unknown[] | undefined> {
  if (!mapsRows) return undefined
  for (const { path } of inputs.flatMap(({ files }) => files)) if ((await rowsIn(path)) > 0) return undefined
  // Only tables omit their empty files.
  if (output.kind === 'file' && output.statistics) return []
  if (output.kind !== 'exchange' || output.cut.by !== 'part') return undefined
  return [
    ...exchangePairs({ rows: 0, files: [], filled: [] }, output.sizesBucket, output.countsBuckets && []),
  ]
}
