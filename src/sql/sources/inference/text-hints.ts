import { literal } from '../../duckdb/sql-text.ts'

/** Recognises columns that are read as text although they hold numbers or dates, and says which option reads them. */

export interface TextValues {
  /** How many are plain numbers, and dates in ISO 8601. */
  numbers: number
  dates: number
  /** How many of the numbers are whole and below 100. */
  small: number
  /** How many are neither, and distinct examples of them. */
  others: number
  examples: readonly string[]
}

export interface Hint {
  example: string
  /** What the values are, and how to read them. */
  text: string
  hasDecimalCommas?: boolean
}

const MISSING = /^(?:|-+|–|—|\?|\.|n\/?a|n\.a\.|nan|null|nil|none|missing|unknown|\\N|#[A-Z/\d]+[!?]?)$/i
const DECIMAL_COMMA = /^[-+]?(?:0|[1-9]\d*|[1-9]\d{0,2}([.'’\s])\d{3}(?:\1\d{3})*)(?:,\d+(?:e[-+]?\d+)?)?$/i
const THOUSANDS = /^[-+]?[1-9]\d{0,2}([,'’\s])(?:\d{2,3}\1)*\d{3}(?:\.\d+)?$/
const UNIT = String.raw`\p{Sc}|%|‰|°[CF]?|EUR|USD|GBP|CHF|JPY|kr|[mk]?g|t|lbs?|[mck]?m|mi|m?l|pcs|kWh?`
const DIGITS = String.raw`\d(?:[\d.,'’\s]*\d)?`
const DECORATED = new RegExp(
  String.raw`^(?:[-−–]?(?:\p{Sc}|EUR|USD|GBP|CHF)\s?[-−]?${DIGITS}|[-−]?${DIGITS}\s?(?:${UNIT})|\(\p{Sc}?${DIGITS}\)|${DIGITS}-|[−–]${DIGITS}|[-－]?[０-９][０-９.．]*)$`,
  'u',
)
/** A word in place of a number, or before one. House numbers and postcodes are neither. */
const STRAY = /^\D*$|^(?:\p{L}+\.?\s|[<>~≈]=?\s?)-?[\d.,]+$/u
const STRAYS_MAX = 3
/** Among small numbers, a category: the chromosomes X and MT, the grade K. NA, ND and the like stand for a missing number. */
const CATEGORY = /^(?!N)[A-Z]{1,2}$/

const MONTH = '(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)([a-z]*)'
const TIME = /(?:,?\s|T)\d\d?:\d\d(:\d\d)?(\.\d+)?(\s?[AP]M)?$/i
const DATES: readonly [RegExp, (found: RegExpExecArray) => string][] = [
  [/^([0-3]?\d)([./-])([0-3]?\d)\2(\d{4})$/, numericFormat],
  [/^([0-3]?\d)([/-])([0-3]?\d)\2(\d\d)$/, numericFormat],
  [/^([0-3]\d)(\.)([01]\d)\2(\d\d)$/, numericFormat],
  [/^(?:19|20)\d\d([./])[01]?\d\1[0-3]?\d$/, ([, mark]) => `%Y${mark}%m${mark}%d`],
  [
    new RegExp(String.raw`^\d\d?(\.? |-)${MONTH}(,? |-)(\d\d|\d{4})$`, 'i'),
    ([, first, , long, second, year]) => `%d${first}${long ? '%B' : '%b'}${second}${yearOf(year)}`,
  ],
  [
    new RegExp(String.raw`^${MONTH} \d\d?(,? )(\d{4})$`, 'i'),
    ([, , long, mark]) => `${long ? '%B' : '%b'} %d${mark}%Y`,
  ],
]

/** A JSON string such as 2001/01/31 06:55, which also sorts as its time does. */
const SORTABLE_TIME = /^\d{4}\/\d\d\/\d\d \d\d:\d\d(?::\d\d)?$/

export function numberHint({ numbers, dates, small, others, examples }: TextValues): Hint | undefined {
  const missing = examples.filter(value => MISSING.test(value.trim()))
  const rest = examples.filter(value => !missing.includes(value)).map(value => value.trim())
  const typed = Math.max(numbers, dates)
  const what = numbers >= dates ? 'numbers' : 'dates'
  const [example] = rest
  if (example === undefined) {
    if (typed === 0 || missing.length === 0) return undefined
    const markers = ['', ...missing].map(literal).join(', ')
    return {
      example: missing[0]!,
      text: `${what} with marks for missing values; read_csv(path, nullstr = [${markers}]) reads these as NULL`,
    }
  }
  const separated = separatorHint(rest, numbers)
  if (separated !== undefined) return separated
  if (rest.every(value => DECORATED.test(value)))
    return {
      example,
      text: 'numbers with a unit, or with a sign or digits that SQL does not know; convert them with replace() and a cast',
    }
  // One letter alone may be a unit.
  if (small === typed && others > 1 && missing.length === 0 && rest.every(value => CATEGORY.test(value)))
    return undefined
  if (typed >= 2 * others && rest.length <= STRAYS_MAX && rest.every(value => STRAY.test(value)))
    return {
      example,
      text: `${what} with a few other values, such as a row of units or a second header; read_csv(path, nullstr = ['', ${literal(example)}]) reads that one as NULL`,
    }
  return undefined
}

function separatorHint(values: readonly string[], numbers: number): Hint | undefined {
  const [example = ''] = values
  const hasComma = values.some(value => value.includes(','))
  // Phone numbers have spaces as well, but no plain numbers beside them.
  if (!hasComma && numbers === 0 && values.some(value => /^\D?[\d\s]+$/.test(value))) return undefined
  const markOf = (form: RegExp): string | undefined =>
    values.map(value => form.exec(value)?.[1]).find(Boolean)
  const advice = (options: string, mark: string | undefined): string =>
    mark !== undefined && mark > '~'
      ? `remove the separator U+${mark.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')} with replace(), and cast them`
      : `read_csv(path, ${options}) reads them`
  const isDecimal =
    values.every(value => DECIMAL_COMMA.test(value)) && values.some(value => /\d\D/.test(value))
  if (values.every(value => THOUSANDS.test(value))) {
    const mark = markOf(THOUSANDS)!
    const otherwise = isDecimal && hasComma ? `, or decimal_separator = ',' if these are decimal commas` : ''
    return {
      example,
      text: `numbers with thousands separators; ${advice(`thousands = ${literal(mark)}`, mark)}${otherwise}`,
    }
  }
  if (!isDecimal) return undefined
  const mark = markOf(DECIMAL_COMMA)
  const options = `decimal_separator = ','${mark === undefined ? '' : `, thousands = ${literal(mark)}`}`
  return {
    example: values.find(value => value.includes(',')) ?? example,
    text: `numbers with ${hasComma ? 'decimal commas' : 'thousands points'}; ${advice(options, mark)}`,
    hasDecimalCommas: hasComma,
  }
}

export function dateHint({ numbers, examples }: TextValues, fileFormat: 'csv' | 'json'): Hint | undefined {
  const dates = examples.map(value => value.trim()).filter(value => !MISSING.test(value))
  const formats = dates.map(formatOf)
  if (numbers > 0 || formats.length === 0 || formats.includes(undefined)) return undefined
  if (fileFormat === 'json' && dates.every(date => SORTABLE_TIME.test(date))) return undefined
  // One date with the month first, or with its full name, speaks for all.
  const index = Math.max(
    0,
    formats.findIndex(format => /^%m|%B/.test(format!)),
  )
  const format = formats[index]!
  const option = format.includes('%M') ? 'timestampformat' : 'dateformat'
  return {
    example: dates[index]!,
    text: `dates; name their form, as in read_${fileFormat}(path, ${option} = '${format}')`,
  }
}

function formatOf(value: string): string | undefined {
  const time = TIME.exec(value)
  const date = value.slice(0, time?.index)
  const format = DATES.map(([form, write]) => {
    const found = form.exec(date)
    return found && write(found)
  }).find(Boolean)
  if (!format || time === null) return format ?? undefined
  const [all, seconds, fraction, half] = time
  const clock = `${half ? '%I' : '%H'}:%M${seconds ? ':%S' : ''}${fraction ? '.%f' : ''}${half?.replace(/[AP]M/i, '%p') ?? ''}`
  return format + /^\D+/.exec(all)![0] + clock
}

function numericFormat([, , mark, second, year]: RegExpExecArray): string {
  return (Number(second) > 12 ? ['%m', '%d', yearOf(year)] : ['%d', '%m', yearOf(year)]).join(mark)
}

function yearOf(digits = ''): string {
  return digits.length === 2 ? '%y' : '%Y'
}
