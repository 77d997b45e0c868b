import type { DataType } from '../../../rows/types/data-type.ts'
import type { Fraction } from '../../../sql/serving.ts'
import { OPAQUE_TYPES } from '../../values/opaque-types.ts'
import { refuse } from '../refusal.ts'

/** The scale of a numeric that has no fixed one, such as a quotient. It is a DOUBLE that is rounded to 15 digits. */
export const FLOATING = Infinity

/** Precedes the name of a type that is neither built in nor an enum, such as `citext`. */
export const STAND_IN_PREFIX = 'public.'

/** The type of a mirror's column after a cast to text, which keeps the column's collation. It has no operators either. */
export const COLLATED_TEXT = `${STAND_IN_PREFIX}text with a nondeterministic collation`

/** PostgreSQL's type of an expression, and how DuckDB holds it. For an array, all but `type` describe its items. */
export interface Shape {
  /** As in `pg_type`, where `_int4` is an array of `int4`. */
  type: string
  /** Of a numeric's DECIMAL, or `FLOATING`. Other types have 0. */
  scale: number
  /** The numeric is a BIGNUM of its digits instead of a DECIMAL. See `long-numerics.ts`. */
  isLong?: boolean | undefined
  /** PostgreSQL shows a varying number of decimals for this numeric, as for `coalesce(price, 0)`. */
  hasVaryingScale?: boolean | undefined
  /** Its final zeros come from the way a mirror stores a plain `numeric`, so a result does not show them. */
  isPadded?: boolean | undefined
  /** A numeric that is computed from a quotient. Its last digits may differ from PostgreSQL's. */
  hasRoundingError?: boolean | undefined
  /** The length to which all values of a `bpchar` are padded, so that equal ones have equal texts. */
  width?: number | undefined
  /** Of a record, which is a STRUCT with the fields c1, c2 and so on. */
  fields?: readonly { name: string; shape: Shape }[] | undefined
}

/** What is known of an expression where it is written. A column of a subquery has none of it. */
export interface Facts {
  /** The text of a scalar constant. */
  constant?: string | undefined
  isNull?: boolean
  /** The items of an array or the fields of a record, if the query lists them. */
  items?: readonly Value[]
  /** It calls `random()` or the like, so it must not be printed twice. */
  isVolatile?: boolean
  /** It is computed from constants and the clock alone. */
  isStable?: boolean
  /** The operand of a cast that preserves the order. Data skipping needs it in comparisons with constants. */
  uncast?: string | undefined
  /** A DOUBLE before it is rounded or checked, which only the last step of a calculation needs. */
  unrounded?: string
  /** The exact value of a numeric, which a floating one lacks otherwise. */
  fraction?: Fraction | undefined
  /** The same value, computed without the final zeros of its operands. It may fit 128 bits where `fraction` does not. */
  trimmedFraction?: Fraction | undefined
  /** The operands of a long numeric that is a product. */
  factors?: readonly Value[]
  /** The text from which a floating numeric was read, which may have more digits. */
  digits?: string
  /** The valid text from which a `jsonb` is normalized. */
  rawJson?: string
  /** The column of a mirror that this is, if equal values have one text there. `of` gives that text for a constant. */
  spelling?: { column: string; of: (constant: string) => string; keepsOrder: boolean }
  /** The stored text of a mirror's interval, which may be infinite. */
  intervalText?: string
  /** The column of a table that this is, if its type has more digits than calculations can hold. */
  stored?: { column: string; type: DataType }
}

/** A translated expression. In a template it stands for its SQL, which can be an operand as it is. */
export class Value {
  readonly sql: string
  readonly shape: Shape
  readonly facts: Facts

  constructor(sql: string, shape: Shape | string, facts: Facts = {}) {
    this.sql = sql
    this.shape = shapeOf(shape)
    this.facts = facts
  }

  get type(): string {
    return this.shape.type
  }

  get isConstant(): boolean {
    const { constant, isNull, items } = this.facts
    return constant !== undefined || isNull === true || items?.every(item => item.isConstant) === true
  }

  get isStable(): boolean {
    return this.isConstant || this.facts.isStable === true
  }

  toString(): string {
    return this.sql
  }
}

export type Operand = Value | string

/** JSON is held as the text that PostgreSQL would show. */
const DUCKDB_TYPES: Readonly<Record<string, string>> = {
  bool: 'BOOLEAN',
  int2: 'SMALLINT',
  int4: 'INTEGER',
  int8: 'BIGINT',
  float4: 'FLOAT',
  float8: 'DOUBLE',
  text: 'VARCHAR',
  varchar: 'VARCHAR',
  bpchar: 'VARCHAR',
  name: 'VARCHAR',
  unknown: 'VARCHAR',
  anyenum: 'VARCHAR',
  json: 'VARCHAR',
  jsonb: 'VARCHAR',
  bytea: 'BLOB',
  uuid: 'UUID',
  date: 'DATE',
  time: 'TIME',
  timestamp: 'TIMESTAMP',
  timestamptz: 'TIMESTAMPTZ',
  interval: 'INTERVAL',
}

function shapeOf(given: Shape | string): Shape {
  return typeof given === 'string' ? { type: given, scale: 0 } : given
}

export function isArray({ type }: Pick<Shape, 'type'>): boolean {
  return type.startsWith('_')
}

/** A mirror's type whose operators are missing. It is held as PostgreSQL's text. */
export function isOpaque({ type }: Pick<Shape, 'type'>): boolean {
  return OPAQUE_TYPES.has(type) || type.startsWith(STAND_IN_PREFIX)
}

/** A text, or an array of texts, that may equal one with other bytes. */
export function isCollated({ type }: Pick<Shape, 'type'>): boolean {
  return type.endsWith(COLLATED_TEXT) || /^_?public\.(?:text|char)_collate_/.test(type)
}

export function itemShape(array: Shape): Shape {
  return { ...array, type: array.type.slice(1) }
}

export function arrayShape(item: Shape): Shape {
  return isArray(item) ? refuse('an array of arrays') : { ...item, type: `_${item.type}` }
}

/** Of the columns of queries and the fields of records. @param index From 0. */
export function columnName(index: number): string {
  return `c${index + 1}`
}

function duckdbType(shape: Shape): string {
  const { type, scale, fields } = shape
  if (isArray(shape)) return `${duckdbType(itemShape(shape))}[]`
  if (fields)
    return `STRUCT(${fields.map((field, at) => `${columnName(at)} ${duckdbType(field.shape)}`).join()})`
  if (shape.isLong) return 'BIGNUM'
  if (type === 'numeric') return scale === FLOATING ? 'DOUBLE' : `DECIMAL(38, ${scale})`
  if (isOpaque(shape)) return 'VARCHAR'
  return DUCKDB_TYPES[type] ?? refuse(`the type ${type}`)
}

/** DuckDB's cast, to the type that holds one of PostgreSQL's. */
export function cast(operand: Operand, to: Shape | string): string {
  return `CAST(${operand} AS ${duckdbType(shapeOf(to))})`
}

export function nullOf(shape: Shape | string): Value {
  return new Value(cast('NULL', shape), shape, { isNull: true })
}

/** The text of an argument that must be a literal or a parameter. @param what Such as `a format`. */
export function constantOf(value: Value, what: string): string {
  return value.facts.constant ?? refuse(`${what} that is not a constant`)
}

export function structOf(operands: readonly Operand[]): string {
  return `struct_pack(${operands.map((each, at) => `${columnName(at)} := ${each}`).join(', ')})`
}

export function recordOf(names: readonly string[], items: readonly Value[]): Value {
  const fields = items.map(({ shape }, at) => ({ name: names[at]!, shape }))
  return new Value(structOf(items), { type: 'record', scale: 0, fields }, { items })
}

export function fieldsOf(record: Value): readonly Value[] {
  const { fields = refuse('a record of unknown fields') } = record.shape
  return (
    record.facts.items ??
    fields.map(({ shape }, at) => new Value(`struct_extract(${record}, '${columnName(at)}')`, shape))
  )
}
