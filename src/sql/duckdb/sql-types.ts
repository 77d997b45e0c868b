import type { RowOptions } from '../../rdd/plan/fragment.ts'
import {
  DOUBLE,
  isDateOrTimestamp,
  transformType,
  VARCHAR,
  type DataType,
} from '../../rows/types/data-type.ts'
import { isSameType, castName } from '../../rows/types/duckdb-types.ts'

/** SQL for values of a given type, and the types that SQL's values have once they are rows in JavaScript. */

/** The only column of a table without rows whose columns are unknown. SQL has no tables without columns. */
export const NO_COLUMNS = '(no columns)'

/** Casts fixed-size arrays to lists, because CASE cannot return arrays. Parquet stores both the same way. */
export function withLists(value: string, given: DataType): { value: string; type: DataType } {
  const type = transformType(given, part => (part.kind === 'list' ? { kind: 'list', item: part.item } : part))
  return { value: isSameType(type, given) ? value : `${value}::${castName(type)}`, type }
}

/** The type that gives, without options, the JavaScript values that `type` gives with these. */
export function valueTypeOf(type: DataType, { integers, decimals, dates, asText }: RowOptions): DataType {
  if (asText === true) return VARCHAR
  return transformType(type, part => {
    if (part.kind === 'integer' && part.bits > 32 && integers === 'number') return DOUBLE
    if (part.kind === 'decimal' && decimals === 'string') return VARCHAR
    return isDateOrTimestamp(part) && dates === 'string' ? VARCHAR : part
  })
}

/** The type under which the JavaScript values of an SQL type are written again. The writer may lack it. */
export function rowTypeOf(type: DataType): DataType {
  return transformType(type, part => {
    if (part.kind === 'list') return { kind: 'list', item: part.item }
    // Rows have maps as objects, whose keys are text.
    if (part.kind === 'map' && part.key.kind === 'blob') return { ...part, key: VARCHAR }
    if (part.kind === 'timestamp' && part.unit !== 'ns') return { ...part, unit: 'us' }
    // Rows have these as strings.
    return part.kind === 'json' || part.kind === 'enum' ? VARCHAR : part
  })
}
