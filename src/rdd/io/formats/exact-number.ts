/** Doubles print with up to 17 significant digits, so that length does not indicate a loss. */
const DOUBLE_DIGITS = 17
/** From here on, 16 or 17 digits may be an amount with its cents. */
const LARGE = 1e12

/** Whether `value`, which was parsed from the decimal `text`, has lost digits that were written. */
export function isRounded(text: string, value: number): boolean {
  const size = Math.abs(value)
  if (size === Infinity) return true
  if (size === 0) return text.length > 5 && significantDigits(text) !== ''
  const safeDigits = size < LARGE ? DOUBLE_DIGITS : 15
  if (text.length <= safeDigits || digitCount(text) <= safeDigits) return false
  const digits = significantDigits(text)
  if (digits.length <= safeDigits) return false
  // Some programs print more digits of a double than it needs, as numpy does with %.18e.
  const printed = [String(value), value.toPrecision(Math.min(digits.length, 100))]
  return !printed.some(each => significantDigits(each) === digits)
}

/** Counts the mantissa's digits from the first non-zero one. This is a hot path for files of doubles. */
function digitCount(text: string): number {
  let count = 0
  for (let at = 0; at < text.length; at++) {
    const digit = text.charCodeAt(at) - 0x30
    if (text[at] === 'e' || text[at] === 'E') break
    if (digit <= 9 && digit >= (count === 0 ? 1 : 0)) count++
  }
  return count
}

function significantDigits(text: string): string {
  const digits = text.replace(/e.*/i, '').replaceAll(/\D/g, '')
  let end = digits.length
  while (digits[end - 1] === '0') end--
  return digits.slice(0, end).replace(/^0+/, '')
}
