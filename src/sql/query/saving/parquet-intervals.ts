import { containsKind, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { failingCondition } from '../../duckdb/sql-errors.ts'
import { identifier, literal } from '../../duckdb/sql-text.ts'

/** The value, which fails if an interval in it has microseconds. Parquet stores milliseconds, and DuckDB drops the rest. */
export function withIntervalsChecked(value: string, { name, type }: TypedColumn): string {
  if (!containsKind(type, 'interval')) return value
  const head = literal(
    `column ${identifier(name)} has an interval with microseconds, which Parquet cannot store: `,
  )
  const advice = literal('. Cast it to VARCHAR, or save its epoch_us() as a number')
  const failure = failingCondition(`${head} || left((${value})::VARCHAR, 100) || ${advice}`)
  const isExact = `CASE WHEN ${hasMicroseconds(value, type, 0)} THEN ${failure} ELSE true END`
  // CASE cannot return an array of fixed size.
  return `list_value(${value})[(${isExact})::INTEGER]`
}

/** @param depth The number of enclosing lambdas, which makes the names of their parameters unique. */
function hasMicroseconds(value: string, type: DataType, depth: number): string {
  if (!containsKind(type, 'interval')) return 'false'
  const item = `__i${depth}`
  const inList = (list: string, its: DataType): string =>
    `list_contains(list_transform(${list}, lambda ${item}: ${hasMicroseconds(item, its, depth + 1)}), true)`
  if (type.kind === 'list') return inList(value, type.item)
  if (type.kind === 'map')
    return `${inList(`map_keys(${value})`, type.key)} OR ${inList(`map_values(${value})`, type.value)}`
  if (type.kind !== 'struct' && type.kind !== 'union') return `microsecond(${value}) % 1000 <> 0`
  const partAt = (name: string, at: number): string =>
    type.kind === 'union'
      ? `union_extract(${value}, ${literal(name)})`
      : `struct_extract_at(${value}, ${at + 1})`
  return type.fields
    .map((field, at) => hasMicroseconds(partAt(field.name, at), field.type, depth))
    .join(' OR ')
}
