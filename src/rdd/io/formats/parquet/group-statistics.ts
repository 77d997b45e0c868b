import type { RowGroup, SchemaElement, Statistics } from 'hyparquet'
import { textKey, type FieldStatistics } from '../../../plan/inputs/may-match.ts'
import type { ParquetValueOptions } from './parquet-values.ts'
import { annotationOf } from './parquet-types.ts'

/** What the footer says about a top-level column in a row group, in terms of the values that rows get. */
export function groupStatistics(
  group: RowGroup,
  element: SchemaElement,
  options: ParquetValueOptions,
): FieldStatistics | undefined {
  const chunk = group.columns.find(({ meta_data: meta }) => meta?.path_in_schema[0] === element.name)
  const statistics = chunk?.meta_data?.statistics
  if (!statistics || element.num_children || element.repetition_type === 'REPEATED') return undefined
  if (statistics.null_count === group.num_rows) return { values: [null] }
  const values: unknown[] = statistics.null_count === 0n ? [] : [null]
  if (element.type === 'FLOAT' || element.type === 'DOUBLE') values.push(NaN)
  const range = rangeOf(statistics, element, options)
  // This also rejects NaN as a bound.
  return range && range.min! <= range.max! ? { values, range } : undefined
}

/** Ignores the deprecated `min` and `max`, which compare bytes as signed, and decimals, which the library rounds. */
function rangeOf(
  { min_value: min, max_value: max, is_max_value_exact: isExact }: Statistics,
  element: SchemaElement,
  { binary, integers }: ParquetValueOptions,
): FieldStatistics['range'] {
  // Bounds before 1970 are rounded up to the millisecond, and values down.
  if (min instanceof Date && max instanceof Date) return { type: 'date', min: +min - 1, max: +max }
  const annotation = annotationOf(element)
  if (typeof min === 'string' && typeof max === 'string') {
    const isText = annotation === 'none' ? binary === 'string' : annotation === 'text'
    // A truncated bound may end within a character, and a maximum may be a mere prefix.
    if (!isText || (min + max).includes('\uFFFD')) return undefined
    return { type: 'string', min: textKey(min), max: textKey(max) + (isExact === true ? '' : '\u00FF') }
  }
  if (annotation !== 'none' && annotation !== 'integer') return undefined
  if (typeof min === 'number' && typeof max === 'number') return { type: 'number', min, max }
  if (typeof min !== 'bigint' || typeof max !== 'bigint') return undefined
  const convert = integers === 'number' ? Number : BigInt
  return { type: 'number', min: convert(min), max: convert(max) }
}
