import { remainderOf } from '../../../../../base/values/date-remainder.ts'
import { asDate, isTemporalTime, microsecondsOf, temporalType } from '../../../../../base/values/temporal.ts'
import type { DecimalType } from '../../../../../rows/types/data-type.ts'
import type { DeclaredScalar } from '../../../../../rows/types/declared-types.ts'
import { textOf } from '../../json-text.ts'
import { parquetElement } from '../parquet-types.ts'
import type { LeafColumn } from './leaf-column.ts'

/** Adds a value that is not null to a leaf. Returns false, and adds nothing, if its type would change the value. */
type LeafEncoder = (leaf: LeafColumn, value: unknown) => boolean

const DAY_MS = 86_400_000
const UUID = /^[\da-f]{8}-?(?:[\da-f]{4}-?){3}[\da-f]{12}$/i
/** ISO 8601, and the form in which SQL prints times. */
const TIME =
  /^(?<day>\d{4}-\d\d-\d\d)(?:[T ](?<minute>\d\d:\d\d)(?::(?<second>\d\d)(?:\.(?<fraction>\d{1,6})0*)?)?(?:Z|(?<sign>[+-])(?<offset>\d\d(?::?\d\d){0,2}))?)?$/
const DECIMAL = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d{1,3}))?$/i
/** Database drivers return long integers as text. A code such as 007 or +49 would not survive as a number. */
const INTEGER = /^(?:0|-?[1-9]\d{0,18})$/
/** Decimals of up to 15 digits round-trip through a double. */
const EXACT_BELOW = 1e15
/** The rounding error that arithmetic may have left in a number, as for writes to tables: 0.1 + 0.2 is 0.3. */
const TOLERANCE = 2e-15

/** The encoder of JSON is given JSON text. @param hasMilliseconds That is the unit of a TIMESTAMP of instants. */
export function encoderOf(type: DeclaredScalar, hasMilliseconds: boolean): LeafEncoder {
  switch (type.kind) {
    case 'boolean':
      return putBoolean
    case 'integer':
      return type.bits === 64 ? putInt64 : integers(type.bits)
    case 'float':
      return type.bits === 64 ? putDouble : putFloat
    case 'decimal':
      return decimals(type)
    case 'text':
    case 'json':
      return putText
    case 'blob':
      return putBytes
    case 'uuid':
      return putUuid
    case 'date':
      return putDays
    case 'timestamp':
      if (type.meaning !== 'instant') return microseconds({ acceptsOffset: false })
      return hasMilliseconds ? putMilliseconds : microseconds({ acceptsOffset: true })
    case 'timestamptz':
      return microseconds({ acceptsOffset: true })
  }
}

function putBoolean(leaf: LeafColumn, value: unknown): boolean {
  if (typeof value !== 'boolean') return false
  const at = leaf.reserve(1)
  leaf.bytes[at] = value ? 1 : 0
  return true
}

/** The bigint whose text the value is, or else the value. */
export function parsedInteger(value: unknown): unknown {
  return typeof value === 'string' && INTEGER.test(value) ? BigInt(value) : value
}

function putInt64(leaf: LeafColumn, given: unknown): boolean {
  const value = parsedInteger(given)
  const isNumber = typeof value === 'number' && Number.isSafeInteger(value)
  if (!isNumber && (typeof value !== 'bigint' || BigInt.asIntN(64, value) !== value)) return false
  leaf.addInt64(value)
  return true
}

function putFloat(leaf: LeafColumn, value: unknown): boolean {
  const number = numberOf(value)
  if (number === undefined || Number.isFinite(number) !== Number.isFinite(Math.fround(number))) return false
  const at = leaf.reserve(4)
  leaf.view.setFloat32(at, number, true)
  return true
}

function putDouble(leaf: LeafColumn, value: unknown): boolean {
  const number = numberOf(value)
  if (number === undefined) return false
  leaf.addDouble(number)
  return true
}

function putBytes(leaf: LeafColumn, value: unknown): boolean {
  if (value instanceof Uint8Array) leaf.addBytes(value)
  return value instanceof Uint8Array
}

function putUuid(leaf: LeafColumn, value: unknown): boolean {
  const isText = typeof value === 'string' && UUID.test(value)
  const bytes = isText ? Buffer.from(value.replaceAll('-', ''), 'hex') : value
  if (!(bytes instanceof Uint8Array) || bytes.length !== 16) return false
  const at = leaf.reserve(16)
  leaf.bytes.set(bytes, at)
  return true
}

function putDays(leaf: LeafColumn, value: unknown): boolean {
  // Midnight UTC is another day in its own zone, or in that of the query.
  if (isTemporalTime(value) && temporalType(value).sql === 'timestamptz') return false
  const days = millisecondsOf(value) / DAY_MS
  if (Number.isInteger(days)) leaf.addInt32(days)
  return Number.isInteger(days)
}

function putMilliseconds(leaf: LeafColumn, value: unknown): boolean {
  const ms = millisecondsOf(value)
  if (!Number.isNaN(ms)) leaf.addInt64(ms)
  return !Number.isNaN(ms)
}

function putText(leaf: LeafColumn, value: unknown): boolean {
  const text = textOf(value)
  if (text !== undefined) leaf.addText(text)
  return text !== undefined
}

function numberOf(value: unknown): number | undefined {
  if (typeof value === 'number') return value
  return typeof value === 'bigint' && Number.isSafeInteger(Number(value)) ? Number(value) : undefined
}

function integers(bits: number): LeafEncoder {
  const unused = 32 - bits
  return (leaf, value) => {
    const number = numberOf(parsedInteger(value))
    if (number === undefined || (number << unused) >> unused !== number) return false
    leaf.addInt32(number)
    return true
  }
}

function microseconds({ acceptsOffset }: { acceptsOffset: boolean }): LeafEncoder {
  return (leaf, value) => {
    const wholeMicros = value instanceof Date && remainderOf(value) === 0 ? 1_000 * value.getTime() : NaN
    if (Math.abs(wholeMicros) < 2 ** 52) {
      leaf.addInt64(wholeMicros)
      return true
    }
    if (isTemporalTime(value)) {
      const fits = acceptsOffset || !('offsetNanoseconds' in value) || value.offsetNanoseconds === 0
      if (fits) leaf.addInt64(microsecondsOf(value))
      return fits
    }
    const {
      ms,
      micros = 0,
      offsetMs = 0,
    } = value instanceof Date ? { ms: value.getTime(), micros: remainderOf(value) / 1_000 } : parseTime(value)
    if (Number.isNaN(ms) || !Number.isInteger(micros) || (offsetMs !== 0 && !acceptsOffset)) return false
    const total = 1_000 * ms + micros
    leaf.addInt64(Math.abs(total) < 2 ** 52 ? total : 1_000n * BigInt(ms) + BigInt(micros))
    return true
  }
}

/** NaN unless the value is a time in whole milliseconds. */
function millisecondsOf(value: unknown): number {
  if (value instanceof Date) return remainderOf(value) === 0 ? value.getTime() : NaN
  if (isTemporalTime(value)) {
    const { date, restNs } = asDate(value)
    return restNs === 0 ? date.getTime() : NaN
  }
  const { ms, micros } = parseTime(value)
  return micros === 0 ? ms : NaN
}

/** A time without an offset is in UTC. `ms` is NaN unless the value is the text of a time that exists. */
function parseTime(value: unknown): { ms: number; micros?: number; offsetMs?: number } {
  const parts = TIME.exec(textOf(value) ?? '')?.groups ?? {}
  const { day, minute = '00:00', second = '00', fraction = '', sign = '+', offset = '' } = parts
  const whole = `${day}T${minute}:${second}.000Z`
  const date = new Date(whole)
  // Date reads February 30 as a day in March.
  if (date.toJSON() !== whole) return { ms: NaN }
  const [hours = 0, minutes = 0, seconds = 0] = offset.match(/\d\d/g)?.map(Number) ?? []
  const offsetMs = Number(`${sign}1000`) * (3_600 * hours + 60 * minutes + seconds)
  const micros = Number(fraction.padEnd(6, '0'))
  return { ms: date.getTime() - offsetMs + Math.floor(micros / 1_000), micros: micros % 1_000, offsetMs }
}

function decimals(decimal: DecimalType): LeafEncoder {
  const { precision, scale } = decimal
  const { type } = parquetElement(decimal)
  const limit = 10n ** BigInt(precision)
  return (leaf, value) => {
    const digits = unscaled(value, scale)
    if (digits === undefined || digits >= limit || -digits >= limit) return false
    if (type === 'INT32') leaf.addInt32(Number(digits))
    else if (type === 'INT64') leaf.addInt64(digits)
    else {
      const at = leaf.reserve(16)
      leaf.view.setBigInt64(at, BigInt(digits) >> 64n)
      leaf.view.setBigUint64(at + 8, BigInt.asUintN(64, BigInt(digits)))
    }
    return true
  }
}

/** The value times 10^scale. Undefined unless that is an integer. */
function unscaled(value: unknown, scale: number): number | bigint | undefined {
  if (typeof value === 'number') {
    const scaled = value * 10 ** scale
    const whole = Math.round(scaled)
    if (Math.abs(whole) < EXACT_BELOW)
      return Math.abs(scaled - whole) <= TOLERANCE * Math.abs(scaled) ? whole : undefined
  }
  // The shortest text of a number is the decimal that was meant: 19.99, not 19.989999999999998.
  const isNumeric = typeof value === 'number' || typeof value === 'bigint'
  const text = isNumeric ? String(Number.isInteger(value) ? BigInt(value) : value) : textOf(value)
  const [match, sign = '', whole = '', fraction = '', exponent = '0'] = DECIMAL.exec(text ?? '') ?? []
  if (match === undefined) return undefined
  const digits = BigInt(sign + whole + fraction)
  const shift = BigInt(scale + Number(exponent) - fraction.length)
  if (shift >= 0n) return digits * 10n ** shift
  return digits % 10n ** -shift === 0n ? digits / 10n ** -shift : undefined
}
