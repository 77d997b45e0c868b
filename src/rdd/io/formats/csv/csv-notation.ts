import { dateFormatsOf } from '../../untidy/date-formats.ts'
import { dateReader } from './csv-dates.ts'
import { notationReader, type NumberNotation } from './csv-numbers.ts'

/** Finds how the columns of a file write their numbers and dates. `csv()` and SQL both read by the result. */

/** The sampled values of a column, without empty ones. */
export interface SampledColumn {
  name?: string
  values: readonly string[]
  /** What its declared type holds. Values that are nothing of the kind are then left to the reader's error. */
  declared?: 'number' | 'date' | 'other' | undefined
}

/** The columns of one file, or of several that have the same header. */
export interface SampledFile {
  columns: readonly SampledColumn[]
  /** Undefined unless it divides several columns. */
  delimiter: string | undefined
  /** A job has saved it, so a value such as `1,2` is no number. */
  isSaved: boolean
}

/** What settles values with two readings: an option, another column, or the other files. */
export interface Evidence {
  decimal?: '.' | ',' | undefined
  /** Of day, month and year, such as `dmy`. */
  order?: string | undefined
}

/** A notation other than that of JavaScript's numbers and ISO 8601. */
export type Notation =
  /** `thousands` is the very character, or '' for none. */
  | { kind: 'number'; decimal: '.' | ','; thousands: string; isWhole: boolean }
  | { kind: 'date'; format: string }
  | Ambiguity

/** The values have two readings, and so they stay text. */
export interface Ambiguity {
  kind: 'ambiguous'
  of: 'number' | 'date'
  example: string
  /** The option for each reading. */
  choices: ({ decimal: '.' | ',' } | { dateFormat: string })[]
}

type Reading = Exclude<Notation, Ambiguity>

/** `-1200.5` or `1e3`. */
const PLAIN_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?$/
/** Also with marks between its digits: `1.200,5`, `1'200` or `1 200`. */
const MARKED_NUMBER = /^-?\d[\d.,'’\s]*(?:[eE][+-]?\d+)?$/
/** `7,101,102` or `7 101 102`. Its items have no sign and no leading zero. */
const LIST = /^(?:0|[1-9]\d*)(?:(?:,(?:0|[1-9]\d*))*|(?: [1-9]\d*)+)$/
/** Only those that look like thousands, as `192.168.100.200` does. */
const IP_ADDRESS = /^\d+(?:\.[0-2]\d\d){3}$/
/** Versions such as 10.11.12 and 2024.1.15 are valid dates too, so only the name of their column tells them apart. */
const VERSION = /^(?:\d\d|\d{4})\.\d\d?\.\d\d?$/
/** The end of `app_version`, `Firmware` or `ver. no`. */
const VERSION_NAME = /(?:versions?|firmware|(?<![a-z])ver\.?)(?:[ _-]?(?:no|nr|number|nummer|id))?$/i
/** Two-digit years from here on are read as 2040 to 2068, but are as likely to be years of birth. */
const DOUBTFUL_YEARS_FROM = 2040

/** The notation of each column. Undefined for text, and for plain numbers. @param given What the options say. */
export function inferNotations(
  file: SampledFile,
  given: Evidence,
  others: Evidence = {},
): (Notation | undefined)[] {
  const readings = file.columns.map(column => readingsOf(column, file))
  const inFile = evidenceIn(readings, file)
  const decimal = given.decimal ?? inFile.decimal ?? others.decimal
  const order = given.order ?? inFile.order ?? others.order
  return file.columns.map((column, at) => {
    const all = readings[at]!
    if (all[0]?.kind !== 'date') {
      const found = numberNotation(column, all, decimal, file)
      // That other columns have such numbers says nothing about this one.
      if (found?.kind !== 'number' || found.decimal === given.decimal) return found
      const example = listIn(column, found, file)
      const choices = [{ decimal: found.decimal }]
      return example === undefined ? found : { kind: 'ambiguous', of: 'number', example, choices }
    }
    const formats = all.flatMap(each => (each.kind === 'date' ? each.format : []))
    return dateNotation(column, formats, order, given.order !== undefined)
  })
}

/** What all files of a table agree on. */
export function commonEvidence(files: readonly SampledFile[]): Evidence {
  const all = files.map(file =>
    evidenceIn(
      file.columns.map(column => readingsOf(column, file)),
      file,
    ),
  )
  const isOneDialect = new Set(files.map(({ delimiter }) => delimiter)).size === 1
  const decimal = isOneDialect ? only(all.flatMap(each => each.decimal ?? [])) : undefined
  const order = only(all.flatMap(each => each.order ?? []))
  return { ...(decimal && { decimal }), ...(order && { order }) }
}

/** What the options of a reader say. */
export function givenEvidence(
  marks: { decimal?: string; thousands?: string },
  dateFormat?: string,
): Evidence {
  const decimal = marks.decimal ?? (marks.thousands === ',' ? '.' : undefined)
  return {
    decimal: decimal === '.' || decimal === ',' ? decimal : undefined,
    order: (dateFormat && orderOf(dateFormat)) || undefined,
  }
}

/** Beside decimal commas, a point after the sample can only separate thousands. */
export function withUsualThousands<Marks extends { decimal: string; thousands: string }>(
  marks: Marks,
): Marks {
  return marks.decimal === ',' && marks.thousands === '' ? { ...marks, thousands: '.' } : marks
}

/** The marks as the options of `csv()` name them. */
export function namedMarks({
  decimal,
  thousands,
}: {
  decimal: '.' | ','
  thousands: string
}): NumberNotation {
  if (thousands === '') return { decimal }
  if (thousands === ',' || thousands === '.') return { decimal, thousands }
  return { decimal, thousands: /\s/.test(thousands) ? ' ' : "'" }
}

/** @param spelt Writes an option as the user would. */
export function ambiguityText(
  { of, example, choices }: Ambiguity,
  spelt: (option: Ambiguity['choices'][0]) => string,
): string {
  const sole = of === 'date' ? 'may be in either century' : 'may be a list or a number'
  const doubt = choices.length > 1 ? `has several readings as a ${of}` : sole
  return `${JSON.stringify(example)} ${doubt}. Name its form with ${choices.map(spelt).join(' or ')}`
}

/** The error for using such a column as dates or numbers. @param advice From `ambiguityText`. */
export function ambiguousUse(column: string | number, advice: string): string {
  return `column "${column}" is text, because ${advice}`
}

function only<Value>(values: readonly Value[]): Value | undefined {
  return new Set(values).size === 1 ? values[0] : undefined
}

function evidenceIn(readings: readonly Reading[][], file: SampledFile): Evidence {
  const sure = readings.flatMap((all, at) => (all.length === 1 ? { ...all[0]!, ...file.columns[at]! } : []))
  const decimals = sure.flatMap(each =>
    each.kind === 'number' &&
    each.values.some(value => value.includes(each.decimal)) &&
    listIn(each, each, file) === undefined
      ? each.decimal
      : [],
  )
  // A date that begins with a year of four digits or has a month's name says nothing about the others.
  const orders = sure.flatMap(each =>
    each.kind === 'date' && !/^%Y|%b/i.test(each.format) ? orderOf(each.format) : [],
  )
  // A point wins, because 1,2 may be a list.
  return { decimal: decimals.includes('.') ? '.' : decimals[0], order: only(orders) }
}

function orderOf(format: string): string {
  return (format.replaceAll(/%b/gi, '%m').match(/(?<=%)[dmyY]/g) ?? []).join('').toLowerCase()
}

/** The notations in which all values are numbers or dates. */
function readingsOf({ name = '', values, declared }: SampledColumn, { isSaved }: SampledFile): Reading[] {
  const isDate = (value: string): boolean => dateFormatsOf([value]).length > 0
  if (declared === 'date') {
    const dates = values.filter(value => isDate(value) && !/^\d{4}-/.test(value))
    // The task that meets an odd one reports it, with its line.
    const alike = Map.groupBy(dates, value => value.replaceAll(/[\da-z]+/gi, '0')).values()
    return dateReadings([...alike].sort((a, b) => b.length - a.length)[0] ?? [])
  }
  if (declared === 'number') return numberReadings(values.filter(value => MARKED_NUMBER.test(value)))
  if (VERSION_NAME.test(name) && values.every(value => VERSION.test(value))) return []
  if (values.length > 0 && isDate(values[0]!)) return declared === undefined ? dateReadings(values) : []
  return isSaved || !values.every(value => MARKED_NUMBER.test(value)) ? [] : numberReadings(values)
}

function dateReadings(values: readonly string[]): Reading[] {
  const distinct = [...new Set(values)]
  const month = distinct.some(value => /[a-z]{4}/i.test(value)) ? '%B' : '%b'
  return dateFormatsOf(distinct)
    .filter(format => distinct.every(dateReader(format)))
    .map(format => ({ kind: 'date', format: format.replace('%b', month) }))
}

function numberReadings(values: readonly string[]): Reading[] {
  const marked = values.filter(value => !/^-?(?:0|[1-9]\d*)$/.test(value))
  if (marked.every(value => IP_ADDRESS.test(value))) return []
  // Phone numbers have spaces as well, but neither fractions nor plain numbers beside them.
  if (values.every(value => /^\d+(?:\s\d+)+$/.test(value))) return []
  return (['.', ','] as const).flatMap((decimal): Reading[] => {
    const separator = decimal === '.' ? /[,'’\s]/ : /[.'’\s]/
    const thousands = separator.exec(marked.find(value => separator.test(value)) ?? '')?.[0] ?? ''
    const plain = notationReader(namedMarks({ decimal, thousands }))
    if (!marked.every(value => PLAIN_NUMBER.test(plain(value)))) return []
    return [
      { kind: 'number', decimal, thousands, isWhole: !marked.some(value => /[.e]/i.test(plain(value))) },
    ]
  })
}

function numberNotation(
  { values, declared }: SampledColumn,
  readings: readonly Reading[],
  decimal: Evidence['decimal'],
  { delimiter }: SampledFile,
): Notation | undefined {
  const all = readings.filter(each => each.kind === 'number')
  const [first, second] = all
  if (first === undefined || declared === 'other') return undefined
  const isPlain = first.decimal === '.' && first.thousands === ''
  const fitting = all.find(each => each.decimal === decimal)
  if (fitting !== undefined) return fitting === first && isPlain ? undefined : fitting
  // With spaces or apostrophes between thousands, a whole number is the same in both.
  if (second === undefined || first.thousands === second.thousands) {
    // Only a file from a country with decimal commas makes 1.234.567 more than a code.
    const isUnproven = first.thousands === '.' && delimiter !== ';'
    return isPlain || decimal === '.' || (isUnproven && first.isWhole) ? undefined : first
  }
  if (isPlain && !mayGroupByPoints(values, delimiter)) return undefined
  const example = values.find(value => /[.,]/.test(value))!
  return { kind: 'ambiguous', of: 'number', example, choices: [{ decimal: '.' }, { decimal: ',' }] }
}

/** A value that suggests that the column has lists of whole numbers. Undefined if it has no sign of that, or any value is no list. */
function listIn(
  { values, declared }: SampledColumn,
  { decimal, thousands }: Extract<Reading, { kind: 'number' }>,
  { delimiter }: SampledFile,
): string | undefined {
  if (declared === 'number' || !values.every(value => LIST.test(value))) return undefined
  const lists = values.filter(value => /\D/.test(value))
  if (thousands !== '') {
    // Amounts seldom all begin with three digits, and only those of India have two in the middle.
    const isEven = lists.every(value => /^\d{3}\D/.test(value))
    return isEven || countsUp(lists) ? lists[0] : lists.find(value => /\D\d\d\D/.test(value))
  }
  if (decimal !== ',') return undefined
  const padded = lists.filter(value => value.endsWith('0'))
  const all = new Set(values)
  const merging = padded.find(value => all.has(value.slice(0, -1).replace(/,$/, '')))
  // Programs print a fixed number of places, or no zero after the last digit. People who type between semicolons do neither.
  const isUneven =
    delimiter !== ';' && new Set(lists.map(value => value.length - value.indexOf(','))).size > 1
  // Decimal commas are rare between commas, except in amounts of money.
  const isSorted =
    delimiter === ',' &&
    lists.some(value => !/,\d\d$/.test(value)) &&
    lists.every(value => stepsIn(value)[0]! > 0)
  if (isSorted) return lists[0]
  return merging ?? (isUneven ? padded.find(value => !value.endsWith(',0')) : undefined)
}

/** Whether the items after the first are close neighbours, as in 7,101,102. One amount in a hundred is so by chance. */
function countsUp(lists: readonly string[]): boolean {
  const steps = lists.flatMap(value => stepsIn(value).slice(1))
  return steps.length > 0 && steps.every(step => step > 0 && step < 10)
}

/** The differences between the adjacent items of a list. */
function stepsIn(list: string): number[] {
  const items = list.split(/\D/).map(Number)
  return items.slice(1).map((item, at) => item - items[at]!)
}

/** Spreadsheets write semicolons where commas are decimal. And no program prints both 950 and 1.200 as decimals. */
function mayGroupByPoints(values: readonly string[], delimiter: string | undefined): boolean {
  if (delimiter === ';') return true
  // Commas suggest decimal points, and 2 is of the same size as 1.250.
  const whole = delimiter === ',' ? /^-?\d{2,}$/ : /^-?\d+$/
  return values.some(value => whole.test(value)) && values.some(value => /\.\d\d0$/.test(value))
}

function dateNotation(
  { values }: SampledColumn,
  formats: readonly string[],
  order: string | undefined,
  isOrderGiven: boolean,
): Notation {
  const fitting = formats.filter(format => orderOf(format) === order)
  const left = fitting.length > 0 ? fitting : formats
  const format = left[0]!
  const read = dateReader(format)
  const isFar = (value: string): boolean => (read(value)?.getUTCFullYear() ?? 0) >= DOUBTFUL_YEARS_FROM
  const far = format.includes('%y') && !isOrderGiven ? values.find(isFar) : undefined
  if (left.length === 1 && far === undefined) return { kind: 'date', format }
  const choices = left.map(dateFormat => ({ dateFormat }))
  return { kind: 'ambiguous', of: 'date', example: far ?? values.find(read)!, choices }
}
