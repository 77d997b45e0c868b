import { dayOf, isUtcMidnight, TIMESTAMPTZ } from '../../duckdb/instants.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded, identifier, literal, literalList } from '../../duckdb/sql-text.ts'
import { parseSqlType, withLists, type SqlType } from '../../duckdb/sql-types.ts'
import { duckTypeOf, type DeltaType, type Field } from '../log/schema.ts'
import { DECLARED_TYPE, typesIn } from './delta-types.ts'
import { jsonValue } from './json-value.ts'

/**
 * Schema enforcement: SQL that casts values to a table's column types, and fails with the column's name if the cast is
 * lossy. DuckDB's own casts silently round 1.5 to 2 and drop the time of day.
 */

/** An expression, and its type. */
interface Source {
  value: string
  type: SqlType
}

/** The destination column or nested field. */
interface Target extends CastOptions {
  /** `address.zip`, for messages. */
  name: string
  type: DeltaType
  nullable: boolean
  /** The number of enclosing lambdas, used to make parameter names unique. */
  depth: number
  /** How each string in `type` was declared, in the order of `typesIn`: `string`, `varchar(3)` or `char(3)`. */
  strings: readonly string[]
}

export interface CastOptions {
  /** DOUBLE values are JavaScript numbers, so integers become text without `.0`. */
  hasJsNumbers?: boolean | undefined
  /** Returns SQL that warns of a lost leading zero in this column or field, and is true. */
  warnOfZero?: ((name: string) => string) | undefined
}

type Nested = Exclude<DeltaType, string>

const TEXT = parseSqlType('VARCHAR')
/** A part of a JSON value. Unlike a JSON column, its strings lose their quotes when they become text. */
const JSON_PART: SqlType = { kind: 'scalar', text: 'a part of JSON' }
/** As in the postal code 01067. Two digits are left out, because months, days and hours are written so. */
const LEADING_ZERO = String.raw`^\s*0\d\d`
const NOT_NUMBERS = new Set(['boolean', 'binary', 'date', 'timestamp', 'timestamp_ntz'])
const SHOWN_CHARACTERS_MAX = 80
const DECLARED_STRINGS = /(?<=^|[<,:] ?)(?:string(?: collate \w+)?|(?:var)?char\(\d+\))(?=$|[,>])/g
/** The relative error allowed when casting a float to a decimal: a few ULPs. */
const TOLERANCES: Record<string, number> = { FLOAT: 2e-7, DOUBLE: 2e-15 }

/** @throws SQL_INVALID where no value could fit */
export function checkedCast(value: string, type: string, field: Field, options: CastOptions): string {
  const declared = field.metadata[DECLARED_TYPE]
  const strings = typeof declared === 'string' ? (declared.match(DECLARED_STRINGS) ?? []) : []
  return `(${castValue(withLists(value, type), { ...field, depth: 0, strings, ...options })})::${duckTypeOf(field.type)}`
}

/** SQL that fails the task. @param value Appears in the message before the reason. */
export function castFailure(name: string, type: DeltaType, value: string, reason: string): string {
  const head = literal(`column "${name}" is ${duckTypeOf(type)}, and the value `)
  return `error(${head} || left(${value}::VARCHAR, ${SHOWN_CHARACTERS_MAX}) || ${literal(` ${reason}`)})`
}

/** Returns `source.value` unchanged if no check or cast is needed. */
function castValue(given: Source, target: Target): string {
  const { name, type, nullable } = target
  const source = fromJson(given, type)
  const cast = typeof type === 'string' ? castScalar(source, target, type) : castNested(source, target, type)
  const result = type === 'string' ? withDeclaredLength(cast, target) : cast
  if (nullable) return result
  const failure = literal(`column "${name}" is NOT NULL, and a row has no value for it`)
  return `CASE WHEN ${source.value} IS NULL THEN error(${failure}) ELSE ${result} END`
}

/** As in Spark, excess trailing spaces are dropped, and `char(n)` is padded. */
function withDeclaredLength(text: string, { name, strings: [declared = ''] }: Target): string {
  const [, kind, length] = /^(\w+)\((\d+)\)$/.exec(declared) ?? []
  if (length === undefined) return text
  const failure = castFailure(name, 'string', `(${text})`, `is too long for its declared type ${declared}`)
  const fitted = kind === 'char' ? `rpad(${text}, ${length}, ' ')` : `left(${text}, ${length})`
  return `CASE WHEN length(rtrim(${text}, ' ')) > ${length} THEN ${failure} ELSE ${fitted} END`
}

/** JSON's null becomes NULL, and its scalars are read as text. */
function fromJson(source: Source, to: DeltaType): Source {
  const { value, type } = source
  if (type !== JSON_PART && (type.text !== 'JSON' || to === 'string')) return source
  return typeof to === 'string'
    ? { value: `json_extract_string(${value}, '$')`, type: TEXT }
    : { value: `(CASE WHEN json_type(${value}) <> 'NULL' THEN ${value} END)`, type: JSON_PART }
}

/** Checks values rather than types, because a NULL literal is described as INTEGER. */
function checked(
  { value }: Source,
  { name, type }: Target,
  fits: string,
  result: string,
  advice = '',
): string {
  const failure = castFailure(name, type, value, `does not fit it${advice}`)
  return `CASE WHEN ${value} IS NULL THEN NULL::${duckTypeOf(type)} WHEN ${fits} THEN ${result} ELSE ${failure} END`
}

function castScalar(source: Source, target: Target, type: string): string {
  const { value } = source
  const from = source.type.text
  const to = duckTypeOf(type)
  const isTime = /^(?:DATE|TIMESTAMP)/.test(to)
  if (from === to) return isTime ? checked(source, target, `isfinite(${value})`, value) : value
  if (to === 'VARCHAR' && source.type.kind !== 'scalar')
    return `${jsonValue(value, source.type, target.depth)}::VARCHAR`
  if (to === 'VARCHAR' && from === 'DOUBLE' && target.hasJsNumbers)
    return `regexp_replace(${value}::VARCHAR, '[.]0$', '')`
  if (to === 'VARCHAR') return `${value}::VARCHAR`
  if (source.type.kind !== 'scalar') return checked(source, target, 'false', 'NULL')
  if (from.startsWith('ENUM(')) return castScalar({ value: `${value}::VARCHAR`, type: TEXT }, target, type)
  const { cast, isExact } = from === 'VARCHAR' ? parsed(value, to) : converted(value, from, to)
  const fits = `${isTime ? `isfinite(${cast})` : `${cast} IS NOT NULL`} AND ${isExact}`
  const mayLoseZero = from === 'VARCHAR' && !NOT_NUMBERS.has(type)
  return checked(source, target, fits, mayLoseZero ? withZeroWarning(value, cast, target) : cast)
}

function withZeroWarning(text: string, number: string, { name, warnOfZero }: Target): string {
  if (warnOfZero === undefined) return number
  // The comparison rules out most values, for less than the pattern costs.
  const hasNoZero = `${text} >= '1' OR NOT regexp_matches(${text}, ${literal(LEADING_ZERO)})`
  return `CASE WHEN ${hasNoZero} THEN ${number} WHEN ${warnOfZero(name)} THEN ${number} END`
}

interface Conversion {
  /** NULL where it fails. */
  cast: string
  isExact: string
}

function converted(value: string, from: string, to: string): Conversion {
  if (from === TIMESTAMPTZ && to === 'DATE')
    return { cast: dayOf(value), isExact: `(${isUtcMidnight(value)} OR ${dayOf(value)} = ${value})` }
  const tolerance = TOLERANCES[from]
  if (tolerance !== undefined && to.startsWith('DECIMAL')) {
    // The shortest text of a float is the number that was meant: 19.99, not 19.98999977.
    const cast = `TRY_CAST(${value}::VARCHAR AS ${to})`
    return {
      cast,
      isExact: `abs(${cast}::DOUBLE - ${value}::DOUBLE) <= abs(${value}::DOUBLE) * ${tolerance}`,
    }
  }
  const cast = `TRY_CAST(${value} AS ${to})`
  if (to in TOLERANCES && (tolerance !== undefined || /^DECIMAL.*, ?[1-9]\d*\)$/.test(from)))
    return { cast, isExact: 'true' }
  // Sums of integers are stored as such decimals.
  if (to in TOLERANCES && from.startsWith('DECIMAL')) return parsed(`${value}::VARCHAR`, to)
  // Time zones convert as in any cast. Daylight saving transitions would break a round-trip check.
  if (from.startsWith('TIMESTAMP') && to.startsWith('TIMESTAMP')) {
    const plain = from.includes('ZONE') ? value : `TRY_CAST(${value} AS TIMESTAMP)`
    const isExact = from === 'TIMESTAMP_NS' ? `epoch_ns(${value}) % 1000 = 0` : 'true'
    return { cast: `TRY_CAST(${plain} AS ${to})`, isExact }
  }
  return { cast, isExact: `TRY_CAST(${cast} AS ${from}) = ${value}` }
}

function parsed(text: string, to: string): Conversion {
  const cast = `TRY_CAST(${text} AS ${to})`
  const lacks = (pattern: string): string => `NOT regexp_matches(${text}, ${literal(pattern)})`
  const exact = (isExact: string): Conversion => ({ cast, isExact })
  if (to in TOLERANCES) {
    // JSON spells a large double as its shortest digits, followed by zeros.
    const wholes = `TRY_CAST(${cast} AS HUGEINT), TRY_CAST(${cast}::VARCHAR AS DECIMAL(38,0))::HUGEINT`
    const keepsDigits = `${lacks(String.raw`^\s*[+-]?\d+\s*$`)} OR TRY_CAST(${text} AS HUGEINT) IN (${wholes})`
    return exact(`(NOT isinf(${cast}) OR contains(lower(${text}), 'inf')) AND (${keepsDigits})`)
  }
  const nanoseconds = String.raw`\.\d{6}\d*[1-9]`
  if (to === 'DATE') return exact(`${cast} = TRY_CAST(${text} AS TIMESTAMP) AND ${lacks(nanoseconds)}`)
  if (to === 'TIMESTAMP') return exact(lacks(String.raw`${nanoseconds}|:\d\d(\.\d*)?\s*[+-][0:]*[1-9]`))
  if (to.startsWith('TIMESTAMP')) return exact(lacks(nanoseconds))
  if (to === 'BOOLEAN' || to === 'BLOB') return exact('true')
  // Doubles compare numbers with exponents, and the pattern finds fractions that are too long for a double.
  const scale = /, ?(\d+)\)$/.exec(to)?.[1] ?? '0'
  const fraction = String.raw`\.\d{${scale}}\d*[1-9]\d*\s*$`
  return exact(`TRY_CAST(${text} AS DOUBLE) = ${cast}::VARCHAR::DOUBLE AND ${lacks(fraction)}`)
}

function castNested(source: Source, target: Target, to: Nested): string {
  const { value, type } = source
  if (type === JSON_PART) {
    const { fits, opened } = openedJson(value, to)
    const advice =
      to.type === 'struct' ? '; mergeSchema adds fields only from structs, as with nested: true' : ''
    return checked(source, target, fits, castNested(opened, target, to), advice)
  }
  if (type.text === 'VARCHAR') {
    const shape = duckTypeOf(withTextLeaves(to))
    const opened = { value: `TRY(${value}::${shape})`, type: parseSqlType(shape) }
    return checked(source, target, `${opened.value} IS NOT NULL`, castNested(opened, target, to))
  }
  const item = `__v${target.depth}`
  const depth = target.depth + 1
  // The parts are cast in the order of their types, and each takes its own strings.
  const remaining = [...target.strings]
  const inner = (part: Source, name: string, partType: DeltaType, nullable: boolean): string => {
    const strings = remaining.splice(0, typesIn(partType).filter(each => each === 'string').length)
    return castValue(part, { ...target, name: target.name + name, type: partType, nullable, depth, strings })
  }
  if (type.kind === 'list' && to.type === 'array') {
    const each = inner({ value: item, type: type.item }, '[]', to.elementType, to.containsNull)
    return each === item ? value : `list_transform(${value}, lambda ${item}: ${each})`
  }
  if (type.kind === 'map' && to.type === 'map') {
    const [key, entry] = [`${item}['key']`, `${item}['value']`]
    const newKey = inner({ value: key, type: type.key }, '.key', to.keyType, true)
    const newEntry = inner({ value: entry, type: type.value }, '.value', to.valueType, to.valueContainsNull)
    if (newKey === key && newEntry === entry) return value
    return `map_from_entries(list_transform(map_entries(${value}), lambda ${item}: {'key': ${newKey}, 'value': ${newEntry}}))`
  }
  if (type.kind !== 'struct' || to.type !== 'struct') return checked(source, target, 'false', 'NULL')
  const indexes = fieldIndexes(type.fields, to.fields, target)
  let isSame = true
  const members = to.fields.map((field, position) => {
    const at = indexes[position]!
    const part =
      at < 0
        ? { value: 'NULL::VARCHAR', type: TEXT }
        : { value: `struct_extract_at(${value}, ${at + 1})`, type: type.fields[at]!.type }
    const member = inner(part, `.${field.name}`, field.type, field.nullable)
    isSame &&= member === part.value && type.fields[position]?.name === field.name
    return `${identifier(field.name)} := ${member}`
  })
  return isSame ? value : `CASE WHEN ${value} IS NOT NULL THEN struct_pack(${members.join(', ')}) END`
}

/** The index of each wanted field among the given ones, or -1. Unnamed fields match by position. */
function fieldIndexes(
  given: readonly { name: string }[],
  wanted: readonly Field[],
  target: Target,
): number[] {
  const names = given.map(({ name }, at) => folded(name || (wanted[at]?.name ?? '')))
  const extra = given.findIndex((_, at) => !wanted.some(({ name }) => folded(name) === names[at]))
  if (extra < 0) return wanted.map(({ name }) => names.indexOf(folded(name)))
  const field = given[extra]!.name || String(extra + 1)
  throw sqlInvalid(
    `column "${target.name}" is ${duckTypeOf(target.type)}, which has no field "${field}"; mergeSchema adds fields`,
  )
}

/** The outermost level of JSON as a list, map or struct of its parts. */
function openedJson(value: string, to: Nested): { fits: string; opened: Source } {
  const text = ''
  if (to.type === 'array')
    return {
      fits: `json_type(${value}) = 'ARRAY'`,
      opened: { value: `json_extract(${value}, '$[*]')`, type: { text, kind: 'list', item: JSON_PART } },
    }
  const isObject = `json_type(${value}) = 'OBJECT'`
  if (to.type === 'map')
    return {
      fits: isObject,
      opened: {
        value: `${value}::MAP(VARCHAR, JSON)`,
        type: { text, kind: 'map', key: TEXT, value: JSON_PART },
      },
    }
  const names = to.fields.map(({ name }) => name)
  const members = names.map(name => {
    const pointer = `/${name.replaceAll('~', '~0').replaceAll('/', '~1')}`
    return `${identifier(name)} := json_extract(${value}, ${literal(pointer)})`
  })
  return {
    fits: `${isObject} AND list_has_all(${literalList(names)}, json_keys(${value}))`,
    opened: {
      value: `struct_pack(${members.join(', ')})`,
      type: { text, kind: 'struct', fields: names.map(name => ({ name, type: JSON_PART })) },
    },
  }
}

function withTextLeaves(type: DeltaType): DeltaType {
  if (typeof type === 'string') return 'string'
  if (type.type === 'array') return { ...type, elementType: withTextLeaves(type.elementType) }
  if (type.type === 'map')
    return { ...type, keyType: withTextLeaves(type.keyType), valueType: withTextLeaves(type.valueType) }
  return { ...type, fields: type.fields.map(field => ({ ...field, type: withTextLeaves(field.type) })) }
}
