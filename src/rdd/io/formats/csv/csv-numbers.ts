/** How a file writes numbers. */
export interface NumberNotation {
  /** The decimal separator. @default '.' */
  decimal?: '.' | ','
  /** The thousands separator, which must differ from `decimal`. `' '` also matches no-break spaces. @default none */
  thousands?: ',' | '.' | ' ' | "'"
}

/** Without leading zeros: 007 is a name, not a number. */
const NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/
/** Matches `1.200`, which is 1.2 or 1200. */
export const POINT_OR_THOUSANDS = /^-?[1-9]\d{0,2}\.\d{3}$/
const SEPARATORS = { ',': ',', '.': '\\.', ' ': '[ \u00a0\u202f\u2009]', "'": "['’]" } as const

/** As Shoal and Spark, pandas, and DuckDB write them. */
const NOT_FINITE = new Map([
  ['nan', Number.NaN],
  ...['infinity', 'inf'].flatMap((name): [string, number][] => [
    [name, Infinity],
    [`-${name}`, -Infinity],
  ]),
])

/** Reads a number as JavaScript writes it. Whole numbers beyond 2^53 are refused: they would change. */
export function readNumber(text: string): number | undefined {
  if (!NUMBER.test(text)) return NOT_FINITE.get(text.toLowerCase())
  const value = shortDecimal(text) ?? Number(text)
  return Math.abs(value) > Number.MAX_SAFE_INTEGER && !/[.e]/i.test(text) ? undefined : value
}

/**
 * Converts a match of `NUMBER` faster than `Number`. Up to 15 digits and their power of ten are exact doubles, so the
 * quotient is rounded correctly. Undefined for a longer text, or an exponent.
 */
function shortDecimal(text: string): number | undefined {
  if (text.length > 15) return undefined
  const isNegative = text[0] === '-'
  let digits = 0
  let divisor = 0
  for (let at = isNegative ? 1 : 0; at < text.length; at++) {
    const digit = text.charCodeAt(at) - 0x30
    if (digit > 9) return undefined
    // The only other character is the point.
    divisor = digit < 0 ? 1 : 10 * divisor
    if (digit >= 0) digits = 10 * digits + digit
  }
  return (isNegative ? -digits : digits) / (divisor || 1)
}

/** Returns a function that rewrites a number with a decimal point and no separators; '' if it breaks the notation. */
export function notationReader({ decimal = '.', thousands }: NumberNotation): (text: string) => string {
  const ungrouped = thousands === undefined ? undefined : withoutSeparators(SEPARATORS[thousands], decimal)
  if (decimal === '.') return ungrouped ?? (text => text)
  return text => {
    const plain = ungrouped?.(text) ?? text
    return plain.includes('.') ? '' : plain.replace(',', '.')
  }
}

function withoutSeparators(separator: string, decimal: '.' | ','): (text: string) => string {
  // In India, all groups but the last have two digits.
  const grouped = new RegExp(
    `^-?[1-9]\\d{0,2}(?:${separator}\\d{2,3})*${separator}\\d{3}(?:[${decimal}]\\d+)?$`,
  )
  const separators = new RegExp(separator, 'g')
  return text => (grouped.test(text) ? text.replaceAll(separators, '') : text)
}

/** Rewrites the signs and digits that people use: `+5`, `−5`, `(5)`, `5-`, `.5`, and full-width digits. */
export function withPlainSign(text: string): string {
  if (/[a-df-z]/i.test(text)) return text
  return text
    .replaceAll(/[\uff01-\uff5e]/g, wide => wide.normalize('NFKC'))
    .replace(/^\((.+)\)$|^(.+)-$|^[−–](.+)$/, '-$1$2$3')
    .replace(/^\+(?=[\d.,])/, '')
    .replace(/^-?(?=[.,]\d)/, (sign: string) => `${sign}0`)
}
