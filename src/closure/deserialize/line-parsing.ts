/** Fast paths for `Number` and `split` that avoid their calls into V8's runtime. The results are bit-identical. */

const MINUS = 0x2d
const POINT = 0x2e
const ZERO = 0x30
/**
 * Clinger's fast path: up to this many digits (counting the point) and these powers of ten are exact doubles, so their
 * quotient is correctly rounded.
 */
const DIGITS_MAX = 15
const POWERS = Float64Array.from({ length: DIGITS_MAX + 1 }, (_, exponent) => Number(`1e${exponent}`))

const LINE_UNITS_MAX = 1 << 16
/** The line that is being parsed, in UTF-8, where a unit takes three bytes at most. */
const line = new Uint8Array(3 * LINE_UNITS_MAX)
const encoder = new TextEncoder()

/** `Number(text.slice(start, end))` */
export function sliceNumber(text: string, start: number, end = text.length): number {
  const isInside =
    Number.isInteger(start) && Number.isInteger(end) && start >= 0 && start < end && end <= text.length
  if (!isInside || end - start > DIGITS_MAX) return Number(text.slice(start, end))
  let digits = 0
  let first = start
  let point = -1
  for (let at = start; at < end; at++) {
    const unit = text.charCodeAt(at)
    if ((unit ^ ZERO) < 10) digits = digits * 10 + (unit ^ ZERO)
    else if (unit === POINT && point < 0 && at > first) point = at
    else if (unit === MINUS && at === start && at + 1 < end) first++
    else return Number(text.slice(start, end))
  }
  const size = point < 0 ? digits : digits / POWERS[end - point - 1]!
  return first === start ? size : -size
}

/** `text.split(gap).map(Number)` @param gap One ASCII character that is not a digit, `-` or `.`. */
export function splitNumbers(text: string, gap: string): number[] {
  const { length } = text
  // One call that copies all bytes costs less than `charCodeAt` for each.
  if (length > LINE_UNITS_MAX || encoder.encodeInto(text, line).written !== length)
    return text.split(gap).map(Number)
  const unit = (line[length] = gap.charCodeAt(0))
  const numbers: number[] = []
  for (let at = 0; at <= length; at++) {
    const start = at
    // Branchless, because signs are unpredictable.
    const minus = ((line[at]! ^ MINUS) - 1) >>> 31
    const first = (at += minus)
    let digits = 0
    for (let digit; (digit = line[at]! ^ ZERO) < 10; at++) digits = digits * 10 + digit
    const hasDigits = at > first
    const fraction = line[at] === POINT ? ++at : at
    for (let digit; (digit = line[at]! ^ ZERO) < 10; at++) digits = digits * 10 + digit
    if (hasDigits && line[at] === unit && at - first <= DIGITS_MAX) {
      numbers[numbers.length] = (digits / POWERS[at - fraction]!) * (1 - 2 * minus)
    } else {
      while (line[at] !== unit) at++
      numbers[numbers.length] = Number(text.slice(start, at))
    }
  }
  return numbers
}

/** `text.split(gap)` @param gap One UTF-16 code unit. */
export function splitFields(text: string, gap: string): string[] {
  const fields: string[] = []
  let start = 0
  for (let end = text.indexOf(gap); end >= 0; end = text.indexOf(gap, start)) {
    fields[fields.length] = text.slice(start, end)
    start = end + 1
  }
  fields[fields.length] = text.slice(start)
  return fields
}
