import {
  BIGINT,
  BLOB,
  BOOLEAN,
  DATE,
  decimalType,
  DOUBLE,
  FLOAT,
  HUGEINT,
  INTEGER,
  isScalar,
  isUnnamedStruct,
  JSON_TEXT,
  SMALLINT,
  TIME,
  TIMESTAMP,
  TIMESTAMPTZ,
  TINYINT,
  UUID,
  VARCHAR,
  type DataType,
  type ScalarType,
  type StructField,
  type TypedColumn,
} from './data-type.ts'

/** The names of types in DuckDB's SQL. Plans and the public `Column` have types in this spelling too. */

const INTEGER_NAMES = { 8: 'TINYINT', 16: 'SMALLINT', 32: 'INTEGER', 64: 'BIGINT', 128: 'HUGEINT' } as const
const UNIT_SUFFIXES = { s: '_S', ms: '_MS', us: '', ns: '_NS' } as const

const SIGNED_INTEGERS = [TINYINT, SMALLINT, INTEGER, BIGINT, HUGEINT]
/** The types whose names have no parameters. */
const PLAIN_TYPES: readonly ScalarType[] = [
  ...SIGNED_INTEGERS,
  ...SIGNED_INTEGERS.map(type => ({ ...type, isSigned: false })),
  ...(['s', 'ms', 'us', 'ns'] as const).map(unit => ({ ...TIMESTAMP, unit })),
  ...(['timetz', 'interval', 'bignum', 'bit', 'variant', 'null'] as const).map(kind => ({ kind })),
  BOOLEAN,
  FLOAT,
  DOUBLE,
  VARCHAR,
  JSON_TEXT,
  UUID,
  BLOB,
  DATE,
  TIME,
  { ...TIME, unit: 'ns' },
  TIMESTAMPTZ,
]
const BY_NAME = new Map<string, ScalarType>([
  ...PLAIN_TYPES.map(type => [sqlName(type), type] as const),
  // The binder's errors have these names for constants.
  ['STRING_LITERAL', VARCHAR],
  ['INTEGER_LITERAL', INTEGER],
  // The Node library's name.
  ['SQLNULL', { kind: 'null' }],
])

const LIST = /^(.*)\[(\d*)\]$/s
const PARAMETERIZED = /^([A-Z]+)\((.*)\)$/s
/** The keywords that DuckDB 2.0 has added. It parses them as fields without quotes, which is how users know them. */
const NEEDLESSLY_QUOTED =
  /^"(?:approx|(?:dis)?connect|destroy|distance|exact|nearest|register|resources?|secure|similarity|tuple)"$/i
const NAMED_FIELD = /^("(?:[^"]|"")*"|[^\s("]+) (?!WITH TIME ZONE)(.*)$/s
/** Quoted names and texts are matched too, so that the signs in them are skipped. */
const PUNCTUATION = /"(?:[^"]|"")*"|'(?:[^']|'')*'|[(),]/g

/** @param text As DESCRIBE prints it. Any other name gives an opaque type. */
export function parseSqlType(text: string): DataType {
  const plain = BY_NAME.get(text)
  if (plain !== undefined) return plain
  const [, item, size] = LIST.exec(text) ?? []
  if (item !== undefined)
    return { kind: 'list', item: parseSqlType(item), ...(size !== '' && { size: Number(size) }) }
  const [, name, inner = ''] = PARAMETERIZED.exec(text) ?? []
  const parameters = commaSeparated(inner)
  const [first = '', second = ''] = parameters
  switch (name) {
    case 'DECIMAL':
      return decimalType(Number(first), Number(second))
    case 'ENUM':
      return { kind: 'enum', values: inner === '' ? [] : parameters.map(unquoted) }
    case 'MAP':
      return { kind: 'map', key: parseSqlType(first), value: parseSqlType(second) }
    case 'STRUCT':
    case 'TUPLE':
      return { kind: 'struct', fields: parameters.map(parseField) }
    case 'UNION':
      return { kind: 'union', fields: parameters.map(parseField) }
    default:
      return { kind: 'opaque', name: text }
  }
}

function parseField(text: string): StructField {
  const [, name = '', typeName = text] = NAMED_FIELD.exec(text) ?? []
  const type = parseSqlType(typeName)
  if (!name.startsWith('"')) return { name, type, isUnquoted: true }
  return { name: unquoted(name), type, ...(NEEDLESSLY_QUOTED.test(name) && { isUnquoted: true }) }
}

function commaSeparated(text: string): string[] {
  const parts: string[] = []
  let depth = 0
  let start = 0
  for (const { 0: token, index } of text.matchAll(PUNCTUATION)) {
    if (token === '(') depth++
    else if (token === ')') depth--
    else if (token === ',' && depth === 0) {
      parts.push(text.slice(start, index).trim())
      start = index + 1
    }
  }
  return [...parts, text.slice(start).trim()]
}

/** The name of a type in SQL, which omits its meaning. */
export function sqlName(type: DataType): string {
  return printType(type, scalarName, 'where-needed')
}

/** The name of a type in a cast or a table, where a struct without names is a TUPLE. */
export function castName(type: DataType): string {
  return printType(type, scalarName, 'where-needed', 'TUPLE')
}

/** Whether two types are the same to DuckDB, whatever their meanings. */
export function isSameType(left: DataType, right: DataType | undefined): boolean {
  if (left === right) return true
  if (left.kind !== right?.kind) return false
  return printType(left, scalarName, 'always') === printType(right, scalarName, 'always')
}

/** Prints nested types in DuckDB's syntax. @param quotes When the names of fields get them. */
export function printType(
  type: DataType,
  nameOf: (scalar: ScalarType) => string,
  quotes: 'always' | 'where-needed',
  unnamedStruct = 'STRUCT',
): string {
  if (isScalar(type)) return nameOf(type)
  const print = (inner: DataType): string => printType(inner, nameOf, quotes, unnamedStruct)
  const printField = (field: StructField): string => {
    const isBare = field.isUnquoted && (quotes === 'where-needed' || field.name === '')
    return `${isBare ? field.name : quoted(field.name, '"')} ${print(field.type)}`.trimStart()
  }
  switch (type.kind) {
    case 'list':
      return `${print(type.item)}[${type.size ?? ''}]`
    case 'map':
      return `MAP(${print(type.key)}, ${print(type.value)})`
    case 'struct':
    case 'union':
      return `${isUnnamedStruct(type) ? unnamedStruct : type.kind.toUpperCase()}(${type.fields.map(printField).join(', ')})`
  }
}

function scalarName(type: ScalarType): string {
  switch (type.kind) {
    case 'integer':
      return (type.isSigned ? '' : 'U') + INTEGER_NAMES[type.bits]
    case 'float':
      return type.bits === 32 ? 'FLOAT' : 'DOUBLE'
    case 'decimal':
      return `DECIMAL(${type.precision},${type.scale})`
    case 'text':
      return 'VARCHAR'
    case 'enum':
      return `ENUM(${type.values.map(value => quoted(value, "'")).join(', ')})`
    case 'time':
    case 'timestamp':
      return type.kind.toUpperCase() + UNIT_SUFFIXES[type.unit]
    case 'timetz':
      return 'TIME WITH TIME ZONE'
    case 'timestamptz':
      return 'TIMESTAMP WITH TIME ZONE'
    case 'null':
      return '"NULL"'
    case 'opaque':
      return type.name
    case 'boolean':
    case 'json':
    case 'uuid':
    case 'blob':
    case 'date':
    case 'interval':
    case 'bignum':
    case 'bit':
    case 'variant':
      return type.kind.toUpperCase()
  }
}

function quoted(text: string, quote: string): string {
  return quote + text.replaceAll(quote, quote + quote) + quote
}

function unquoted(text: string): string {
  const quote = text.charAt(0)
  return text.slice(1, -1).replaceAll(quote + quote, quote)
}

/** Parses the columns of a plan or of a public result. */
export function parseColumns(columns: readonly TypedColumn<string>[]): TypedColumn[] {
  return columns.map(({ name, type }) => ({ name, type: parseSqlType(type) }))
}

/** Columns as plans and public results have them. */
export function printColumns(columns: readonly TypedColumn[]): TypedColumn<string>[] {
  return columns.map(({ name, type }) => ({ name, type: sqlName(type) }))
}
