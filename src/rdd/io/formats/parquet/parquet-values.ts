import type { SchemaElement } from 'hyparquet'

/** How Parquet values are converted to JavaScript values. */
export interface ParquetValueOptions {
  /** The type of 64-bit integers. With `'number'`, a value beyond 2^53 fails the job. @default 'bigint' */
  integers?: 'bigint' | 'number'
  /**
   * The type of decimals. With `'number'`, a value that would lose a digit fails the job; `'string'` preserves all
   * digits.
   * @default 'number'
   */
  decimals?: 'number' | 'string'
  /** Timestamps become Dates, whose further digits a save keeps. `'date'` rounds them down to the millisecond for good. */
  dates?: 'date'
  /**
   * The type of binary columns that are not annotated as strings: a Uint8Array, or a string decoded as UTF-8.
   * @default 'bytes'
   */
  binary?: 'bytes' | 'string'
}

/** The same in a plan. */
export interface PlannedValueOptions extends ParquetValueOptions {
  /** A `Date` gets the remainder of its timestamp. The plans of 0.8.0 lack this, and round down. */
  keepsRemainders?: boolean
}

/** Converts a stored value to its row value. */
export type Convert = (value: unknown) => unknown

/** A value that the given options cannot represent. The message names the column. */
export class ParquetValueError extends Error {}

/** Decimals of up to 15 digits round-trip through a double. */
const EXACT_BELOW = 1e15
/** Powers of ten up to this are doubles, so that one division rounds once. */
const EXACT_SCALE_MAX = 22

/**
 * Adapts a column for the library. Decimals lose their annotation, so that it returns the raw integers or bytes
 * instead of rounding.
 */
export function storedElement(element: SchemaElement): SchemaElement {
  if (!isDecimal(element)) return element
  const { converted_type: _converted, logical_type: _logical, ...plain } = element
  return plain
}

/** Undefined if no conversion is needed. @param column The display name, for errors */
export function converterOf(
  element: SchemaElement,
  options: ParquetValueOptions,
  column: string,
): Convert | undefined {
  const { type, logical_type: logical } = element
  if (isDecimal(element)) {
    const scale = element.scale ?? (logical?.type === 'DECIMAL' ? logical.scale : 0)
    return decimalOf(scale, options.decimals ?? 'number', column)
  }
  const isWhole = logical === undefined || logical.type === 'INTEGER'
  if (type === 'INT64' && isWhole && options.integers === 'number') return value => safeNumber(value, column)
  return undefined
}

function isDecimal({ converted_type: converted, logical_type: logical }: SchemaElement): boolean {
  return converted === 'DECIMAL' || logical?.type === 'DECIMAL'
}

export function safeNumber(value: unknown, column: string): unknown {
  if (typeof value !== 'bigint') return value
  const number = Number(value)
  if (Number.isSafeInteger(number)) return number
  throw new ParquetValueError(
    `column "${column}" has ${value}, beyond what numbers hold exactly; leave out { integers: 'number' } to read it as bigint`,
  )
}

export function decimalOf(scale: number, as: 'number' | 'string', column: string): Convert {
  return stored => {
    const digits = stored instanceof Uint8Array ? wholeOf(stored) : (stored as number | bigint)
    if (as === 'string') return decimalText(BigInt(digits), scale)
    const number = exactNumber(digits, scale)
    if (number !== undefined) return number
    const text = decimalText(BigInt(digits), scale)
    throw new ParquetValueError(
      `column "${column}" has ${text}, which no number holds; read it with { decimals: 'string' }`,
    )
  }
}

/** The nearest double, if it round-trips to the same decimal. */
export function exactNumber(digits: number | bigint, scale: number): number | undefined {
  const number = Number(digits)
  if (Math.abs(number) < EXACT_BELOW && scale <= EXACT_SCALE_MAX) return number / 10 ** scale
  const text = decimalText(BigInt(digits), scale).replace(/\.0*$|(\.\d*?)0+$/, '$1')
  const places = text.split('.')[1]?.length ?? 0
  return places <= 100 && Number(text).toFixed(places) === text ? Number(text) : undefined
}

/** Big-endian two's complement. */
function wholeOf(bytes: Uint8Array): number | bigint {
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (bytes.length === 0) return 0
  if (bytes.length <= 6) return view.readIntBE(0, bytes.length)
  // Most columns are wider than their values need.
  const high = bytes.length - 6
  const sign = view.readInt8(0) < 0 ? 0xff : 0
  if (view.subarray(0, high).every(byte => byte === sign) && (view[high]! & 0x80) === (sign & 0x80))
    return view.readIntBE(high, 6)
  return BigInt.asIntN(8 * bytes.length, BigInt(`0x${view.toString('hex')}`))
}

export function decimalText(digits: bigint, scale: number): string {
  const sign = digits < 0n ? '-' : ''
  const all = (digits < 0n ? -digits : digits).toString().padStart(scale + 1, '0')
  const whole = all.length - scale
  return scale === 0 ? sign + all : `${sign}${all.slice(0, whole)}.${all.slice(whole)}`
}
