import { isTemporal, type TemporalValue } from '../../base/values/temporal.ts'
import { noNumber } from './number-of.ts'
import { compareValues } from './ordering.ts'
import { badValue } from './bad-value.ts'

/** A bucket boundary. Numbers and bigints may be mixed; other types may not. */
export type Bound = number | bigint | string | Date | TemporalValue

/** The minimum and maximum, ignoring null and NaN. */
export interface Extremes {
  count: number
  least?: Bound
  most?: Bound
}

/** As in PySpark, null and NaN are in no bucket. */
function counts(value: unknown): value is Bound {
  return value !== null && value !== undefined && value === value
}

export function extremesOf(values: Iterable<unknown>): Extremes {
  let extremes: Extremes = { count: 0 }
  for (const value of values)
    if (counts(value)) extremes = mergeExtremes(extremes, { count: 1, least: value, most: value })
  return extremes
}

/** @throws TypeError for incomparable types */
export function mergeExtremes(left: Extremes, right: Extremes): Extremes {
  if (left.count === 0) return right
  if (right.count === 0) return left
  checkKind(left.least!, right.least!)
  return {
    count: left.count + right.count,
    least: compareValues(right.least, left.least) < 0 ? right.least! : left.least!,
    most: compareValues(right.most, left.most) > 0 ? right.most! : left.most!,
  }
}

/** Counts the values between each two bounds. The last bucket is closed. */
export function bucketCounts(bounds: readonly Bound[], values: Iterable<unknown>): number[] {
  const found = bounds.slice(1).map(() => 0)
  const [least, most] = [bounds[0]!, bounds.at(-1)!]
  const isNumeric = isNumber(least)
  for (const value of values) {
    if (!counts(value)) continue
    if (!isNumeric || typeof value !== 'number') checkKind(least, value)
    if (compareValues(value, least) < 0 || compareValues(value, most) > 0) continue
    let low = 0
    let high = found.length - 1
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (compareValues(bounds[middle], value) <= 0) low = middle
      else high = middle - 1
    }
    found[low]!++
  }
  return found
}

export function isNumber(value: unknown): value is number | bigint {
  return typeof value === 'number' || typeof value === 'bigint'
}

function checkKind(bound: Bound, value: unknown): void {
  if (typeName(bound) === typeName(value) || (isNumber(bound) && isNumber(value))) return
  if (isNumber(bound)) throw noNumber(value, 'histogram')
  throw badValue(
    `histogram(): an element is of type ${typeName(value)} where others are of type ${typeName(bound)}`,
  )
}

function typeName(value: unknown): string {
  return isTemporal(value) ? value[Symbol.toStringTag] : typeof value
}
