import { types } from 'node:util'
import type { DuckDBType, DuckDBValue } from '@duckdb/node-api'
import { remainderOf } from '../../base/values/date-remainder.ts'
import {
  isTemporal,
  microsecondsOf,
  temporalType,
  type TemporalType,
  type TemporalValue,
} from '../../base/values/temporal.ts'
import type { Library } from './library.ts'
import { literal } from './sql-text.ts'
import { sqlInvalid } from './sql-errors.ts'

/** The value of a query parameter. */
export type SqlValue =
  | null
  | boolean
  | number
  | bigint
  | string
  | Date
  | TemporalValue
  | Uint8Array
  | readonly SqlValue[]

/** A typed array that stands for a list. A `Uint8Array` stands for bytes instead. */
export type Vector = Exclude<NodeJS.TypedArray, Uint8Array>

/** What a program may pass as a parameter. */
export type SqlParameter = SqlValue | Vector | readonly SqlParameter[]

const DAY_MICROS = 86_400_000_000n
const CONSTANT_LENGTH_MAX = 4_096
const TIME_TYPES = {
  date: 'DATE',
  timestamp: 'TIMESTAMP',
  timestamptz: 'TIMESTAMPTZ',
  time: 'TIME',
  interval: 'INTERVAL',
  text: 'VARCHAR',
} as const

/** Replaces vectors with arrays, so that planners and peers know one form of list. */
export function withPlainLists(value: SqlParameter): SqlValue {
  if (types.isUint8Array(value)) return value
  return isList(value) ? Array.from<SqlParameter, SqlValue>(value, withPlainLists) : value
}

function isList(value: SqlParameter): value is Vector | readonly SqlParameter[] {
  return Array.isArray(value) || types.isTypedArray(value)
}

/** A value is bound to a variable of the connection once, so any piece of the query can name it. */
export function parameterText(name: string, value: unknown): string {
  // NULL and lists without other values take their type from the context, which a variable cannot do.
  if (![value].flat(Infinity).every(each => each === null)) return `getvariable(${literal(name)})`
  return Array.isArray(value)
    ? `list_value(${value.map(item => parameterText(name, item)).join(', ')})`
    : 'NULL'
}

/** @throws SQL_INVALID if the value is not an SqlValue @internal */
export function boundValue(
  duckdb: Library,
  name: string,
  given: unknown,
): { value: DuckDBValue; type: DuckDBType } {
  const type = typeOf(duckdb, [given])
  if (type === undefined) {
    throw sqlInvalid(
      `the value of $${name} must be null, a boolean, a number, a bigint of 128 bits, a text, a valid Date, a Temporal value, bytes, or an array of one of these`,
    )
  }
  return { value: valueOf(duckdb, given, type), type }
}

/**
 * SQL that gives exactly this bound value, with its type. Lists, bytes and long texts have none, since binding them is cheaper than
 * parsing them. @internal
 */
export function constantOf(duckdb: Library, value: DuckDBValue, type: DuckDBType): string | undefined {
  if (typeof value === 'string')
    return value.length > CONSTANT_LENGTH_MAX || value.includes('\0') ? undefined : literal(value)
  if (typeof value !== 'object') return `'${Object.is(value, -0) ? '-0' : value}'::${type.toString()}`
  if (value instanceof duckdb.DuckDBDateValue) return `make_date(${value.days})`
  if (value instanceof duckdb.DuckDBTimestampValue) return `make_timestamp(${value.micros})`
  return value instanceof duckdb.DuckDBTimestampTZValue ? `make_timestamptz(${value.micros})` : undefined
}

/** The type that holds all of the values. */
function typeOf(duckdb: Library, given: readonly unknown[]): DuckDBType | undefined {
  const values = given.filter(value => value !== null)
  const haveBits = (bits: number): boolean =>
    values.every(value =>
      typeof value === 'bigint'
        ? BigInt.asIntN(bits, value) === value
        : Number.isSafeInteger(value) && !Object.is(value, -0),
    )
  if (values.length === 0) return duckdb.SQLNULL
  if (values.every(value => typeof value === 'string')) return duckdb.VARCHAR
  if (values.every(value => typeof value === 'boolean')) return duckdb.BOOLEAN
  if (values.every(value => typeof value === 'number' && Object.is(value | 0, value))) return duckdb.INTEGER
  if (haveBits(64)) return duckdb.BIGINT
  if (haveBits(128)) return duckdb.HUGEINT
  if (values.every(value => typeof value === 'number')) return duckdb.DOUBLE
  const time = timeKindOf(values[0])
  if (time !== undefined && values.every(value => timeKindOf(value) === time)) return duckdb[TIME_TYPES[time]]
  if (values.every(value => types.isUint8Array(value))) return duckdb.BLOB
  const item = values.every(value => Array.isArray(value)) ? typeOf(duckdb, values.flat()) : undefined
  return item && duckdb.LIST(item)
}

/** The kind of the SQL type of a valid `Date` or a `Temporal` value. */
export function timeKindOf(value: unknown): TemporalType['sql'] | undefined {
  if (isTemporal(value)) return temporalType(value).sql
  return types.isDate(value) && !Number.isNaN(value.getTime()) ? 'timestamptz' : undefined
}

/** @throws SQL_INVALID for a duration that no INTERVAL holds */
function temporalValue(duckdb: Library, value: TemporalValue): DuckDBValue {
  const type = temporalType(value)
  const micros = microsecondsOf(value)
  switch (type.sql) {
    case 'date':
      return duckdb.dateValue(Number(micros / DAY_MICROS))
    case 'timestamp':
      return duckdb.timestampValue(micros)
    case 'timestamptz':
      return duckdb.timestampTZValue(micros)
    case 'time':
      return duckdb.timeValue(micros)
    case 'text':
      return value.toJSON()
    case 'interval': {
      const [months, days] = type.monthsAndDays!(value)
      if ((months | 0) !== months || (days | 0) !== days || BigInt.asIntN(64, micros) !== micros)
        throw sqlInvalid(`the duration ${value.toJSON()} is too long for an INTERVAL: pass its text`)
      return duckdb.intervalValue(months, days, micros)
    }
  }
}

function valueOf(duckdb: Library, value: unknown, type: DuckDBType): DuckDBValue {
  if (Array.isArray(value) && type instanceof duckdb.DuckDBListType)
    return duckdb.listValue(value.map(item => valueOf(duckdb, item, type.valueType)))
  if (types.isDate(value))
    return duckdb.timestampTZValue(BigInt(value.getTime()) * 1_000n + BigInt(remainderOf(value)) / 1_000n)
  if (isTemporal(value)) return temporalValue(duckdb, value)
  if (types.isUint8Array(value)) return duckdb.blobValue(value)
  if (typeof value === 'number')
    return type === duckdb.BIGINT || type === duckdb.HUGEINT ? BigInt(value) : value
  return typeof value === 'string' || typeof value === 'boolean' || typeof value === 'bigint' ? value : null
}
