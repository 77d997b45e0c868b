import { isTemporal, temporalType } from '../../../base/values/temporal.ts'
import {
  DECIMAL_DIGITS_MAX,
  isInstant,
  TIMESTAMP,
  transformType,
  type DataType,
} from '../../../rows/types/data-type.ts'
import type { SqlValue } from '../../duckdb/parameters.ts'

/**
 * What a DataFrame must know of a value's type at run time, so that rows arrive as their TypeScript type says. DuckDB
 * widens counts and sums to 64 bits or more, which would otherwise arrive as bigints.
 *
 * - `bigint`: declared as a bigint
 * - `wide`: declared as a number, although DuckDB may compute it as an integer of more than 32 bits; never nested
 * - `integer`: an integer of at most 32 bits, which arithmetic must widen
 * - `double`: a DOUBLE, whose whole values become text without `.0`
 * - `float`: like `double`, but it may be a FLOAT
 * - `rational`: a DOUBLE from arithmetic on decimals, which is rounded as its exact value would be
 * - `date`, `text`: a DATE, a VARCHAR
 * - `instant`: a TIMESTAMP or TIMESTAMPTZ that is known to hold points in time
 * - `wall-clock`: a TIMESTAMP that is not known to hold points in time
 * - `nanoseconds`: a TIMESTAMP_NS, which DuckDB's functions and casts would round into the next day
 * - `null`: the constant NULL, which takes the type of the values beside it
 * - `empty`: null in all rows of an RDD or of text files; it is stored as text or JSON, but used like the constant NULL
 */
export type Shape =
  | ScalarShape
  | DecimalShape
  /** A list, or a map if it has a `key`. */
  | { item: Shape; key?: Shape }
  | { fields: ReadonlyMap<string, Shape> }
type ScalarShape =
  | 'bigint'
  | 'wide'
  | 'integer'
  | 'double'
  | 'float'
  | 'rational'
  | 'date'
  | 'instant'
  | 'wall-clock'
  | 'nanoseconds'
  | 'text'
  | 'null'
  | 'empty'
  | 'other'

/** A DECIMAL. That of a computed one may have more digits than DuckDB's type. */
export interface DecimalShape {
  precision: number
  scale: number
  /** It comes from a sum or a long integer. Like a `wide` value, it is nested as a DOUBLE. */
  isWide: boolean
}

/** The most digits of an `integer`. */
export const INTEGER_DIGITS = 10

export function isDecimal(shape: Shape): shape is DecimalShape {
  return typeof shape === 'object' && 'scale' in shape
}

export function isDouble(shape: Shape): shape is 'double' | 'float' | 'rational' {
  return shape === 'double' || shape === 'float' || shape === 'rational'
}

/** What a decimal or an integer counts as beside a decimal. */
export function asDecimalShape(shape: Shape): DecimalShape | undefined {
  if (shape === 'integer') return { precision: INTEGER_DIGITS, scale: 0, isWide: false }
  if (shape === 'bigint' || shape === 'wide') return { precision: DECIMAL_DIGITS_MAX, scale: 0, isWide: true }
  return isDecimal(shape) ? shape : undefined
}

export function resized({ isWide }: DecimalShape, precision: number, scale: number): DecimalShape {
  return {
    precision: Math.min(precision, DECIMAL_DIGITS_MAX),
    scale: Math.min(scale, DECIMAL_DIGITS_MAX),
    isWide,
  }
}

/** The shape of a stored or declared SQL type. */
export function shapeOf(type: DataType): Shape {
  switch (type.kind) {
    case 'list':
      return { item: shapeOf(type.item) }
    case 'map':
      return { item: shapeOf(type.value), key: shapeOf(type.key) }
    case 'struct':
      return { fields: new Map(type.fields.map(field => [field.name, shapeOf(field.type)])) }
    case 'integer':
      return type.bits > 32 ? 'bigint' : 'integer'
    case 'bignum':
      return 'bigint'
    case 'float':
      return type.bits === 32 ? 'float' : 'double'
    case 'text':
      return type.meaning === 'no-values' ? 'empty' : 'text'
    case 'json':
      return type.meaning === 'no-values' ? 'empty' : 'other'
    case 'decimal':
      return { precision: type.precision, scale: type.scale, isWide: false }
    case 'date':
      return type.kind
    case 'timestamp':
      if (type.unit === 'ns') return 'nanoseconds'
      return type.meaning === 'instant' ? 'instant' : 'wall-clock'
    case 'timestamptz':
      return type.meaning === 'local-text' ? 'other' : 'instant'
    case 'boolean':
    case 'uuid':
    case 'enum':
    case 'blob':
    case 'bit':
    case 'time':
    case 'timetz':
    case 'interval':
    case 'union':
    case 'variant':
    case 'null':
    case 'opaque':
      return 'other'
  }
}

/** The shape of a cast's result. Only TIMESTAMPTZ turns a wall-clock time into an instant. */
export function castShape(type: DataType): Shape {
  return shapeOf(transformType(type, part => (isInstant(part) ? TIMESTAMP : part)))
}

/** The shape of a bound value. */
export function valueShape(value: SqlValue): Shape {
  if (value === null) return 'null'
  if (typeof value === 'bigint') return 'bigint'
  if (Array.isArray(value)) return { item: value.map(valueShape).reduce(commonShape, 'null') }
  if (typeof value === 'string') return 'text'
  if (isTemporal(value)) {
    const { sql } = temporalType(value)
    if (sql === 'timestamp') return 'wall-clock'
    return sql === 'date' || sql === 'text' ? sql : sql === 'timestamptz' ? 'instant' : 'other'
  }
  if (typeof value !== 'number') return 'other'
  if (!Number.isSafeInteger(value) || Object.is(value, -0)) return 'double'
  return (value | 0) === value ? 'integer' : 'wide'
}

/** The shape of values that come from either of two columns. Bigints among numbers become numbers. */
export function commonShape(a: Shape, b: Shape): Shape {
  if (a === b || b === 'null' || (b === 'empty' && a !== 'null')) return a
  if (typeof a === 'object' && !isDecimal(a))
    return 'item' in a && (a.item === 'null' || a.item === 'empty') ? b : withNumbersOf(a, b)
  if (a === 'null' || a === 'empty' || (typeof b === 'object' && !isDecimal(b))) return b
  // Beside a number, a constant text becomes a number, but a column of text stays text.
  if ([a, b].some(isDouble) && [a, b].includes('text')) return 'other'
  if (a === 'rational' || b === 'rational') return 'rational'
  if (a === 'double' || b === 'double') return 'double'
  if (a === 'float' || b === 'float') return 'float'
  if (isDecimal(a) || isDecimal(b)) return commonDecimal(asDecimalShape(a), asDecimalShape(b))
  return [a, b].some(each => each === 'bigint' || each === 'wide') ? 'wide' : 'other'
}

function commonDecimal(a: DecimalShape | undefined, b: DecimalShape | undefined): Shape {
  if (a === undefined || b === undefined) return 'other'
  const scale = Math.max(a.scale, b.scale)
  const wholeDigits = Math.max(a.precision - a.scale, b.precision - b.scale)
  return resized(a.isWide ? a : b, wholeDigits + scale, scale)
}

/** A nested shape whose numbers have become doubles or decimals wherever the other shape has those. */
function withNumbersOf(own: Shape, other: Shape): Shape {
  if (isDecimal(own)) return commonShape(own, other)
  if (typeof own === 'string') {
    const becomesFraction = asDecimalShape(own) !== undefined && (isDouble(other) || isDecimal(other))
    return becomesFraction ? commonShape(own, other) : own
  }
  if ('item' in own) return { ...own, item: withNumbersOf(own.item, itemShape(other)) }
  const fields = Array.from(
    own.fields,
    ([name, field]) => [name, withNumbersOf(field, fieldShape(other, name))] as const,
  )
  return { fields: new Map(fields) }
}

export function fieldShape(struct: Shape, name: string): Shape {
  return (typeof struct === 'object' && 'fields' in struct ? struct.fields.get(name) : undefined) ?? 'other'
}

/** The shape of a list's elements, or of a map's values. */
export function itemShape(list: Shape): Shape {
  return typeof list === 'object' && 'item' in list ? list.item : 'other'
}

export function isNumber(shape: Shape): boolean {
  return isDouble(shape) || isDecimal(shape) || shape === 'integer' || shape === 'bigint' || shape === 'wide'
}

/** Whether it is the shape of timestamps that read the same in every time zone. */
export function isWallClock(shape: Shape): boolean {
  return shape === 'wall-clock' || shape === 'nanoseconds'
}

/** Whether it is the shape of nothing but NULL. */
export function isUntyped(shape: Shape): boolean {
  return shape === 'null' || shape === 'empty'
}

export function isList(shape: Shape): boolean {
  return typeof shape === 'object' && 'item' in shape && shape.key === undefined
}

/** The shape of values that come from any of these. */
export function shapeOfAll(terms: readonly { shape: Shape }[]): Shape {
  return terms.map(({ shape }) => shape).reduce(commonShape, 'null')
}
