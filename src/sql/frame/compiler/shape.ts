import { parseSqlType, type SqlType } from '../../duckdb/sql-types.ts'

/**
 * What a DataFrame must know of a value's type at run time, so that rows arrive as their TypeScript type says. DuckDB
 * widens counts and sums to 64 bits or more, which would otherwise arrive as bigints.
 *
 * - `bigint`: declared as a bigint
 * - `wide`: declared as a number, although DuckDB may compute it as an integer of more than 32 bits; never nested
 * - `date`: a DATE
 */
export type Shape =
  | 'bigint'
  | 'wide'
  | 'date'
  | 'other'
  | { item: Shape }
  | { fields: ReadonlyMap<string, Shape> }

/** The shape of a stored or declared SQL type. */
export function shapeOf(type: string): Shape {
  return parsedShape(parseSqlType(type))
}

function parsedShape(type: SqlType): Shape {
  if (type.kind === 'list') return { item: parsedShape(type.item) }
  if (type.kind === 'map') return { item: parsedShape(type.value) }
  if (type.kind === 'struct')
    return { fields: new Map(type.fields.map(field => [field.name, parsedShape(field.type)])) }
  if (/^(?:U?(?:BIGINT|HUGEINT)|BIGNUM)$/.test(type.text)) return 'bigint'
  return type.text === 'DATE' ? 'date' : 'other'
}

/** The shape of values that come from either of two columns. Bigints among numbers become numbers. */
export function commonShape(a: Shape, b: Shape): Shape {
  if (a === b || typeof a === 'object') return a
  if (typeof b === 'object') return b
  return [a, b].some(each => each === 'bigint' || each === 'wide') ? 'wide' : 'other'
}

/** The shape of a list's elements, or of a map's values. */
export function itemShape(list: Shape): Shape {
  return typeof list === 'object' && 'item' in list ? list.item : 'other'
}
