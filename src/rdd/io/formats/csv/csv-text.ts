import { types } from 'node:util'
import { remainderOf } from '../../../../base/values/date-remainder.ts'
import type { ByteWriter } from '../../../../rows/index.ts'
import { escapeFormula } from '../formulas.ts'
import { jsonText, numberText } from '../json-text.ts'
import { isRecord, inferSchema, shallowCopy, type RowSchema } from '../schema/row-schema.ts'
import { DELIMITERS } from './csv-structure.ts'

/** Options for writing CSV. */
export interface CsvSaveOptions {
  /** Starts each part file with the column names, which are `column_1`, `column_2`, … for array rows. @default false */
  header?: boolean
  /**
   * The names and order of the columns. Other properties of the rows are omitted. Declaring them saves a pass over the
   * rows.
   * @default inferred from the rows
   */
  columns?: readonly string[]
  /** The character between values. @default ',' */
  delimiter?: string
  /** The character that encloses a value which contains a delimiter, a quote or a newline. @default '"' */
  quote?: string
  /**
   * Puts an apostrophe before strings and column names that begin with `=`, `+`, `-`, `@`, a tab or a carriage return,
   * so that spreadsheets do not evaluate them. Numbers are unchanged, including the string `-5`. All other readers see
   * the apostrophe as part of the value.
   * @default false
   */
  escapeFormulas?: boolean
}

/** Save options with resolved columns. */
export interface CsvLayout extends CsvSaveOptions {
  /** The columns were inferred, so a row with another one is an error: the user did not choose to omit it. */
  isComplete?: boolean
}

/** Takes the columns from an inferred schema. @throws TypeError if object rows are mixed with others */
export function csvLayout(options: CsvSaveOptions, { columns, longest }: RowSchema): CsvLayout {
  if (options.columns !== undefined) return options
  if (columns.length > 0) {
    if (longest >= 0) throw mixedRows()
    return { ...options, columns: columns.map(([name]) => name), isComplete: true }
  }
  if (options.header !== true || longest < 0) return options
  return { ...options, columns: Array.from({ length: longest }, (_, i) => `column_${i + 1}`) }
}

const SHORT_TEXT_UNITS = 64
const [POINT, ZERO] = [0x2e, 0x30]

/**
 * Formats array or object rows as RFC 4180 CSV, ending each record with `\n`. null and undefined are empty, dates are
 * ISO 8601, and other objects are JSON.
 */
export function csvFormatter(given: CsvLayout, output: ByteWriter): (rows: Iterable<unknown>) => void {
  const { delimiter = ',', quote = '"', header = false, escapeFormulas = false } = given
  const special = anyOf([delimiter, quote])
  // Readers may take any of these in the header for the delimiter.
  const specialInHead = anyOf([delimiter, quote, ...DELIMITERS])
  const isPlain = new Uint8Array(0x80).map((_, code) => (special.test(String.fromCharCode(code)) ? 0 : 1))
  const hasPlainNumbers = !special.test('.0123456789')
  const write = (text: string): void =>
    text.length === 1 && text.charCodeAt(0) < 0x80
      ? output.byte(text.charCodeAt(0))
      : output.text(text, 'utf8', Buffer.byteLength(text))
  const quoted = (text: string): string => quote + text.replaceAll(quote, quote + quote) + quote
  const record = (values: readonly unknown[], needsQuotes: RegExp): void => {
    const start = output.length
    for (let i = 0; i < values.length; i++) {
      const value = values[i]
      if (i > 0) write(delimiter)
      if (typeof value === 'number' && hasPlainNumbers && writeDecimal(output, value)) continue
      let text = textOf(value, layout.columns?.[i] ?? i)
      if (escapeFormulas && typeof value !== 'number') text = escapeFormula(text)
      if (needsQuotes === special && writePlain(output, text, isPlain)) continue
      write(needsQuotes.test(text) ? quoted(text) : text)
    }
    // Readers would skip an empty line.
    write(output.length === start ? `${quote}${quote}\n` : '\n')
  }
  let layout = given
  let valuesOf = rowReader(layout)
  let isHeadDue = header
  return chunk => {
    let rows = chunk
    if (layout.columns === undefined) {
      // The plans that old releases stored have no inferred columns.
      const copies = Array.from(chunk, shallowCopy)
      rows = copies
      if (copies.length > 0) layout = csvLayout(given, inferSchema(copies))
      valuesOf = rowReader(layout)
    }
    const { columns } = layout
    if (isHeadDue && columns !== undefined) {
      record(columns, specialInHead)
      isHeadDue = false
    }
    for (const row of rows) record(valuesOf(row), special)
  }
}

/** Also matches a leading byte-order mark, which readers would strip unless it is quoted. */
function anyOf(characters: readonly string[]): RegExp {
  const escaped = characters.map(character => character.replaceAll(/[\\\]^-]/g, String.raw`\$&`))
  return new RegExp(`^\ufeff|[${escaped.join('')}\\r\\n]`)
}

/** A primitive that is written as the value would be. */
export function csvValue(value: unknown, column: string | number): unknown {
  if (typeof value === 'function' || typeof value === 'symbol') return null
  return typeof value === 'object' && value !== null ? textOf(value, column) : value
}

function textOf(value: unknown, column: string | number): string {
  switch (typeof value) {
    case 'string':
      return value
    case 'number':
      return numberText(value)
    case 'bigint':
    case 'boolean':
      return String(value)
    case 'object': {
      if (value === null) return ''
      if (isUsualDate(value)) return isoText(value)
      const json = jsonText(value, OPERATOR, [column])
      // Dates, bytes and other values that become JSON strings are written without the JSON quotes.
      return json.startsWith('"') ? (JSON.parse(json) as string) : json
    }
    default:
      return ''
  }
}

/** Copies short ASCII text that needs no quotes, faster than a native call. For other text it writes nothing. */
function writePlain(output: ByteWriter, text: string, isPlain: Uint8Array): boolean {
  if (text.length > SHORT_TEXT_UNITS) return false
  const start = output.length
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at)
    if (unit >= 0x80 || isPlain[unit] === 0) break
    output.byte(unit)
  }
  if (output.length - start < text.length) output.rewind(start)
  return output.length - start === text.length
}

/** Writes a non-negative integer of up to 15 digits, or a decimal of up to 9 and 6, as `String` would but without a string. */
function writeDecimal(output: ByteWriter, value: number): boolean {
  const scale = Number.isInteger(value) ? 1 : 1e6
  let rest = Math.round(value * scale)
  if (value < 0 || rest >= 1e15 || rest / scale !== value) return false
  let power = scale
  while (power * 10 <= rest) power *= 10
  for (; power >= scale || rest > 0; power /= 10) {
    if (power * 10 === scale) output.byte(POINT)
    const digit = Math.floor(rest / power)
    output.byte(ZERO + digit)
    rest -= digit * power
  }
  return true
}

function isUsualDate(value: object): value is Date {
  if (!types.isDate(value) || value.toJSON !== Date.prototype.toJSON || remainderOf(value) !== 0) return false
  return value.getUTCFullYear() >= 1_000 && value.getUTCFullYear() <= 9_999
}

/** Several times faster than `toISOString`. */
function isoText(date: Date): string {
  const day = `${date.getUTCFullYear()}-${padded(date.getUTCMonth() + 1)}-${padded(date.getUTCDate())}`
  const time = `${padded(date.getUTCHours())}:${padded(date.getUTCMinutes())}:${padded(date.getUTCSeconds())}`
  return `${day}T${time}.${padded(date.getUTCMilliseconds(), 3)}Z`
}

function padded(value: number, digits = 2): string {
  return String(value).padStart(digits, '0')
}

function rowReader({ columns, isComplete = false }: CsvLayout): (row: unknown) => readonly unknown[] {
  const known = isComplete ? new Set(columns) : undefined
  return row => {
    if (!isRecord(row)) {
      if (known !== undefined && row !== null && row !== undefined) throw mixedRows()
      const values = Array.isArray(row) ? row : [row]
      return columns === undefined ? values : filled(values, columns.length)
    }
    if (columns === undefined) throw mixedRows()
    if (known === undefined) return columns.map(name => row[name])
    const names = Object.keys(row)
    // Most rows have exactly the columns, in their order.
    if (names.length === columns.length && names.every((name, i) => name === columns[i]))
      return Object.values(row)
    const other = names.find(name => !known.has(name))
    if (other !== undefined) throw unknownColumn(other)
    return columns.map(name => row[name])
  }
}

function mixedRows(): TypeError {
  return new TypeError(
    `${OPERATOR}(): some elements are objects, whose values have names, and others are none: map them to rows of one kind, ` +
      `or name the columns, saveAsCsv(path, { columns: ['id', …] })`,
  )
}

function filled(row: readonly unknown[], length: number): readonly unknown[] {
  if (row.length > length)
    throw new TypeError(
      `${OPERATOR}(): an element has ${row.length} values where there are ${length} columns`,
    )
  return row.length === length ? row : Array.from({ length }, (_, i) => row[i])
}

function unknownColumn(name: string): TypeError {
  return new TypeError(
    `${OPERATOR}(): a row has a column ${JSON.stringify(name)} that the first rows lack: name the columns to write, ` +
      `saveAsCsv(path, { columns: [${JSON.stringify(name)}, …] })`,
  )
}

const OPERATOR = 'saveAsCsv'
