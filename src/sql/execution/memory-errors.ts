import { ShoalError } from '../../base/errors.ts'
import { humanBytes } from '../../base/units.ts'
import { memoryAdvice } from '../../rdd/task/borrowed-memory.ts'
import { VALUE_COPIES } from '../duckdb/long-rows.ts'
import { DuckError } from '../duckdb/sql-errors.ts'
import type { TypedFragment } from '../duckdb/typed-plan.ts'
import type { StagedInput } from './staged-input.ts'
import { namesGroupRows } from './output/written-files.ts'

/** TASK_MEMORY errors. DuckDB does not name the operator that ran out, so the message lists the query's candidates. */

const MIB = 2 ** 20

/** DuckDB also reports a full spill directory as 'Out of Memory'. */
export function isOutOfMemory(error: unknown): boolean {
  return (
    error instanceof DuckError &&
    error.kind === 'Out of Memory' &&
    !error.reason.includes('max_temp_directory_size')
  )
}

/** @param isComputed The query has given all its rows, so its operators are not the cause. */
export function queryTooLarge(
  { traits, output, splitBy = [] }: TypedFragment,
  inputs: readonly StagedInput[],
  operator: string,
  { limitBytes, isComputed }: { limitBytes: number; isComputed: boolean },
): ShoalError {
  const [longest] = inputs
    .flatMap(({ files }) => files.flatMap(file => file.longest ?? []))
    .sort((a, b) => b.valueBytes - a.valueBytes)
  if (longest !== undefined && VALUE_COPIES * longest.valueBytes > limitBytes)
    return taskMemory(
      operator,
      limitBytes,
      `Column "${longest.column}" has values of about ${humanBytes(longest.valueBytes)}: ` +
        `leave it out, or ${memoryAdvice(VALUE_COPIES * longest.valueBytes)}`,
    )
  const holistic = isComputed ? [] : traits.holistic.map(name => `${name}()`)
  const isSplit = splitBy.length > 0
  const isApproximable = /median|quantile/.test(holistic.join())
  const causes = [
    holistic.length > 0 &&
      `All values of ${isSplit ? 'a group' : 'the groups'} stay in memory for ${holistic.join(' and ')}: ` +
        `aggregate fewer values${isApproximable ? ', or use approx_quantile()' : ''}`,
    !isComputed &&
      traits.hasWindow &&
      'One task holds a whole partition of a window: partition by more columns, or select fewer',
    !isComputed &&
      traits.hasJoin &&
      'A join holds all rows of one key, or a table that is not cut: filter its sides, or select fewer columns',
    output.kind === 'file' &&
      namesGroupRows(output.options) &&
      'A row group is held until it is written: lower rowGroupRows',
  ].filter(cause => cause !== false)
  const plain = 'Its rows are too wide or too many for one task: select fewer columns, or shorter values'
  return taskMemory(
    operator,
    limitBytes,
    `${causes.join('. ') || plain}. Or give peers more --memory (createLocal: memoryLimitBytes)`,
  )
}

function taskMemory(operator: string, limitBytes: number, advice: string): ShoalError {
  return new ShoalError(
    'TASK_MEMORY',
    { operator, bytes: limitBytes, limitBytes },
    `${operator} needs more than ${Math.round(limitBytes / MIB)} MiB of memory at once. ${advice}`,
  )
}
