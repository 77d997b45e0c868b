/** Recognizes the texts of a CSV file that have several readings, after functions have passed them on. */

/** A quick test that all values with several readings pass, such as `1.200` and `03/04/2026`, but no ISO 8601 date. */
export function hasMarkedDigits(text: string): boolean {
  return text.length <= 40 && text.charCodeAt(0) <= 0x39 && /^-?\d{1,3}[-.,/ ]\w/.test(text)
}

/** Equal for two values that are written alike. Only three digits after a mark may be thousands. */
export function spellingOf(text: string): string {
  return text
    .replace(/^-/, '')
    .replaceAll(/\p{L}+/gu, 'a')
    .replaceAll(/\d+/g, (digits, at: number) => (at > 0 && digits.length === 3 ? '000' : '0'))
}
