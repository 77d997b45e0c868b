/**
 * Reads numbers and fields in a line without calling V8's runtime, which `Number` and `split` do for every text. The results are
 * theirs, bit for bit.
 */

const MINUS = 0x2d
const POINT = 0x2e
const ZERO = 0x30
/** Up to so many digits (a point counts as one) are an exact integer, and so is each of these powers. Their quotient is rounded once, as `Number` rounds. */
const DIGITS_MAX = 15
const POWERS = Float64Array.from({ length: DIGITS_MAX + 1 }, (_, exponent) => Number(`1e${exponent}`))

/** Has the number that `readPlain` has read last. */
const read = new Float64Array(1)

/** `Number(text.slice(start, end))` */
export function sliceNumber(text: string, start: number, end = text.length): number {
  const isInside =
    Number.isInteger(start) && Number.isInteger(end) && start >= 0 && start <= end && end <= text.length
  return isInside && readPlain(text, start, end) === end ? read[0]! : Number(text.slice(start, end))
}

/** `text.split(gap).map(Number)` @param gap One character that is not a digit, `-` or `.`. */
export function splitNumbers(text: string, gap: string): number[] {
  const unit = gap.charCodeAt(0)
  const numbers: number[] = []
  for (let start = 0, end = 0; end <= text.length; start = ++end) {
    end = readPlain(text, start, text.length)
    if (end < 0 || (end < text.length && text.charCodeAt(end) !== unit)) {
      end = text.indexOf(gap, start)
      if (end < 0) end = text.length
      read[0] = Number(text.slice(start, end))
    }
    numbers[numbers.length] = read[0]!
  }
  return numbers
}

/** `text.split(gap)` @param gap One unit. */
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

/** Reads a short number such as `-12.5`. Gives the place behind what it has read, or -1 when no such number begins there. */
function readPlain(text: string, start: number, end: number): number {
  const first = start < end && text.charCodeAt(start) === MINUS ? start + 1 : start
  let digits = 0
  let point = -1
  let at = first
  for (const last = Math.min(end, first + DIGITS_MAX); at < last; at++) {
    const unit = text.charCodeAt(at)
    if (unit >= ZERO && unit <= ZERO + 9) digits = digits * 10 + (unit - ZERO)
    else if (unit === POINT && point < 0 && at > first) point = at
    else break
  }
  const size = point < 0 ? digits : digits / POWERS[at - point - 1]!
  read[0] = first === start ? size : -size
  return at === first ? -1 : at
}
