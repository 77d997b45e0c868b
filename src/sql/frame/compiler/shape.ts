import type { SqlValue } from '../../duckdb/parameters.ts'
import { parseSqlType, type SqlType } from '../../duckdb/sql-types.ts'

/**
 * What a DataFrame must know of a value's type at run time, so that rows arrive as their TypeScript type says. DuckDB
 * widens counts and sums to 64 bits or more, which would otherwise arrive as bigints.
 *
 * - `bigint`: declared as a bigint
 * - `wide`: declared as a number, although DuckDB may compute it as an integer of more than 32 bits; never nested
 * - `integer`: an integer of at most 32 bits, which arithmetic must widen
 * - `double`: a DOUBLE or FLOAT, whose whole values become text without `.0`
 * - `decimal`, `date`, `text`: a DECIMAL, a DATE, a VARCHAR
 * - `null`: the constant NULL, which takes the type of the values beside it
 * - `empty`: a field that is null in all objects of an RDD; it is stored as text, but used like the constant NULL
 */
export type Shape = ScalarShape | { item: Shape; isMap?: true } | { fields: ReadonlyMap<string, Shape> }
type ScalarShape =
  | 'bigint'
  | 'wide'
  | 'integer'
  | 'double'
  | 'decimal'
  | 'date'
  | 'text'
  | 'null'
  | 'empty'
  | 'other'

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
  if (type.text === 'DOUBLE' || type.text === 'FLOAT') return 'double'
  if (type.text === 'VARCHAR') return 'text'
  return type.text === 'DATE' ? 'date' : 'other'
}

/** The shape of a bound value. */
export function valueShape(value: SqlValue): Shape {
  if (value === null) return 'null'
  if (typeof value === 'bigint') return 'bigint'
  if (Array.isArray(value)) return { item: value.map(valueShape).reduce(commonShape, 'null') }
  if (typeof value === 'string') return 'text'
  if (typeof value !== 'number') return 'other'
  if (!Number.isSafeInteger(value) || Object.is(value, -0)) return 'double'
  return (value | 0) === value ? 'integer' : 'wide'
}

/** The shape of values that come from either of two columns. Bigints among numbers become numbers. */
export function commonShape(a: Shape, b: Shape): Shape {
  if (a === b || b === 'null' || b === 'empty') return a
  if (typeof a === 'object') return 'item' in a && a.item === 'null' ? b : a
  if (a === 'null' || a === 'empty' || typeof b === 'object') return b
  // Beside a number, a constant text becomes a number, but a column of text stays text.
  if (a === 'double' || b === 'double') return a === 'text' || b === 'text' ? 'other' : 'double'
  return [a, b].some(each => each === 'bigint' || each === 'wide') ? 'wide' : 'other'
}

/** The shape of a list's elements, or of a map's values. */
export function itemShape(list: Shape): Shape {
  return typeof list === 'object' && 'item' in list ? list.item : 'other'
}
