import { EMPTY_HASH, hashKey, hashNumber, hashString, hashUnit } from '../../../rows/values/hashing.ts'
import { asNumber } from '../../../rows/values/value-kind.ts'

/**
 * A key's code is three 32-bit numbers, which a table compares in place of the key:
 *
 * - An ASCII text of up to twelve units has a byte for each, with the top bit set.
 * - A 32-bit integer has itself, 0 and INTEGER.
 * - Any other key has its raw hash, 0 and HASHED. Only these keys can differ where their codes are equal.
 */
export const CODE = 3
export const INTEGER = 1
export const HASHED = 2
export const CODED_UNITS_MAX = 12

const TOP_BITS = 0x8080_8080 | 0
/** For each length, the bits of a code that its text covers. */
const COVERED = Int32Array.from({ length: CODE * (CODED_UNITS_MAX + 1) }, (_, i) => {
  const units = Math.floor(i / CODE) - 4 * (i % CODE)
  return 2 ** (8 * Math.min(Math.max(units, 0), 4)) - 1
})

/** Writes the code of any key to `codes`, from `at` on. */
export function codeKey(key: unknown, codes: Int32Array, at: number): void {
  if (typeof key === 'string') return codeText(key, codes, at)
  const value = typeof key === 'bigint' ? asNumber(key) : key
  if (isInteger(value)) put(codes, at, value, 0, INTEGER)
  else put(codes, at, hashKey(key), 0, HASHED)
}

export function codeText(text: string, codes: Int32Array, at: number): void {
  let first = 0
  let second = 0
  let third = 0
  let bits = text.length > CODED_UNITS_MAX ? 0x80 : 0
  for (let i = bits === 0 ? text.length : 0; i > 0;) {
    const unit = text.charCodeAt(--i)
    third = (third << 8) | (second >>> 24)
    second = (second << 8) | (first >>> 24)
    first = (first << 8) | unit | 0x80
    bits |= unit
  }
  if (bits < 0x80) put(codes, at, first, second, third)
  else put(codes, at, hashString(text), 0, HASHED)
}

/** A loop-free `codeText` for short ASCII text. @param bytes Must be readable for twelve bytes from `start`. */
export function codeBytes(
  bytes: DataView,
  start: number,
  length: number,
  codes: Int32Array,
  at: number,
): void {
  codes[at] = (bytes.getInt32(start, true) | TOP_BITS) & COVERED[3 * length]!
  codes[at + 1] = (bytes.getInt32(start + 4, true) | TOP_BITS) & COVERED[3 * length + 1]!
  codes[at + 2] = (bytes.getInt32(start + 8, true) | TOP_BITS) & COVERED[3 * length + 2]!
}

/** Computes `hashKey(key)` from the key's code. */
export function hashOfCode(codes: Int32Array, at: number): number {
  let first = codes[at]!
  let second = codes[at + 1]!
  let third = codes[at + 2]!
  if (third === HASHED) return first
  if (third === INTEGER) return hashNumber(first)
  let hash = EMPTY_HASH
  while (first !== 0) {
    hash = hashUnit(hash, first & 0x7f)
    first = (first >>> 8) | (second << 24)
    second = (second >>> 8) | (third << 24)
    third >>>= 8
  }
  return hash
}

export function isInteger(key: unknown): key is number {
  return typeof key === 'number' && (key | 0) === key
}

function put(codes: Int32Array, at: number, first: number, second: number, third: number): void {
  codes[at] = first
  codes[at + 1] = second
  codes[at + 2] = third
}
