import { dateReader } from './csv-dates.ts'
import { readNumber, type NumberNotation } from './csv-numbers.ts'
import type { CsvOptions } from './csv-options.ts'
import {
  INFERRED_TYPES,
  inferType,
  lenientReaders,
  strictReaders,
  type CsvType,
  type ValueReaders,
} from './csv-types.ts'

/** Finds columns whose inferred type is probably not what their author meant, and words the warning. */

/** A column's name, or its position from 0 on. */
export type ColumnKey = string | number

/** A warning. A job gives one for each topic, however many files have the fault. */
export type Doubt = readonly [topic: string, text: string]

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

const DAY_FORMATS = [
  ...['%d/%m/', '%m/%d/', '%d.%m.', '%d-%m-', '%m-%d-', '%d %b ', '%d-%b-'].flatMap(day => [
    `${day}%Y`,
    `${day}%y`,
  ]),
  '%Y/%m/%d',
  '%Y.%m.%d',
  '%Y-%m-%d',
  '%b %d, %Y',
  '%b %d %Y',
  '%d. %b %Y',
  '%Y年%m月%d日',
]
const TIME_FORMATS = [
  '',
  ' %H:%M',
  ' %H:%M:%S',
  ' %H:%M:%S.%f',
  ' %I:%M %p',
  ' %I:%M:%S %p',
  ', %H:%M',
  ', %H:%M:%S',
]
const DATE_LIKE = /^(?:\d{1,4}[-./ 年]+\w{1,9}[-./ 月]\d|[a-z]{3,9} \d\d?,? \d{4})/i
/** It would pass for `%d.%m.%y`. */
const VERSION = /^(?:\d\.\d+|\d+\.\d)\.\d\d$/
/** Compiled when a column first looks like dates. */
let dateFormats: { format: string; read: (text: string) => unknown }[] | undefined

const DATE_NAME = /(?:^|[\W_])(?:date|day|datum)(?:$|[\W_])|[a-z]Date$|_(?:at|on)$/i
/** The serial numbers of the years 1970 to 2050. */
const SERIALS = { min: 25_569, max: 55_153 } as const
const MISSING = /^(?:n\/?a|n\.a\.|null|none|nil|\\N|[-–—?.]|--|#[A-Z/0]+[!?]?|\s+)$/i
const UNIT =
  /^[-(]?(?:\p{Sc}|EUR|USD|GBP|CHF)\s?|\s?(?:\p{Sc}|%|EUR|USD|GBP|CHF)\)?$|\s(?:[kcm]?[gmls]|h|min|pcs|°[CF]|[kmg]B)$/iu
/** One word with a digit, such as a house number or an id with leading zeros: such columns are text on purpose. */
const CODE = /^[+\w/-]*\d[\w/-]*$/
/** Fewer values do not make a rule to which one value is the exception. */
const RULE_VALUES_MIN = 3

export function columnLabel(key: ColumnKey): string {
  return `column ${typeof key === 'number' ? key + 1 : JSON.stringify(key)}`
}

export function shown(value: string): string {
  return JSON.stringify(value.length > 60 ? `${value.slice(0, 60)}…` : value)
}

/** The options that name the type of one column, and infer the others. */
export function typeOption(key: ColumnKey, type: CsvType): string {
  if (typeof key === 'number') return `{ types: [${key > 0 ? '…, ' : ''}'${type}'], infer: true }`
  return `{ types: { ${/^[a-z_]\w*$/i.test(key) ? key : JSON.stringify(key)}: '${type}' }, infer: true }`
}

/** Why a column that was inferred as text looks like something else; undefined if it does not. */
export function doubtAboutText(
  sample: ColumnSample,
  readers: ValueReaders,
  options: CsvOptions,
): Doubt | undefined {
  const { key, values } = sample
  const padded = options.trim === undefined ? paddedValue(values, readers) : undefined
  if (padded !== undefined)
    return paddingDoubt(`${columnLabel(key)} has spaces around values, as in ${shown(padded)}`)
  const cause = otherSpelling(sample, readers) ?? otherDates(values, readers) ?? exception(values, readers)
  if (cause === undefined) return undefined
  const text = `${columnLabel(key)} is read as text, because ${cause}. ${typeOption(key, 'string')} keeps it text`
  return [`csv column ${key}`, text]
}

export function paddingDoubt(finding: string): Doubt {
  return ['csv padding', `${finding}. { trim: true } removes them, { trim: false } keeps them`]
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

function otherSpelling({ key, values }: ColumnSample, readers: ValueReaders): string | undefined {
  const odd = values.find(value => readers.number(value) === undefined)
  if (odd === undefined || !/[\d\uff10-\uff19]/.test(odd)) return undefined
  // Phone numbers.
  if (values.every(value => /^\+\d{7,}$/.test(value) || /^\d+$/.test(value))) return undefined
  const lenient = lenientReaders(readers)
  const type = inferType(values, lenient)
  if (type !== 'string' && type !== undefined) {
    const example = values.find(value => readers[type](value) === undefined) ?? odd
    return `${shown(example)} is an unusual spelling of a ${type}. ${typeOption(key, type)} reads it`
  }
  const notations = notationsOf(values)
  if (notations.length > 0)
    return `it has numbers such as ${shown(odd)}. Read them with ${notations.map(notationOption).join(' or ')}`
  const bare = (value: string): string => value.replace(UNIT, '')
  if (UNIT.test(odd) && notationsOf(values.map(bare)).length > 0)
    return `its numbers have a unit, as in ${shown(odd)}. Convert them in a map()`
  return undefined
}

export function notationOption(notation: NumberNotation): string {
  const options = Object.entries(notation).map(
    ([name, value]) => `${name}: ${value === "'" ? `"'"` : `'${value}'`}`,
  )
  return `{ ${options.join(', ')} }`
}

/** The values of `dateFormat` under which all these values are dates. There are two for `01/02/2024`. */
export function dateFormatsOf(values: readonly string[]): string[] {
  if (!values.every(value => DATE_LIKE.test(value) && !VERSION.test(value))) return []
  dateFormats ??= DAY_FORMATS.flatMap(day =>
    TIME_FORMATS.map(time => ({ format: day + time, read: dateReader(day + time) })),
  )
  return dateFormats
    .filter(({ read }) => values.every(value => read(value) !== undefined))
    .map(({ format }) => format)
}

export function dateFormatOptions(formats: readonly string[]): string {
  return formats.map(format => `{ dateFormat: '${format}' }`).join(' or ')
}

function otherDates(values: readonly string[], readers: ValueReaders): string | undefined {
  if (!values.every(value => DATE_LIKE.test(value))) return undefined
  const odd = values.filter(value => readers.date(value) === undefined)
  if (odd.length === 0) return undefined
  const formats = dateFormatsOf(odd)
  if (formats.length > 0)
    return `it has dates such as ${shown(odd[0]!)}. Read them with ${dateFormatOptions(formats)}`
  const isMixed = odd.slice(0, 100).every(value => dateFormatsOf([value]).length > 0)
  return isMixed
    ? `it has dates in several formats, such as ${shown(odd[0]!)}, and dateFormat names one`
    : undefined
}

/** Markers of missing values, or one stray value, in a column that has a type otherwise. */
function exception(values: readonly string[], readers: ValueReaders): string | undefined {
  for (const type of INFERRED_TYPES) {
    const markers = new Set<string>()
    const strays = new Set<string>()
    let fitting = 0
    for (const value of values) {
      if (strays.has(value) || markers.has(value)) continue
      if (readers[type](value) !== undefined) fitting++
      else (MISSING.test(value) ? markers : strays).add(value)
      if (strays.size > 1) break
    }
    const [stray] = strays
    if (fitting === 0 || strays.size > 1) continue
    const isRule = fitting >= Math.max(RULE_VALUES_MIN, values.length / 2)
    if (stray !== undefined && (!isRule || (type === 'number' && CODE.test(stray)))) continue
    const odd = [...strays, ...markers].slice(0, 5).map(shown).join(', ')
    return `it has ${odd} among its ${type}s. If that means no value, pass { nullValues: [${odd}] }`
  }
  return undefined
}

/** Programs print an exponent with a sign, or after a fraction. Without both, `12E3` is more likely a code. */
export function doubtAboutCodes({ key, values }: ColumnSample): Doubt | undefined {
  const code = values.find(value => /^\d+E\d+$/.test(value))
  if (code === undefined) return undefined
  return [
    `csv column ${key}`,
    `${columnLabel(key)} is read as numbers, but ${shown(code)} may be a code. ${typeOption(key, 'string')} keeps it text, ` +
      `${typeOption(key, 'number')} reads numbers`,
  ]
}

/** Whether a column of numbers has the serial numbers that spreadsheets use for dates. */
export function doubtAboutSerials({ key, values }: ColumnSample): Doubt | undefined {
  if (typeof key === 'number' || !DATE_NAME.test(key)) return undefined
  if (!values.every(value => Number(value) >= SERIALS.min && Number(value) <= SERIALS.max)) return undefined
  const asDates = typeOption(key, 'date').replace(/ }$/, `, dateFormat: 'excel' }`)
  return [
    `csv column ${key}`,
    `${columnLabel(key)} is read as numbers, but ${shown(values[0]!)} looks like a date of a spreadsheet. ${asDates} reads ` +
      `dates, ${typeOption(key, 'number')} numbers`,
  ]
}

/** Matches `1.200`, which is 1.2 or 1200. */
export const POINT_OR_THOUSANDS = /^-?[1-9]\d{0,2}\.\d{3}$/

/** The decimal separator that the columns of a file prove, if any. A point wins: `1,2` may be a list. */
export function provenDecimal(samples: readonly ColumnSample[]): '.' | ',' | undefined {
  const provesPoint = ({ values }: ColumnSample): boolean =>
    values.some(value => value.includes('.') && !POINT_OR_THOUSANDS.test(value)) &&
    values.every(value => readNumber(value) !== undefined)
  const provesComma = ({ values }: ColumnSample): boolean => {
    const notations = values.some(value => value.includes(',')) ? notationsOf(values) : []
    return notations.length === 1 && notations[0]!.decimal === ','
  }
  return samples.some(provesPoint) ? '.' : samples.some(provesComma) ? ',' : undefined
}
