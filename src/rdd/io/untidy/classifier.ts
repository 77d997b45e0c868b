import { dateFormatsOf } from './date-formats.ts'

/**
 * Recognizes the usual flaws of hand-made tables, so that `csv()` and SQL warn about the same files. Each reader words its
 * own warnings, because their options differ.
 */

/** The sampled values of a column that was inferred as text. */
export interface TextSummary {
  /** How many values the reader parses as numbers, and as dates. */
  numbers: number
  dates: number
  /** How many of the numbers are integers from 0 to 99. */
  small: number
  /** Set if all numbers are the same, as a placeholder such as 0 among dates is. */
  soleNumber: string | undefined
  /** How many values are neither, and distinct examples of them. */
  others: number
  examples: readonly string[]
}

type IntendedType = 'number' | 'date' | 'boolean'

/** Why a column of numbers, dates or booleans was inferred as text. */
export type Flaw = { example: string } &
  /** `formats` fit all `values`; there is none if the column mixes formats. */
  (
    | { kind: 'dates'; values: string[]; formats: string[] }
    /** `isAmbiguous`: the separator could also be a decimal comma, as in `1,200`. */
    | { kind: 'thousands'; separator: string; isAmbiguous: boolean }
    /** `1.234,5`. Without `hasComma`, the sample shows only the thousands separator. */
    | { kind: 'decimal comma'; separator: string | undefined; hasComma: boolean }
    /** A unit, a currency, an accounting sign or full-width digits. */
    | { kind: 'decorated' }
    | { kind: 'null markers' | 'strays'; type: IntendedType; values: string[] }
  )

/** Spreadsheet serial numbers of the years 1970 to 2050, and column names that suggest dates. */
export const SERIAL_DATES = {
  min: 25_569,
  max: 55_153,
  name: /(?:^|[^a-z])(?<!per.)(?:day|date|datum)(?:$|[^a-z])|_at$|_on$|Date$/i,
} as const

export const TOTAL_LABEL =
  /^[\s"]*((?:grand |overall |sub-?)?(?:total(?:s|e|es| général)?|totaal|sum|summ[ae]|somme|gesamt(?:summe|ergebnis)?|итого|合計|合计|总计)):?[\s"]*$/i

const NULL_MARKER = /^(?:|-+|–|—|\?|\.|n\/?a|n\.a\.|nan|null|nil|none|missing|unknown|\\N|#[A-Z/\d]+[!?]?)$/i
const DECIMAL_COMMA = /^[-+]?(?:0|[1-9]\d*|[1-9]\d{0,2}([.'’\s])\d{3}(?:\1\d{3})*)(?:,\d+(?:e[-+]?\d+)?)?$/i
const THOUSANDS = /^[-+]?[1-9]\d{0,2}([,'’\s])(?:\d{2,3}\1)*\d{3}(?:\.\d+)?$/
const CURRENCY = String.raw`\p{Sc}|(?i:EUR|USD|GBP|CHF|JPY)`
const UNIT = String.raw`\s?(?:${CURRENCY}|%|‰|°[CF]?|kr|[mk]?g|t|lbs?|[mck]?m|mi|m?l|pcs|kWh?)`
/** Without the space, these would match codes such as `12S` or `1990s`. */
const SPACED_UNIT = String.raw`\s(?i:[kcm]?[gmls]|h|min|pcs|[kmg]B)`
const DIGITS = String.raw`[.,]?\d(?:[\d.,'’\s]*\d)?`
const SIGN = '[-+−–(]?'
const DECORATED = [
  String.raw`${SIGN}(?:${CURRENCY})\s?${SIGN}${DIGITS}\)?`,
  String.raw`${SIGN}${DIGITS}(?:${UNIT}|${SPACED_UNIT})\)?`,
  String.raw`\(${DIGITS}\)|${DIGITS}-|[−–]${DIGITS}|-?,\d+|[-－]?[０-９][０-９.．]*`,
].map(source => new RegExp(`^(?:${source})$`, 'u'))
/** A word in place of a number, or before one. House numbers and postcodes are neither. */
const WORD = /^\D*$|^(?:\p{L}+\.?\s|[<>~≈]=?\s?)-?[\d.,]+$/u
const STRAYS_MAX = 3
/** One word with a digit, such as a house number or an id with leading zeros: such columns are text on purpose. */
const CODE = /^[+\w/-]*\d[\w/-]*$/
/** Fewer values do not make a rule to which one value is the exception. */
const RULE_VALUES_MIN = 3
/** A category among small numbers: the chromosomes X and MT, the grade K. NA, ND and the like mean a missing number. */
const CATEGORY = /^(?!N)[A-Z]{1,2}$/

/** Undefined for a column that looks like ordinary text. */
export function classifyText(summary: TextSummary): Flaw | undefined {
  const values = summary.examples.filter(value => !isNullMarker(value)).map(value => value.trim())
  const [example] = values
  if (example === undefined) return exceptions(summary, values)
  if (summary.numbers === 0 && values.every(value => dateFormatsOf([value]).length > 0))
    return { kind: 'dates', example, values, formats: dateFormatsOf(values) }
  return separators(values, summary.numbers) ?? decorations(values) ?? exceptions(summary, values)
}

/** As `classifyText`, for values without the rest of their column. */
export function classifyValues(examples: readonly string[]): Flaw | undefined {
  return classifyText({
    numbers: 0,
    dates: 0,
    small: 0,
    soleNumber: undefined,
    others: examples.length,
    examples,
  })
}

export function isNullMarker(value: string): boolean {
  return NULL_MARKER.test(value.trim())
}

/** Finds the label of a total row: the first filled cell, unless only text follows it. */
export function totalLabel(cells: readonly string[]): { label: string; column: number } | undefined {
  const isFilled = (cell: string): boolean => /[^\s"]/.test(cell)
  const column = cells.findIndex(isFilled)
  const label = TOTAL_LABEL.exec(cells[column] ?? '')?.[1]
  if (label === undefined || cells.length === 1) return undefined
  const rest = cells.slice(column + 1).filter(isFilled)
  return rest.length === 0 || rest.some(cell => /\d/.test(cell)) ? { label, column } : undefined
}

function separators(values: readonly string[], numbers: number): Flaw | undefined {
  const withComma = values.find(value => value.includes(','))
  const hasComma = withComma !== undefined
  const example = withComma ?? values[0]!
  // Phone numbers have spaces as well, but no plain numbers beside them.
  if (!hasComma && numbers === 0 && values.some(value => /^\D?[\d\s]+$/.test(value))) return undefined
  const separatorIn = (form: RegExp): string | undefined =>
    values.map(value => form.exec(value)?.[1]).find(Boolean)
  const isDecimal =
    values.every(value => DECIMAL_COMMA.test(value)) && values.some(value => /\d\D/.test(value))
  if (values.every(value => THOUSANDS.test(value)))
    return {
      kind: 'thousands',
      example,
      separator: separatorIn(THOUSANDS)!,
      isAmbiguous: isDecimal && hasComma,
    }
  if (!isDecimal) return undefined
  return { kind: 'decimal comma', example, separator: separatorIn(DECIMAL_COMMA), hasComma }
}

function decorations(values: readonly string[]): Flaw | undefined {
  const rest = values.filter(value => !THOUSANDS.test(value) && !DECIMAL_COMMA.test(value))
  const isDecorated = rest.length > 0 && rest.every(value => DECORATED.some(form => form.test(value)))
  return isDecorated ? { kind: 'decorated', example: rest[0]! } : undefined
}

/** Finds null markers, or a few stray values, in a column that otherwise has one type. */
function exceptions(summary: TextSummary, values: readonly string[]): Flaw | undefined {
  const { numbers, dates, small, others, soleNumber } = summary
  const markers = summary.examples.filter(isNullMarker)
  const typed = Math.max(numbers, dates)
  const isBoolean = (value: string): boolean => /^(?:true|false)$/i.test(value)
  const booleans = values.filter(isBoolean).length
  if (typed + booleans === 0) return undefined
  const type = booleans > 0 && others > typed ? 'boolean' : numbers >= dates ? 'number' : 'date'
  const strays = [...new Set(values)].filter(value => type !== 'boolean' || !isBoolean(value))
  if (type !== 'number' && strays.length + markers.length === 0 && soleNumber !== undefined)
    strays.push(soleNumber)
  const [example = markers[0]] = strays
  if (example === undefined) return undefined
  if (strays.length === 0) return { kind: 'null markers', example, type, values: markers }
  // A letter that occurs only once may be a unit instead.
  if (small === typed && others > 1 && markers.length === 0 && strays.every(value => CATEGORY.test(value)))
    return undefined
  const isRule =
    type === 'boolean' ? booleans > 1 && others > RULE_VALUES_MIN : typed >= Math.max(RULE_VALUES_MIN, others)
  const isLone = isRule && strays.length === 1 && !(type === 'number' && CODE.test(example))
  const areWords =
    typed >= 2 * others && strays.length <= STRAYS_MAX && strays.every(value => WORD.test(value))
  return isLone || areWords ? { kind: 'strays', example, type, values: [...strays, ...markers] } : undefined
}

/** For a CSV file without records: a warning if its header has a number or time. Years are common as names. */
export function loneHeaderWarning(names: readonly string[]): string | undefined {
  const value = names.find(name => /^[+-]?\d[\d.,:/ TZ+-]*$/.test(name) && !/^(?:19|20)\d\d$/.test(name))
  if (value === undefined) return undefined
  return `it gives no rows, but its header has "${value}", and so may be a record: if it is, add a header above it`
}
