import { truncate } from '../../../../base/printable.ts'
import { classifyText, isNullMarker, SERIAL_DATES, type TextSummary } from '../../untidy/classifier.ts'
import { dateFormatsOf } from '../../untidy/date-formats.ts'
import { dateReader } from './csv-dates.ts'
import type { NumberNotation } from './csv-numbers.ts'
import type { CsvOptions } from './csv-options.ts'
import { inferType, lenientReaders, strictReaders, type CsvType, type ValueReaders } from './csv-types.ts'

/** The warnings of `csv()` about columns whose inferred type is probably not the intended one. */

/** A column's name, or its zero-based index. */
export type ColumnKey = string | number

/** A job reports one warning per topic, however many files cause it. */
export type CsvWarning = readonly [topic: string, text: string]

/** The first values of a column, without empty ones. */
export interface ColumnSample {
  key: ColumnKey
  values: readonly string[]
}

const NOTATIONS = (
  [
    { thousands: ',' },
    { decimal: ',' },
    { decimal: ',', thousands: '.' },
    { thousands: ' ' },
    { decimal: ',', thousands: ' ' },
    { thousands: "'" },
  ] satisfies NumberNotation[]
).map((notation: NumberNotation) => ({ notation, read: lenientReaders(strictReaders(notation)).number }))

export function columnLabel(key: ColumnKey): string {
  return `column ${typeof key === 'number' ? key + 1 : JSON.stringify(key)}`
}

export function shown(value: string): string {
  return JSON.stringify(truncate(value, 60))
}

/** Options as a program would write them. */
export function spelt(options: object): string {
  const valueOf = (value: unknown): string =>
    typeof value === 'string' && !/['\t]/.test(value) ? `'${value}'` : JSON.stringify(value)
  const entries = Object.entries(options).map(([name, value]) => `${name}: ${valueOf(value)}`)
  return `{ ${entries.join(', ')} }`
}

/** The options that name the type of one column, and infer the others. */
export function typeOption(key: ColumnKey, type: CsvType): string {
  if (typeof key === 'number') return `{ types: [${key > 0 ? '…, ' : ''}'${type}'], infer: true }`
  return `{ types: { ${/^[a-z_]\w*$/i.test(key) ? key : JSON.stringify(key)}: '${type}' }, infer: true }`
}

/** Why a column that was inferred as text looks like something else; undefined if it does not. */
export function textWarning(
  sample: ColumnSample,
  readers: ValueReaders,
  options: CsvOptions,
): CsvWarning | undefined {
  const { key, values } = sample
  const padded = options.trim === undefined ? paddedValue(values, readers) : undefined
  if (padded !== undefined)
    return [
      'csv padding',
      `${columnLabel(key)} has spaces around values, as in ${shown(padded)}. { trim: true } removes them, { trim: false } keeps them`,
    ]
  const cause = otherSpelling(sample, readers) ?? flawAdvice(values, readers)
  if (cause === undefined) return undefined
  const text = `${columnLabel(key)} is read as text, because ${cause}. ${typeOption(key, 'string')} keeps it text`
  return [`csv column ${key}`, text]
}

/** Finds the names in `types` that the header has only in another letter case. */
export function caseWarnings(names: readonly string[], { types }: CsvOptions): CsvWarning[] {
  const typed = typeof types === 'object' && !Array.isArray(types) ? Object.keys(types) : []
  return typed.flatMap((name): CsvWarning[] => {
    const alike = names.find(each => each.toLowerCase() === name.toLowerCase())
    if (alike === undefined || names.includes(name)) return []
    const text = `{ types } names the column ${shown(name)}, but the header spells it ${shown(alike)}`
    return [[`csv column ${name}`, text]]
  })
}

/** Free text often ends with a space. It is padding if it hides a type, is common, or splits one value in two. */
function paddedValue(values: readonly string[], readers: ValueReaders): string | undefined {
  const padded = values.filter(value => value.trim() !== value)
  if (padded.length === 0) return undefined
  const trimmed = values.map(value => value.trim()).filter(value => value !== '')
  if (2 * padded.length >= values.length || inferType(trimmed, readers) !== 'string') return padded[0]
  const all = new Set(values)
  return padded.find(value => all.has(value.trim()))
}

/** The options under which all these values are numbers. There are two for `1,200`. */
export function notationsOf(values: readonly string[]): NumberNotation[] {
  const fitting = NOTATIONS.filter(({ read }) => values.every(value => read(value) !== undefined))
  const byDecimal = Map.groupBy(fitting, ({ notation }) => notation.decimal)
  return Array.from(byDecimal.values(), ([simplest]) => simplest!.notation)
}

/** Finds values such as `+5` or `(5)`, which are read only in a column whose type is declared. */
function otherSpelling({ key, values }: ColumnSample, readers: ValueReaders): string | undefined {
  const odd = values.find(value => readers.number(value) === undefined)
  if (odd === undefined || !/[\d\uff10-\uff19]/.test(odd)) return undefined
  // Phone numbers.
  if (values.every(value => /^\+\d{7,}$/.test(value) || /^\d+$/.test(value))) return undefined
  const lenient = lenientReaders(readers)
  const type = inferType(values, lenient)
  if (type === 'string' || type === undefined) return undefined
  const example = values.find(value => readers[type](value) === undefined) ?? odd
  return `${shown(example)} is an unusual spelling of a ${type}. ${typeOption(key, type)} reads it`
}

/** The values of `dateFormat` under which all these values are dates. There are two for `01/02/2024`. */
export function validDateFormats(values: readonly string[]): string[] {
  return dateFormatsOf(values).filter(format => values.every(dateReader(format)))
}

export function dateFormatOptions(formats: readonly string[]): string {
  return formats.map(format => `{ dateFormat: '${format}' }`).join(' or ')
}

function flawAdvice(values: readonly string[], readers: ValueReaders): string | undefined {
  const flaw = classifyText(summarize(values, readers))
  if (flaw === undefined) return undefined
  const example = shown(flaw.example)
  if (flaw.kind === 'null markers' || flaw.kind === 'strays') return nullAdvice(flaw.values, flaw.type)
  if (flaw.kind === 'dates') {
    const formats = validDateFormats(flaw.values)
    if (formats.length > 0)
      return `it has dates such as ${example}. Read them with ${dateFormatOptions(formats)}`
    if (flaw.formats.length === 0)
      return `it has dates in several formats, such as ${example}, and dateFormat names one`
    const read = dateReader(flaw.formats[0]!)
    const unreadable = flaw.values.find(value => read(value) === undefined) ?? flaw.example
    return `it has dates, but ${dateFormatOptions(flaw.formats.slice(0, 1))} cannot read ${shown(unreadable)}. Convert them in a map()`
  }
  const notations = notationsOf(values.filter(value => !isNullMarker(value)))
  if (notations.length > 0)
    return `it has numbers such as ${example}. Read them with ${notations.map(spelt).join(' or ')}`
  return `its numbers have ${flaw.kind === 'decorated' ? 'a unit' : 'mixed separators'}, as in ${example}. Convert them in a map()`
}

function nullAdvice(values: readonly string[], type: CsvType): string {
  const odd = values.slice(0, 5).map(shown).join(', ')
  return `it has ${odd} among its ${type}s. If that means no value, pass { nullValues: [${odd}] }`
}

function summarize(values: readonly string[], readers: ValueReaders): TextSummary {
  const classOf = (value: string): 'numbers' | 'dates' | 'others' =>
    readers.number(value) !== undefined ? 'numbers' : readers.date(value) !== undefined ? 'dates' : 'others'
  const { numbers = [], dates = [], others = [] } = Object.groupBy(values, classOf)
  return {
    numbers: numbers.length,
    dates: dates.length,
    small: numbers.filter(value => /^\d\d?$/.test(value)).length,
    soleNumber: new Set(numbers).size === 1 ? numbers[0] : undefined,
    others: others.length,
    examples: [...new Set(others)],
  }
}

/** Whether a column of numbers has the serial numbers that spreadsheets use for dates. */
export function serialDateWarning({ key, values }: ColumnSample): CsvWarning | undefined {
  const { name, min, max } = SERIAL_DATES
  if (typeof key === 'number' || !name.test(key)) return undefined
  if (!values.every(value => Number(value) >= min && Number(value) <= max)) return undefined
  const asDates = typeOption(key, 'date').replace(/ }$/, `, dateFormat: 'excel' }`)
  return [
    `csv column ${key}`,
    `${columnLabel(key)} is read as numbers, but ${shown(values[0]!)} looks like a date of a spreadsheet. ${asDates} reads ` +
      `dates, ${typeOption(key, 'number')} numbers`,
  ]
}
