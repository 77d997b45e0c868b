import type { RowOptions } from '../../rdd/plan/fragment.ts'
import type { FieldStatistics } from '../../rdd/plan/inputs/may-match.ts'
import { TIMESTAMP, type DataType, type TypedColumn } from '../../rows/types/data-type.ts'
import { isSameType } from '../../rows/types/duckdb-types.ts'
import { DAY_MS } from '../duckdb/values/instants.ts'
import { folded } from '../duckdb/sql-text.ts'
import { kindOf, type ValueKind } from '../execution/row-values.ts'
import { hasIntegerBounds, type InputSplit, type StoredTable } from '../planner/steps/relation.ts'

const DAY = /^[1-9]\d{3}-\d\d-\d\d$/
const UTC_TIME = /^[1-9]\d{3}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d{1,6})?Z$/

/** What the planner knows about a column's values in a split, as JavaScript receives them. */
export function splitStatistics(
  { scan, statistics }: StoredTable,
  { file, bounds }: InputSplit,
  column: TypedColumn | undefined,
  options: RowOptions,
): FieldStatistics | undefined {
  if (column === undefined) return undefined
  const { name, type } = column
  const kind = kindOf(type, options)
  if (scan.constants.includes(name)) {
    const text = scan.files[file]!.constants[scan.constants.indexOf(name)] ?? null
    const value = text === null ? null : constantValue(text, type, kind)
    return value === undefined ? undefined : { values: [value] }
  }
  // The text of numbers and dates has another order than they have.
  if (kind === 'string' && type.kind !== 'text') return undefined
  const known = hasIntegerBounds(type) ? bounds?.get(folded(name)) : undefined
  if (known === undefined) return statistics?.(file, name)
  const [min, max] = [known.min, known.max].map(bound =>
    kind === 'bigint' ? bound : Number(bound) * (kind === 'date' ? DAY_MS : 1),
  )
  return { values: [], range: { type: kind === 'date' ? kind : 'number', min, max } }
}

/** The value of a partition column. Undefined if only DuckDB can tell. */
function constantValue(text: string, type: DataType, kind: ValueKind | undefined): unknown {
  if (type.kind === 'text') return text
  if (type.kind === 'date' && DAY.test(text)) return kind === 'date' ? new Date(text) : text
  if (kind === 'string') return undefined
  if (type.kind === 'boolean' && /^(?:true|false)$/.test(text)) return text === 'true'
  if (type.kind === 'integer' && /^-?\d+$/.test(text)) return kind === 'bigint' ? BigInt(text) : Number(text)
  const time = isSameType(type, TIMESTAMP) ? `${text}Z` : type.kind === 'timestamptz' ? text : ''
  return UTC_TIME.test(time) ? new Date(time) : undefined
}
