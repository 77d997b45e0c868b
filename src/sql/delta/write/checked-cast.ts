import {
  isAnyTimestamp,
  isDateOrTimestamp,
  isJsNumber,
  isNumeric,
  isScalar,
  scaleOf,
  transformType,
  VARCHAR,
  type DataType,
} from '../../../rows/types/data-type.ts'
import {
  deltaName,
  lengthLimitsIn,
  type DeltaScalar,
  type LengthLimit,
} from '../../../rows/types/delta-types.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { dayOf, isUtcMidnight } from '../../duckdb/instants.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded, identifier, literal, literalList } from '../../duckdb/sql-text.ts'
import { withLists } from '../../duckdb/sql-types.ts'
import { jsonText } from '../../duckdb/json-value.ts'
import { dataTypeOf, duckTypeOf, holdsText, scalarOf, type DeltaType, type Field } from '../log/schema.ts'
import { DECLARED_TYPE, typesIn } from './table-schema.ts'
import { LEADING_ZERO } from './text-warnings.ts'
import type { NewType, TypePath } from './type-paths.ts'
import { widerTypes } from './wider-types.ts'

/**
 * Schema enforcement: SQL that casts values to a table's column types, and fails with the column's name if the cast is
 * lossy. DuckDB's own casts silently round 1.5 to 2 and drop the time of day.
 */

/** An expression, and its type. */
interface Source {
  value: string
  type: DataType
}

/** The destination column or nested field. */
interface Target extends CastOptions {
  /** `address.zip`, for messages. */
  name: string
  path: TypePath
  type: DeltaType
  nullable: boolean
  /** The number of enclosing lambdas, used to make parameter names unique. */
  depth: number
  /** The declared length of each string in `type`, in the order of `typesIn`. */
  strings: readonly (LengthLimit | undefined)[]
}

export interface CastOptions {
  /** Returns SQL that warns of a lost leading zero in this column or field, and is true. */
  warnOfZero?: ((name: string, path: TypePath) => string) | undefined
  /** For values that a table holds already. Even rounding to a float and losing a leading zero fail. */
  isExact?: boolean
  /** Returns the end of the message for a scalar that does not fit. */
  advise?: ((path: TypePath) => string) | undefined
  /** The same, for one that would fit a wider type. */
  adviseWider?: ((wider: NewType) => string) | undefined
}

type Nested = Exclude<DeltaType, string>

/** A part of a JSON value. Unlike a JSON column, its strings lose their quotes when they become text. */
const JSON_PART: DataType = { kind: 'opaque', name: 'a part of JSON' }
const SHOWN_CHARACTERS_MAX = 80
const WITH_USING = ': give the new values with USING'
/** The relative error allowed when casting a float to a decimal: a few ULPs. By bits. */
const TOLERANCES = { 32: 2e-7, 64: 2e-15 } as const

/** @throws SQL_INVALID where no value could fit */
export function checkedCast(value: string, type: DataType, field: Field, options: CastOptions): string {
  const declared = field.metadata[DECLARED_TYPE]
  const strings = typeof declared === 'string' ? lengthLimitsIn(declared) : []
  const target = { ...field, path: [field.name], depth: 0, strings, ...options }
  return `(${castValue(withLists(value, type), target)})::${duckTypeOf(field.type)}`
}

/** SQL that fails the task. @param value Appears in the message before the reason. */
export function castFailure(name: string, type: DeltaType, value: string, reason: string): string {
  return valueError(`column "${name}" is ${duckTypeOf(type)}, and the value `, value, literal(` ${reason}`))
}

/** @param tail SQL. */
function valueError(head: string, value: string, tail: string): string {
  return `error(${literal(head)} || left(${value}::VARCHAR, ${SHOWN_CHARACTERS_MAX}) || ${tail})`
}

/** Returns `source.value` unchanged if no check or cast is needed. */
function castValue(given: Source, target: Target): string {
  const { name, type, nullable } = target
  const source = fromJson(given, type)
  const cast =
    typeof type === 'string' ? castScalar(source, target, scalarOf(type)!) : castNested(source, target, type)
  const result = holdsText(type) ? withDeclaredLength(cast, target) : cast
  if (nullable) return result
  const failure = literal(`column "${name}" is NOT NULL, and a row has no value for it`)
  return `CASE WHEN ${source.value} IS NULL THEN error(${failure}) ELSE ${result} END`
}

/** As in Spark, excess trailing spaces are dropped, and `char(n)` is padded. */
function withDeclaredLength(text: string, { name, type, strings: [limit] }: Target): string {
  if (limit === undefined) return text
  const { length, isPadded } = limit
  const failure = castFailure(name, type, `(${text})`, `is too long for its declared type ${limit.name}`)
  const fitted = isPadded ? `rpad(${text}, ${length}, ' ')` : `left(${text}, ${length})`
  return `CASE WHEN length(rtrim(${text}, ' ')) > ${length} THEN ${failure} ELSE ${fitted} END`
}

/** JSON's null becomes NULL, and its scalars are read as text. */
function fromJson(source: Source, to: DeltaType): Source {
  const { value, type } = source
  if (type !== JSON_PART && (type.kind !== 'json' || holdsText(to))) return source
  return typeof to === 'string'
    ? { value: `json_extract_string(${value}, '$')`, type: VARCHAR }
    : { value: `(CASE WHEN json_type(${value}) <> 'NULL' THEN ${value} END)`, type: JSON_PART }
}

/** Checks values rather than types, because a NULL literal is described as INTEGER. @param advice SQL. */
function checked(
  { value }: Source,
  { name, type, isExact }: Target,
  fits: string,
  result: string,
  advice = `''`,
): string {
  const failure = isExact
    ? valueError(
        `column "${name}" has the value `,
        value,
        `${literal(`, which would change as ${duckTypeOf(type)}`)} || ${advice}`,
      )
    : valueError(
        `column "${name}" is ${duckTypeOf(type)}, and the value `,
        value,
        `' does not fit it' || ${advice}`,
      )
  return `CASE WHEN ${value} IS NULL THEN NULL::${duckTypeOf(type)} WHEN ${fits} THEN ${result} ELSE ${failure} END`
}

function castScalar(source: Source, target: Target, to: DeltaScalar): string {
  const { value, type: from } = source
  const isTime = isDateOrTimestamp(to)
  if (isSameType(from, to)) return isTime ? checked(source, target, `isfinite(${value})`, value) : value
  if (to.kind === 'text') return asText(source, target.depth)
  if (isContainer(from)) return checked(source, target, 'false', 'NULL')
  if (from.kind === 'enum') return castScalar({ value: `${value}::VARCHAR`, type: VARCHAR }, target, to)
  const { cast, fits } = conversion(source, to, target)
  const mayLoseZero = from.kind === 'text' && isNumeric(to)
  const result = mayLoseZero ? withZeroWarning(value, cast, target) : cast
  return checked(source, target, fits, result, adviceFor(source, target, to))
}

function conversion(source: Source, to: DeltaScalar, options: CastOptions): { cast: string; fits: string } {
  const { value, type: from } = source
  const { cast, isExact } = from.kind === 'text' ? parsed(value, to) : converted(value, from, to)
  const fits = `${isDateOrTimestamp(to) ? `isfinite(${cast})` : `${cast} IS NOT NULL`} AND ${isExact}`
  return { cast, fits: options.isExact ? `${fits} AND ${isUnchanged(source, cast, to)}` : fits }
}

/** Rules out the small changes that a write accepts. A float stands for its shortest digits. */
function isUnchanged({ value, type: from }: Source, cast: string, to: DeltaScalar): string {
  if (from.kind !== 'text') {
    const kinds = [from.kind, to.kind]
    const result = kinds.includes('float') && kinds.includes('decimal') ? `${cast}::VARCHAR` : cast
    return to.kind === 'date' ? 'true' : `TRY_CAST(${result} AS ${sqlName(from)}) = ${value}`
  }
  // DuckDB reads 25/03/24 as a day of the year 25.
  if (isDateOrTimestamp(to)) return String.raw`regexp_matches(${value}, '^\s*\d{4}')`
  if (!isNumeric(to)) return 'true'
  const digitsOf = (text: string): string => `trim(regexp_replace(${text}, '[eE].*|[^0-9]', '', 'g'), '0')`
  return `NOT regexp_matches(${value}, ${literal(LEADING_ZERO)}) AND ${digitsOf(value)} = ${digitsOf(`${cast}::VARCHAR`)}`
}

/** SQL for the remedy that suits a value which does not fit. */
function adviceFor(source: Source, { path, advise, adviseWider }: Target, to: DeltaScalar): string {
  const otherwise = literal(advise?.(path) ?? '')
  if (adviseWider === undefined) return otherwise
  const cases = widerTypes(to, source.type).map(
    wider =>
      `WHEN ${conversion(source, wider, {}).fits} THEN ${literal(adviseWider({ path, type: deltaName(wider)! }))}`,
  )
  return cases.length === 0 ? otherwise : `CASE ${cases.join(' ')} ELSE ${otherwise} END`
}

function asText({ value, type }: Source, depth: number): string {
  if (isContainer(type)) return jsonText(value, type, depth)
  return isJsNumber(type) ? `regexp_replace(${value}::VARCHAR, '[.]0$', '')` : `${value}::VARCHAR`
}

/** A UNION is cast as its present member is. */
function isContainer(type: DataType): boolean {
  return !isScalar(type) && type.kind !== 'union'
}

function withZeroWarning(text: string, number: string, { name, path, warnOfZero }: Target): string {
  if (warnOfZero === undefined) return number
  // The comparison rules out most values, for less than the pattern costs.
  const hasNoZero = `${text} >= '1' OR NOT regexp_matches(${text}, ${literal(LEADING_ZERO)})`
  return `CASE WHEN ${hasNoZero} THEN ${number} WHEN ${warnOfZero(name, path)} THEN ${number} END`
}

interface Conversion {
  /** NULL where it fails. */
  cast: string
  isExact: string
}

function converted(value: string, from: DataType, to: DeltaScalar): Conversion {
  if (from.kind === 'timestamptz' && to.kind === 'date')
    return { cast: dayOf(value), isExact: `(${isUtcMidnight(value)} OR ${dayOf(value)} = ${value})` }
  if (from.kind === 'float' && to.kind === 'decimal') {
    const tolerance = TOLERANCES[from.bits]
    // The shortest text of a float is the number that was meant: 19.99, not 19.98999977.
    const cast = `TRY_CAST(${value}::VARCHAR AS ${sqlName(to)})`
    return {
      cast,
      isExact: `abs(${cast}::DOUBLE - ${value}::DOUBLE) <= abs(${value}::DOUBLE) * ${tolerance}`,
    }
  }
  const cast = `TRY_CAST(${value} AS ${sqlName(to)})`
  if (to.kind === 'float' && (from.kind === 'float' || scaleOf(from) > 0)) return { cast, isExact: 'true' }
  // Sums of integers are stored as such decimals.
  if (to.kind === 'float' && from.kind === 'decimal') return parsed(`${value}::VARCHAR`, to)
  // Time zones convert as in any cast. Daylight saving transitions would break a round-trip check.
  if (isAnyTimestamp(from) && isAnyTimestamp(to)) {
    const plain = from.kind === 'timestamptz' ? value : `TRY_CAST(${value} AS TIMESTAMP)`
    const isExact = from.kind === 'timestamp' && from.unit === 'ns' ? `epoch_ns(${value}) % 1000 = 0` : 'true'
    return { cast: `TRY_CAST(${plain} AS ${sqlName(to)})`, isExact }
  }
  return { cast, isExact: `TRY_CAST(${cast} AS ${sqlName(from)}) = ${value}` }
}

function parsed(text: string, to: DeltaScalar): Conversion {
  const cast = `TRY_CAST(${text} AS ${sqlName(to)})`
  return { cast, isExact: isParsedExactly(text, cast, to) }
}

/** The condition that `cast` has lost nothing of `text`. */
function isParsedExactly(text: string, cast: string, to: DeltaScalar): string {
  const lacks = (pattern: string): string => `NOT regexp_matches(${text}, ${literal(pattern)})`
  const nanoseconds = String.raw`\.\d{6}\d*[1-9]`
  switch (to.kind) {
    case 'float': {
      // JSON spells a large double as its shortest digits, followed by zeros.
      const wholes = `TRY_CAST(${cast} AS HUGEINT), TRY_CAST(${cast}::VARCHAR AS DECIMAL(38,0))::HUGEINT`
      const keepsDigits = `${lacks(String.raw`^\s*[+-]?\d+\s*$`)} OR TRY_CAST(${text} AS HUGEINT) IN (${wholes})`
      return `(NOT isinf(${cast}) OR contains(lower(${text}), 'inf')) AND (${keepsDigits})`
    }
    case 'integer':
    case 'decimal': {
      // Doubles compare numbers with exponents, and the pattern finds fractions that are too long for a double.
      const fraction = String.raw`\.\d{${scaleOf(to)}}\d*[1-9]\d*\s*$`
      return `TRY_CAST(${text} AS DOUBLE) = ${cast}::VARCHAR::DOUBLE AND ${lacks(fraction)}`
    }
    case 'date':
      return `${cast} = TRY_CAST(${text} AS TIMESTAMP) AND ${lacks(nanoseconds)}`
    case 'timestamp':
      return lacks(String.raw`${nanoseconds}|:\d\d(\.\d*)?\s*[+-][0:]*[1-9]`)
    case 'timestamptz':
      return lacks(nanoseconds)
    case 'boolean':
    case 'blob':
    case 'text':
    case 'json':
      return 'true'
  }
}

function castNested(source: Source, target: Target, to: Nested): string {
  const { value, type } = source
  if (type === JSON_PART) {
    const { fits, opened } = openedJson(value, to)
    const advice =
      to.type === 'struct' ? '; mergeSchema adds fields only from structs, as with nested: true' : ''
    return checked(
      source,
      target,
      fits,
      castNested(opened, target, to),
      literal(target.isExact ? WITH_USING : advice),
    )
  }
  // DuckDB's cast of text would drop the backslashes of JSON's escapes.
  if (type.kind === 'text' && target.isExact) {
    const result = castValue({ value: `${value}::JSON`, type: JSON_PART }, target)
    return checked(source, target, `json_valid(${value})`, result, literal(WITH_USING))
  }
  if (type.kind === 'text') {
    const shape = transformType(dataTypeOf(to), part => (isScalar(part) ? VARCHAR : part))
    const opened = { value: `TRY(${value}::${sqlName(shape)})`, type: shape }
    return checked(source, target, `${opened.value} IS NOT NULL`, castNested(opened, target, to))
  }
  const item = `__v${target.depth}`
  const depth = target.depth + 1
  // The parts are cast in the order of their types, and each takes its own strings.
  const remaining = [...target.strings]
  const inner = (part: Source, step: string, partType: DeltaType, nullable: boolean): string => {
    const strings = remaining.splice(0, typesIn(partType).filter(holdsText).length)
    const name = to.type === 'array' ? `${target.name}[]` : `${target.name}.${step}`
    const path = [...target.path, step]
    return castValue(part, { ...target, name, path, type: partType, nullable, depth, strings })
  }
  if (type.kind === 'list' && to.type === 'array') {
    const each = inner({ value: item, type: type.item }, 'element', to.elementType, to.containsNull)
    return each === item ? value : `list_transform(${value}, lambda ${item}: ${each})`
  }
  if (type.kind === 'map' && to.type === 'map') {
    const key = `${item}['key']`
    const entry = `${item}['value']`
    const newKey = inner({ value: key, type: type.key }, 'key', to.keyType, true)
    const newEntry = inner({ value: entry, type: type.value }, 'value', to.valueType, to.valueContainsNull)
    if (newKey === key && newEntry === entry) return value
    return `map_from_entries(list_transform(map_entries(${value}), lambda ${item}: {'key': ${newKey}, 'value': ${newEntry}}))`
  }
  // JSON objects are inferred as a map if all of them are empty, and otherwise as a struct.
  if (type.kind === 'map' && to.type === 'struct') {
    const empty = castNested({ value, type: { kind: 'struct', fields: [] } }, target, to)
    return checked(source, target, `cardinality(${value}) = 0`, empty)
  }
  if (type.kind === 'struct' && to.type === 'map' && !target.isExact) {
    const change = `ALTER COLUMN ${target.path.map(identifier).join('.')} TYPE ${sqlName(type)}`
    const advice = `: convert the value to a MAP or, if the column has only empty objects so far, run ALTER TABLE with ${change}`
    return checked(source, target, 'false', 'NULL', literal(advice))
  }
  if (type.kind !== 'struct' || to.type !== 'struct') return checked(source, target, 'false', 'NULL')
  const indexes = fieldIndexes(type.fields, to.fields, target)
  let isSame = true
  const members = to.fields.map((field, position) => {
    const at = indexes[position]!
    const part =
      at < 0
        ? { value: 'NULL::VARCHAR', type: VARCHAR }
        : { value: `struct_extract_at(${value}, ${at + 1})`, type: type.fields[at]!.type }
    const member = inner(part, field.name, field.type, field.nullable)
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
  if (target.isExact) throw sqlInvalid(`column "${target.name}" would lose its field "${field}"${WITH_USING}`)
  throw sqlInvalid(
    `column "${target.name}" is ${duckTypeOf(target.type)}, which has no field "${field}"; mergeSchema adds fields`,
  )
}

/** The outermost level of JSON as a list, map or struct of its parts. */
function openedJson(value: string, to: Nested): { fits: string; opened: Source } {
  if (to.type === 'array')
    return {
      fits: `json_type(${value}) = 'ARRAY'`,
      opened: { value: `json_extract(${value}, '$[*]')`, type: { kind: 'list', item: JSON_PART } },
    }
  const isObject = `json_type(${value}) = 'OBJECT'`
  if (to.type === 'map')
    return {
      fits: isObject,
      opened: {
        value: `${value}::MAP(VARCHAR, JSON)`,
        type: { kind: 'map', key: VARCHAR, value: JSON_PART },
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
      type: { kind: 'struct', fields: names.map(name => ({ name, type: JSON_PART })) },
    },
  }
}
