import { inspect } from 'node:util'
import {
  isInstant,
  isScalar,
  type DataType,
  type ScalarType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { atUtc } from '../duckdb/values/instants.ts'
import { jsonText } from '../duckdb/values/json-value.ts'
import { FAILURE_MARK } from '../duckdb/sql-errors.ts'
import { identifier, literal } from '../duckdb/sql-text.ts'
import { instantText, numberText, withoutPointZero } from '../duckdb/values/value-text.ts'
import type { PostgresType } from './postgres-types.ts'

/** Converts the values of a save to PostgreSQL. DuckDB prints each one, and PostgreSQL parses that text into a temporary table. */

const FIXED_POINT = ['int2', 'int4', 'int8', 'money']
/** The types whose modifier makes PostgreSQL round. */
const WITH_PRECISION = ['numeric', 'timestamp', 'timestamptz', 'time', 'timetz', 'interval']
const TIMES = ['date', 'timestamp', 'timestamptz']
/** PostgreSQL cuts a longer text without an error. */
const SHORT_TEXTS = ['name', 'char']
export const SHOWN_CHARS_MAX = 60

const HAS_NUL = 'has the character NUL, which PostgreSQL refuses. Remove it before the save'
const CLOCK = String.raw`\d\d?:\d\d(:\d\d([.]\d{1,6}0*)?)?`
const isoTime = (zone: string): string =>
  String.raw`\s*(-?infinity|\d{4,7}-\d\d?-\d\d?([T ]${CLOCK}\s*(${zone})?)?( BC)?)\s*`
const WALL_CLOCK = {
  pattern: isoTime('Z|UTC|[+-]00(:?00)?'),
  refusal: 'takes ISO 8601 without an offset, and would round nanoseconds. Parse or cast this value first',
}
/** The texts that these types take whole. In others, PostgreSQL would guess a year, drop an offset or round. */
const TEXT_FORMS = new Map(
  Object.entries({
    date: WALL_CLOCK,
    timestamp: WALL_CLOCK,
    timestamptz: {
      pattern: isoTime('[-+A-Za-z].*'),
      refusal: 'takes ISO 8601, and would round nanoseconds. Parse or cast this value first',
    },
    time: {
      pattern: String.raw`\s*${CLOCK}\s*`,
      refusal: 'takes a time of day without an offset, and would round nanoseconds. Cast this value first',
    },
    money: {
      pattern: String.raw`[^.]*([.]\d{0,2}0*\D*)?`,
      refusal: 'would round this text. Cast it to a DECIMAL first',
    },
  }),
)

/** DuckDB's SQL for the text of a column. */
export function printedValue({ name, type }: TypedColumn, target: PostgresType): string {
  const column = identifier(name)
  return target.isArray && type.kind === 'list'
    ? printedList(column, type.item, target.base, name, 0)
    : printedItem(column, type, target.isArray ? '' : target.base, name)
}

/** The type in which a column is staged if its target's type could round it. The values are compared before the insert. */
export function unroundedType(given: DataType, target: PostgresType): string | undefined {
  let item = given
  while (item.kind === 'list') item = item.item
  const { base, modifier, isArray } = target
  let type: string | undefined
  if (FIXED_POINT.includes(base) && (item.kind === 'float' || item.kind === 'decimal')) type = 'numeric'
  else if (base.startsWith('float') && item.kind === 'integer') type = 'int8'
  else if (SHORT_TEXTS.includes(base)) type = 'text'
  else if (base === 'date' && item.kind !== 'date') type = 'timestamp'
  else if (modifier !== -1 && WITH_PRECISION.includes(base)) type = `pg_catalog.${identifier(base)}`
  return type && (isArray ? `${type}[]` : type)
}

/** An array's literal. Lists of lists become further dimensions, except in an array of JSON. */
function printedList(list: string, type: DataType, base: string, name: string, depth: number): string {
  const item = `__item${depth}`
  const text =
    type.kind === 'list' && !base.startsWith('json')
      ? printedList(item, type.item, base, name, depth + 1)
      : String.raw`'"' || replace(replace(${printedItem(item, type, base, name)}, '\', '\\'), '"', '\"') || '"'`
  const items = `list_transform(${list}, lambda ${item}: coalesce(${text}, 'NULL'))`
  return `CASE WHEN ${list} IS NOT NULL THEN '{' || coalesce(array_to_string(${items}, ','), '') || '}' END`
}

function printedItem(value: string, type: DataType, base: string, name: string): string {
  const text = itemText(value, type, base)
  const form = TEXT_FORMS.get(base)
  if (form !== undefined && !fitsAlways(type, base))
    return unless(`NOT regexp_full_match(${text}, ${literal(form.pattern)})`, text, name, form.refusal)
  return type.kind === 'text' ? unless(`contains(${text}, chr(0))`, text, name, HAS_NUL) : text
}

function fitsAlways(type: DataType, base: string): boolean {
  if ('unit' in type && type.unit === 'ns') return false
  if (base === 'money') return type.kind !== 'text'
  return base === 'time' ? type.kind === 'time' : TIMES.includes(type.kind)
}

/** SQL for a text, which fails with it if a condition holds. As in `failingCondition`, a cast raises the error. */
function unless(condition: string, text: string, name: string, refusal: string): string {
  const message = literal(`${FAILURE_MARK}column ${inspect(name)} ${refusal}: `)
  const shown = `left(replace(${text}, chr(0), ''), ${SHOWN_CHARS_MAX})`
  return `CASE WHEN ${condition} THEN CAST(${message} || ${shown} AS BOOLEAN)::VARCHAR ELSE ${text} END`
}

function itemText(value: string, type: DataType, base: string): string {
  const text = `${value}::VARCHAR`
  if (type.kind === 'text' || type.kind === 'json') return text
  if (base.startsWith('json') || !isScalar(type))
    return `CASE WHEN ${value} IS NOT NULL THEN (${jsonText(value, type, 0, localJson)})::VARCHAR END`
  if (type.kind === 'blob') return String.raw`'\x' || lower(hex(${value}))`
  if (type.kind === 'float') return floatText(value, type.bits, base)
  if (type.kind !== 'timestamptz' && !isInstant(type)) return text
  const utc = type.kind === 'timestamptz' ? atUtc(value) : value
  // A column without a zone ignores the offset, and so gets the time in UTC.
  const finite = TIMES.includes(base) ? `${utc}::VARCHAR || '+00'` : instantText(utc)
  return `CASE WHEN isfinite(${value}) THEN ${finite} ELSE ${text} END`
}

/** The shortest text of a float means that number only in its own type: 2^60 is printed with other last digits. */
function floatText(value: string, bits: number, base: string): string {
  if (base === 'float4' || base === 'float8') return `${value}::DOUBLE::VARCHAR`
  const shortest = bits === 64 ? numberText(value) : withoutPointZero(value)
  if (base !== 'numeric' && !FIXED_POINT.includes(base)) return shortest
  const isWhole = `${value} = trunc(${value}) AND abs(${value}) < 1e38`
  return `CASE WHEN ${isWhole} THEN ${value}::DOUBLE::HUGEINT::VARCHAR ELSE ${shortest} END`
}

/** In JSON, a date and a wall-clock time have no `Z`, which would make them instants. */
function localJson(value: string, type: ScalarType): string | undefined {
  const isLocal = type.kind === 'date' || (type.kind === 'timestamp' && !isInstant(type))
  return isLocal ? String.raw`to_json(regexp_replace(${value}::VARCHAR, ' (\d)', 'T\1'))` : undefined
}
