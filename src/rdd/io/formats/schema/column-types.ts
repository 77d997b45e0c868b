import { inspect } from 'node:util'
import { ShoalError } from '../../../../base/errors.ts'

/** The scalar types that a column can have, each with its name in SQL. */
export const SQL_NAMES = {
  BOOLEAN: 'BOOLEAN',
  TINYINT: 'TINYINT',
  SMALLINT: 'SMALLINT',
  INT32: 'INTEGER',
  INT64: 'BIGINT',
  FLOAT: 'FLOAT',
  DOUBLE: 'DOUBLE',
  BYTE_ARRAY: 'BLOB',
  STRING: 'VARCHAR',
  JSON: 'JSON',
  DATE: 'DATE',
  /** A `Date`: an instant in milliseconds, which SQL shows without a zone in UTC. */
  TIMESTAMP: 'TIMESTAMP',
  TIMESTAMPTZ: 'TIMESTAMP WITH TIME ZONE',
  /** Spark's name for a wall-clock time, which no time zone changes. */
  TIMESTAMP_NTZ: 'TIMESTAMP',
  UUID: 'UUID',
} as const

/** With a column's name, the key of Parquet metadata that marks a TIMESTAMP which DuckDB wrote as that of a `Date`. */
export const INSTANT_KEY = 'shoal.instant.'

/** A column type without parameters. */
export type ScalarType = keyof typeof SQL_NAMES
/** The name of a scalar type, or its alias in SQL. */
type TypeName = ScalarType | 'INT' | 'TEXT' | (typeof SQL_NAMES)[ScalarType]
/** A name in upper or lower case. */
type EitherCase<Name extends string> = Name | Lowercase<Name>
/** A column type that is not a list. */
type ItemType = EitherCase<TypeName> | `${EitherCase<'DECIMAL' | 'STRUCT' | 'MAP'>}(${string})`

/** A type as DuckDB spells it: `BIGINT`, `DECIMAL(9,2)`, `FLOAT[]`, `STRUCT(a INTEGER, b VARCHAR[])`, `MAP(VARCHAR, DATE)`. */
export type ParquetType = ItemType | `${ItemType}[]${string}` | `STRUCT(${string})${string}`

/** Types by column name. They are unchecked text, since plans and inference supply them too. */
export type ColumnTypes = Readonly<Record<string, string>>

export type LeafType =
  | { kind: 'scalar'; name: ScalarType }
  | { kind: 'decimal'; precision: number; scale: number }

export type ColumnType =
  | LeafType
  | { kind: 'list'; item: ColumnType }
  | { kind: 'map'; key: LeafType; value: ColumnType }
  | { kind: 'struct'; fields: ReadonlyMap<string, ColumnType> }

const DECIMAL_DIGITS_MAX = 38

const NAMES = Object.keys(SQL_NAMES).filter((name): name is ScalarType => name in SQL_NAMES)
/** By both names, so that a type can be copied from DuckDB's DESCRIBE. */
const SCALARS = new Map<string, ScalarType>([
  ...NAMES.map((name): [string, ScalarType] => [SQL_NAMES[name], name]),
  ...NAMES.map((name): [string, ScalarType] => [name, name]),
  ['INT', 'INT32'],
  ['TEXT', 'STRING'],
])

/** @throws PLAN_INVALID, which names the column */
export function parseColumnType(column: string, text: string): ColumnType {
  const refused = (what: string): ShoalError => {
    const reason = `column "${column}" cannot have the type ${inspect(text)}: ${what}`
    return new ShoalError('PLAN_INVALID', { reason }, reason)
  }
  // Plans are MessagePack, whose reader renames such a key.
  if (column === '__proto__') throw refused('no column can have that name, so rename it')
  const token = /"(?:[^"]|"")+"|TIMESTAMP WITH TIME ZONE\b|[\p{L}\p{N}_]+|\S/giu
  const tokens: string[] = typeof text === 'string' ? (text.match(token) ?? []) : []
  const take = (word: string): boolean => tokens[0]?.toUpperCase() === word && tokens.shift() !== undefined
  const expected = (what: string): ShoalError =>
    refused(`expected ${what} ${tokens.length === 0 ? 'at the end' : `before ${tokens[0]}`}`)
  const skip = (sign: string): void => {
    if (!take(sign)) throw expected(sign)
  }

  function struct(): ColumnType {
    skip('(')
    const fields = new Map<string, ColumnType>()
    const folded = new Set<string>()
    do {
      const [word = ''] = tokens
      if (!/^(?:".|[\p{L}_])/su.test(word)) throw expected('the name of a field')
      tokens.shift()
      const name = word.startsWith('"') ? word.slice(1, -1).replaceAll('""', '"') : word
      if (folded.has(name.toLowerCase())) throw refused(`it has the field ${name} twice`)
      folded.add(name.toLowerCase())
      fields.set(name, type())
    } while (take(','))
    if (!take(')')) throw expected('a comma or )')
    return { kind: 'struct', fields }
  }

  function map(): ColumnType {
    skip('(')
    const key = leaf()
    skip(',')
    const value = type()
    skip(')')
    return { kind: 'map', key, value }
  }

  function decimal(): LeafType {
    skip('(')
    const precision = Number(tokens.shift())
    const scale = take(',') ? Number(tokens.shift()) : 0
    skip(')')
    if (precision >= 1 && precision <= DECIMAL_DIGITS_MAX && scale <= precision)
      return { kind: 'decimal', precision, scale }
    throw refused(
      `a decimal has 1 to ${DECIMAL_DIGITS_MAX} digits, some of them after the point: DECIMAL(9,2)`,
    )
  }

  function leaf(): LeafType {
    if (take('DECIMAL')) return decimal()
    const name = SCALARS.get(tokens[0]?.toUpperCase() ?? '')
    if (name === undefined)
      throw expected(`one of ${[...SCALARS.keys()].join(', ')}, DECIMAL(…), MAP(…) or STRUCT(…)`)
    tokens.shift()
    return { kind: 'scalar', name }
  }

  function type(): ColumnType {
    let parsed = take('STRUCT') ? struct() : take('MAP') ? map() : leaf()
    while (take('[')) {
      if (!take(']')) throw refused('a list is written as in FLOAT[], without a length')
      parsed = { kind: 'list', item: parsed }
    }
    return parsed
  }

  const parsed = type()
  if (tokens.length > 0) throw expected('the end')
  return parsed
}

/** The type as DuckDB names it. */
export function sqlName(type: ColumnType): string {
  switch (type.kind) {
    case 'scalar':
      return SQL_NAMES[type.name]
    case 'decimal':
      return `DECIMAL(${type.precision},${type.scale})`
    case 'list':
      return `${sqlName(type.item)}[]`
    case 'map':
      return `MAP(${sqlName(type.key)}, ${sqlName(type.value)})`
    case 'struct':
      return structType(Array.from(type.fields, ([name, field]) => [name, sqlName(field)]))
  }
}

export function structType(fields: readonly (readonly [name: string, type: string])[]): string {
  return `STRUCT(${fields.map(([name, type]) => `"${name.replaceAll('"', '""')}" ${type}`).join(', ')})`
}

/** Whether a valid type is a list, map or struct. */
export function isNestedType(text: string): boolean {
  return /\]\s*$|^\s*(?:STRUCT|MAP)\b/i.test(text)
}
