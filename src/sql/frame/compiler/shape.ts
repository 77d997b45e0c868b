import type { SqlValue } from '../../duckdb/parameters.ts'
import { parseSqlType, type SqlType } from '../../duckdb/sql-types.ts'

/**
 * What a DataFrame must know of a value's type at run time, so that rows arrive as their TypeScript type says. DuckDB
 * widens counts and sums to 64 bits or more, which would otherwise arrive as bigints.
 *
 * - `bigint`: declared as a bigint
 * - `wide`: declared as a number, although DuckDB may compute it as an integer of more than 32 bits; never nested
 * - `integer`: an integer of at most 32 bits, which arithmetic must widen
 * - `decimal`, `date`: a DECIMAL, a DATE
 * - `null`: the constant NULL, which takes the type of the values beside it
 * - `empty`: a field that is null in all objects of an RDD; it is stored as text, but used like the constant NULL
 */
export type Shape = ScalarShape | { item: Shape; isMap?: true } | { fields: ReadonlyMap<string, Shape> }
type ScalarShape = 'bigint' | 'wide' | 'integer' | 'decimal' | 'date' | 'null' | 'empty' | 'other'

/** The shape of a stored or declared SQL type. */
export function shapeOf(type: string): Shape {
  return parsedShape(parseSqlType(type))
}

function parsedShape(type: SqlType): Shape {
  if (type.kind === 'list') return { item: parsedShape(type.item) }
  if (type.kind === 'map') return { item: parsedShape(type.value), isMap: true }
  if (type.kind === 'struct')
    return { fields: new Map(type.fields.map(field => [field.name, parsedShape(field.type)])) }
  if (/^(?:U?(?:BIGINT|HUGEINT)|BIGNUM)$/.test(type.text)) return 'bigint'
  if (/^U?(?:TINYINT|SMALLINT|INTEGER)$/.test(type.text)) return 'integer'
  if (type.text.startsWith('DECIMAL')) return 'decimal'
  return type.text === 'DATE' ? 'date' : 'other'
}

/** The shape of a bound value. */
export function valueShape(value: SqlValue): Shape {
  if (value === null) return 'null'
  if (typeof value === 'bigint') return 'bigint'
  if (Array.isArray(value)) return { item: value.map(valueShape).reduce(commonShape, 'null') }
  if (typeof value !== 'number' || !Number.isSafeInteger(value) || Object.is(value, -0)) return 'other'
  return (value | 0) === value ? 'integer' : 'wide'
}

/** The shape of values that come from either of two columns. Bigints among numbers become numbers. */
export function commonShape(a: Shape, b: Shape): Shape {
  if (a === b || b === 'null' || b === 'empty') return a
  if (typeof a === 'object') return 'item' in a && a.item === 'null' ? b : a
  if (a === 'null' || a === 'empty' || typeof b === 'object') return b
  return [a, b].some(each => each === 'bigint' || each === 'wide') ? 'wide' : 'other'
}

/** The shape of a list's elements, or of a map's values. */
export function itemShape(list: Shape): Shape {
  return typeof list === 'object' && 'item' in list ? list.item : 'other'
}

/** Converts a `wide` value to DOUBLE. An integer that a number cannot hold fails the query. */
export function asNumber(sql: string): string {
  const isUnsafe = `typeof(${sql}) LIKE '%INT' AND abs(CAST(${sql} AS DOUBLE)) > ${Number.MAX_SAFE_INTEGER}`
  // A cast fails instead of error(), which is volatile, so that the planner would not distribute the query.
  const failure = `CAST(${sql} || ' is beyond 2^53 and does not fit a number: compute it from BIGINT or DOUBLE columns' AS DOUBLE)`
  return `(CASE WHEN ${isUnsafe} THEN ${failure} ELSE CAST(${sql} AS DOUBLE) END)`
}
