import {
  DECIMAL_DIGITS_MAX,
  FLOAT,
  isDateOrTimestamp,
  isInstant,
  isJsNumber,
  isScalar,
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
import { conversionOf, type Conversion } from '../../conversions/conversion.ts'
import {
  unmarkedScalar,
  unmarkedText,
  withLongNumbersMarked,
  withNumbersMarked,
} from '../../conversions/json-numbers.ts'
import { LOSSES, lossesOf, type Way } from '../../conversions/losses.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded, identifier, literal, literalList } from '../../duckdb/sql-text.ts'
import { withLists } from '../../duckdb/sql-types.ts'
import { instantText } from '../../duckdb/values/value-text.ts'
import { jsonText } from '../../duckdb/values/json-value.ts'
import { dataTypeOf, duckTypeOf, holdsText, scalarOf, type DeltaType, type Field } from '../log/schema.ts'
import { DECLARED_TYPE, typesIn } from './table-schema.ts'
import type { NewType, TypePath } from './type-paths.ts'
import { widerTypes } from './wider-types.ts'

/**
 * Schema enforcement: SQL that casts values to a table's column types, and fails with the column's name if a value would
 * suffer one of the `LOSSES` that a write or an ALTER refuses.
 */

/** An expression, and its type. */
interface Source {
  value: string
  type: DataType
  /** The fields of a JSON object that stands for a struct. Building that struct would repeat all fields for each one. */
  fields?: readonly string[]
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
  /** Its value comes from JSON whose numbers are marked. */
  isMarked?: true
}

export interface CastOptions {
  /** For values that a table holds already. Even rounding to a float fails. */
  isExact?: boolean
  /** Returns the end of the message for a scalar that does not fit. @param roomy A type that holds it. */
  advise?: ((path: TypePath, roomy: DeltaType) => string) | undefined
  /** The same, for one that would fit a wider type. */
  adviseWider?: ((wider: NewType) => string) | undefined
}

type Nested = Exclude<DeltaType, string>

/** A part of a JSON value. Unlike a JSON column, its strings lose their quotes when they become text. */
const JSON_PART: DataType = { kind: 'opaque', name: 'a part of JSON' }
const SHOWN_CHARACTERS_MAX = 80
const AS_LIST =
  ', because it is not JSON: to split it at its commas, cast it, or declare the type in its reader'
const NANOSECONDS =
  `has nanoseconds. To accept their loss, declare the column's type in the reader, or cast the value to TIMESTAMP, ` +
  `or with a zone to TIMESTAMPTZ. To keep them, cast it to VARCHAR for a column of that type`
const WITH_USING = ': give the new values with USING'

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
  const source = fromJson(given, target)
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
function fromJson(source: Source, { type: to, isMarked }: Target): Source {
  const { value, type } = source
  if (type !== JSON_PART && (type.kind !== 'json' || holdsText(to))) return source
  if (typeof to !== 'string')
    return { value: `(CASE WHEN json_type(${value}) <> 'NULL' THEN ${value} END)`, type: JSON_PART }
  if (!isMarked) return { value: `json_extract_string(${value}, '$')`, type: VARCHAR }
  return { value: holdsText(to) ? unmarkedText(value) : unmarkedScalar(value), type: VARCHAR }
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
  if (from.kind === 'text' && from.ambiguous !== undefined) throw sqlInvalid(from.ambiguous)
  if (isContainer(from)) return checked(source, target, 'false', 'NULL')
  if (from.kind === 'enum') return castScalar({ value: `${value}::VARCHAR`, type: VARCHAR }, target, to)
  const conversion = conversionOf(value, from, to)
  const { result } = conversion
  const fits = isStorable(conversion, wayOf(target))
  const advice = adviceFor(conversion, target, to)
  if (target.isExact || from.kind !== 'float' || from.bits === 32 || to.kind !== 'decimal')
    return checked(source, target, fits, result, advice)
  const ofFloat = conversionOf(`TRY_CAST(${value} AS FLOAT)`, FLOAT, to)
  const otherwise = checked(source, target, fitsAsFloat(value, ofFloat), ofFloat.result, advice)
  return `CASE WHEN ${fits} THEN ${result} ELSE ${otherwise} END`
}

/**
 * A union or `coalesce` with decimals turns the FLOAT 0.1 into the DOUBLE 0.10000000149011612, which still means 0.1.
 * The many extra digits tell it from a DOUBLE such as 262144.125, which a FLOAT holds by chance.
 */
function fitsAsFloat(double: string, { value, result }: Conversion): string {
  const isLonger = `length(${double}::VARCHAR) > length(${value}::VARCHAR) + 3`
  return `${value} = ${double} AND ${isLonger} AND ${result}::VARCHAR::DOUBLE = ${value}::VARCHAR::DOUBLE`
}

function wayOf({ isExact }: CastOptions): Way {
  return isExact ? 'alter' : 'write'
}

function isStorable(conversion: Conversion, way: Way): string {
  const { result, to } = conversion
  const isValid = isDateOrTimestamp(to) ? `isfinite(${result})` : `${result} IS NOT NULL`
  const checks = lossesOf(conversion, way, 'refuse').map(loss => `NOT (${loss.occurs(conversion)})`)
  return [isValid, ...checks].join(' AND ')
}

/** SQL for the remedy that suits a value which does not fit. */
function adviceFor(conversion: Conversion, target: Target, to: DeltaScalar): string {
  const { value, from } = conversion
  const { path, advise, adviseWider } = target
  const way = wayOf(target)
  const cases = lossesOf(conversion, way, 'refuse').flatMap(loss => {
    const isNanoseconds = loss === LOSSES.nanoseconds || loss === LOSSES.nanosecondsOfText
    const reason = isNanoseconds && way === 'write' ? NANOSECONDS : loss.reasons?.[way]
    if (reason === undefined) return []
    const because = `, because it ${reason}`
    if (loss !== LOSSES.code) return `WHEN ${loss.occurs(conversion)} THEN ${literal(because)}`
    const advice = literal(because + (adviseWider?.({ path, type: 'string' }) ?? ''))
    return `WHEN ${loss.occurs(conversion)} AND TRY_CAST(${value} AS DOUBLE) IS NOT NULL THEN ${advice}`
  })
  if (adviseWider !== undefined)
    for (const wider of widerTypes(to, from)) {
      const advice = adviseWider({ path, type: deltaName(wider)! })
      cases.push(`WHEN ${isStorable(conversionOf(value, from, wider), 'write')} THEN ${literal(advice)}`)
    }
  const lacksPlaces = from.kind === 'decimal' && LOSSES.places.applies(from, to)
  const roomy = deltaName(lacksPlaces ? { ...from, precision: DECIMAL_DIGITS_MAX } : VARCHAR)!
  const otherwise = literal(advise?.(path, roomy) ?? '')
  return cases.length === 0 ? otherwise : `CASE ${cases.join(' ')} ELSE ${otherwise} END`
}

function asText({ value, type }: Source, depth: number): string {
  if (isContainer(type)) return jsonText(value, type, depth)
  if (isInstant(type)) return instantText(value)
  return isJsNumber(type) ? `regexp_replace(${value}::VARCHAR, '[.]0$', '')` : `${value}::VARCHAR`
}

/** A UNION is cast as its present member is. */
function isContainer(type: DataType): boolean {
  return !isScalar(type) && type.kind !== 'union'
}

/**
 * ALTER takes only JSON. A write also takes DuckDB's own syntax, and keeps the spelling of numbers in both. But in that
 * syntax, any remark in brackets would be a list of texts.
 */
function parseNested(source: Source, target: Target, to: Nested): string {
  const { value } = source
  const json = `__v${target.depth}`
  const marked = target.isExact ? withLongNumbersMarked(value, dataTypeOf(to)) : withNumbersMarked(value)
  const parts = castValue(
    { value: json, type: JSON_PART },
    { ...target, depth: target.depth + 1, isMarked: true },
  )
  const asJson = `list_transform([${marked}], lambda ${json}: ${parts})[1]`
  if (target.isExact) return checked(source, target, `json_valid(${value})`, asJson, literal(WITH_USING))
  const shape = transformType(dataTypeOf(to), part => (isScalar(part) ? VARCHAR : part))
  const opened = { value: `TRY(${value}::${sqlName(shape)})`, type: shape }
  const cast = checked(source, target, `${opened.value} IS NOT NULL`, castNested(opened, target, to))
  const parsed = `CASE WHEN ${LOSSES.jsonSyntax.occurs(conversionOf(value, VARCHAR, shape))} THEN ${asJson} ELSE ${cast} END`
  if (to.type !== 'array' || !holdsText(to.elementType)) return parsed
  return checked(source, target, `json_valid(${value})`, parsed, literal(AS_LIST))
}

function castNested(source: Source, target: Target, to: Nested): string {
  const { value, type } = source
  if (type === JSON_PART) {
    const { fits, opened } = openedJson(value, to)
    const advice = to.type === 'struct' ? '; mergeSchema adds fields only from structs, not from JSON' : ''
    return checked(
      source,
      target,
      fits,
      castNested(opened, target, to),
      literal(target.isExact ? WITH_USING : advice),
    )
  }
  if (type.kind === 'text') return parseNested(source, target, to)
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
        ? { value: `NULL::${duckTypeOf(field.type)}`, type: dataTypeOf(field.type) }
        : {
            value: source.fields?.[at] ?? `struct_extract_at(${value}, ${at + 1})`,
            type: type.fields[at]!.type,
          }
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
    return `json_extract(${value}, ${literal(pointer)})`
  })
  return {
    fits: `${isObject} AND list_has_all(${literalList(names)}, json_keys(${value}))`,
    opened: {
      value,
      fields: members,
      type: { kind: 'struct', fields: names.map(name => ({ name, type: JSON_PART })) },
    },
  }
}
