/** Recognizes the texts of a CSV file that have several readings, after functions have passed them on. */

/** A quick test that all values with several readings pass, such as `1.200` and `03/04/2026`, but no ISO 8601 date. */
export function hasMarkedDigits(text: string): boolean {
  if (text.length > 40 || text.length < 3) return false
  // The pattern costs more than all else that inference does with a string. Its marks all precede the digits in ASCII.
  let at = 0
  while (at < 4 && at < text.length - 1 && isDigit(text.charCodeAt(at))) at++
  const next = text.charCodeAt(at)
  return (at === 0 ? next === 0x2d : next < 0x30) && /^-?\d{1,3}[-.,/ ]\w/.test(text)
}

function isDigit(code: number): boolean {
  return code >= 0x30 && code <= 0x39
}

/** Equal for two values that are written alike. Only three digits after a mark may be thousands. */
export function spellingOf(text: string): string {
  return text
    .replace(/^-/, '')
    .replaceAll(/\p{L}+/gu, 'a')
    .replaceAll(/\d+/g, (digits, at: number) => (at > 0 && digits.length === 3 ? '000' : '0'))
}
