import { dateWithRemainder } from '../../../base/values/date-remainder.ts'

/**
 * Converts the values of vectors that hold integers, without a bigint or an object of the library for each. A value
 * beyond the safe integers is left to `slowly`, which takes its row.
 */

type Slowly = (row: number) => unknown

const DAY_MS = 86_400_000
/** A `Date` reaches this many days from 1970. */
const DAYS_MAX = 100_000_000

/** @param words The low and the high half of each value. */
function int64At(words: Int32Array, row: number): number {
  return words[2 * row + 1]! * 2 ** 32 + (words[2 * row]! >>> 0)
}

export function numbersOfInt64(words: Int32Array, rows: readonly number[], slowly: Slowly): unknown[] {
  const values = new Array<unknown>(rows.length)
  for (let at = 0; at < rows.length; at++) {
    const row = rows[at]!
    const low = words[2 * row]!
    // A small integer stays one for V8, which the product would make a double.
    const value = words[2 * row + 1] === low >> 31 ? low : int64At(words, row)
    values[at] = Number.isSafeInteger(value) ? value : slowly(row)
  }
  return values
}

export function datesOfMicroseconds(
  words: Int32Array,
  rows: readonly number[],
  keepsRemainder: boolean,
  slowly: Slowly,
): unknown[] {
  const values = new Array<unknown>(rows.length)
  for (let at = 0; at < rows.length; at++) {
    const micros = int64At(words, rows[at]!)
    const rest = ((micros % 1_000) + 1_000) % 1_000
    values[at] =
      Math.abs(micros) < 2 ** 52
        ? dateWithRemainder((micros - rest) / 1_000, keepsRemainder ? 1_000 * rest : 0)
        : slowly(rows[at]!)
  }
  return values
}

export function datesOfDays(days: Int32Array, rows: readonly number[], slowly: Slowly): unknown[] {
  const values = new Array<unknown>(rows.length)
  for (let at = 0; at < rows.length; at++) {
    const day = days[rows[at]!]!
    values[at] = Math.abs(day) <= DAYS_MAX ? new Date(day * DAY_MS) : slowly(rows[at]!)
  }
  return values
}
