const MONTH = '(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*'
const TIME = /(,?\s|T)\d\d?:\d\d(:\d\d)?(\.\d+)?(\s?[AP]M)?(Z|[+-]\d\d(?::?\d\d)?)?$/i
const DATES: readonly [RegExp, (found: RegExpExecArray) => string[]][] = [
  [/^([0-3]?\d)([./-])([0-3]?\d)\2(\d{4})$/, numericFormats],
  [/^([0-3]?\d)([/-])([0-3]?\d)\2(\d\d)$/, numericFormats],
  [/^[4-9]\d([/-])[01]\d\1[0-3]\d$/, ([, mark]) => [`%y${mark}%m${mark}%d`]],
  // With fewer digits, it is a version such as 1.2.10.
  [/^([0-3]\d)(\.)([01]\d)\2(\d\d)$/, numericFormats],
  [/^[12]\d{3}([./-])[01]?\d\1[0-3]?\d$/, ([, mark]) => [`%Y${mark}%m${mark}%d`]],
  [/^\d{4}年\d\d?月\d\d?日$/, () => ['%Y年%m月%d日']],
  [
    new RegExp(String.raw`^\d\d?(\.? |-)${MONTH}(,? |-)(\d\d|\d{4})$`, 'i'),
    ([, first, second, year]) => [`%d${first}%b${second}${yearOf(year)}`],
  ],
  [new RegExp(String.raw`^${MONTH} \d\d?(,? )\d{4}$`, 'i'), ([, mark]) => [`%b %d${mark}%Y`]],
]

/**
 * The `strptime` formats whose shape all values have, the likeliest first. There are two for `01/02/2024`. `%b` stands for
 * full month names too. It does not check that the days exist.
 */
export function dateFormatsOf(values: readonly string[]): string[] {
  let common = formatsOf(values[0] ?? '')
  for (let at = 1; at < values.length && common.length > 0; at++) {
    const own = formatsOf(values[at]!)
    common = common.filter(format => own.includes(format))
  }
  // Dates with dots begin with the day, unless a value proves otherwise.
  return common[0]?.startsWith('%d.') ? [common[0]] : common
}

function formatsOf(value: string): string[] {
  const time = TIME.exec(value)
  const date = value.slice(0, time?.index)
  for (const [form, write] of DATES) {
    const found = form.exec(date)
    if (found !== null)
      return write(found).map(format => (time === null ? format : format + timeFormat(time)))
  }
  return []
}

function timeFormat([, gap, seconds, fraction, half, zone]: RegExpExecArray): string {
  return `${gap}${half ? '%I' : '%H'}:%M${seconds ? ':%S' : ''}${fraction ? '.%f' : ''}${half?.replace(/[AP]M/i, '%p') ?? ''}${zone ? '%z' : ''}`
}

function numericFormats([, first, mark, second, year]: RegExpExecArray): string[] {
  const dayFirst = Number(second) <= 12 ? [`%d${mark}%m`] : []
  const monthFirst = Number(first) <= 12 ? [`%m${mark}%d`] : []
  const mayBeYearFirst =
    first!.length === 2 && year!.length === 2 && Number(year) <= 31 && Number(second) <= 12
  const yearLast = [...dayFirst, ...monthFirst].map(day => `${day}${mark}${yearOf(year)}`)
  return mayBeYearFirst ? [...yearLast, `%y${mark}%m${mark}%d`] : yearLast
}

function yearOf(digits = ''): string {
  return digits.length === 2 ? '%y' : '%Y'
}
