import type { TextDecodingOptions } from '../../../../base/content/text-bytes.ts'
import type { BadRecordOptions } from '../bad-record-options.ts'
import { filenameFault } from '../folder-columns.ts'
import type { Evidence } from './csv-notation.ts'
import { dateFormatFault } from './csv-dates.ts'
import { CSV_TYPES, type CsvType, type ValueNotation } from './csv-types.ts'

/**
 * Options of `csv`. With `header`, the delimiter and a title are inferred, and with `types` the notation of numbers and
 * dates. An option replaces that inference.
 */
export interface CsvOptions extends TextDecodingOptions, ValueNotation, BadRecordOptions {
  /**
   * Takes the column names from the first record of each file, so that rows are objects. Duplicate names become `name`
   * and `name_2`, and a missing one `column_3`.
   * @default false
   */
  header?: boolean
  /** Column names for files without a header, so that rows are objects. */
  columns?: readonly string[]
  /**
   * The ASCII character between values. If it is not set and `header` is true, a comma, tab, semicolon or `|` is
   * detected for each file, or taken from a first line such as `sep=;`.
   * @default ','
   */
  delimiter?: string
  /** The ASCII character that encloses values. `''` disables quoting. @default '"' */
  quote?: string
  /**
   * The ASCII character that escapes a quote inside quotes. Pass `'\\'` for files that Spark wrote.
   * @default the quote character
   */
  escape?: string
  /**
   * Set it if quoted values contain newlines. Each file is then one partition, unless it was stored with
   * `format: 'csv'`. With `mode: 'dropMalformed'`, an explicit false ends every record at its line, as in Spark.
   * @default false
   */
  multiLine?: boolean
  /**
   * Adds the partition columns in folder names to each row, as strings or null: `year` for `/sales/year=2025/a.csv`. It
   * requires `header` or `columns`. If it is not set, a file's own column of that name stays.
   * @default true, if rows are objects
   */
  folderColumns?: boolean
  /** Adds the path of each row's file, under this name or `filename`, as in SQL. Rows must be objects. @default false */
  filename?: boolean | string
  /**
   * The types of the columns, by name or by position. `true` infers numbers, booleans and dates from the first 256 KiB
   * of a file, like Spark's `inferSchema`; `007` and integers beyond 2^53 remain strings. With types, an empty value is
   * null except in string columns, a date without a time zone is in UTC, and a value of the wrong type makes its record
   * malformed. Without them, all values are strings.
   * @default false
   */
  types?: boolean | readonly CsvType[] | Readonly<Record<string, CsvType>>
  /** Infers the types of the columns that `types` does not declare, which are otherwise strings. @default false */
  infer?: boolean
  /** Values to read as null in columns of any type, such as `['n/a']`. @default [] */
  nullValues?: readonly string[]
  /**
   * The number of lines to skip at the start of each file; at most 10,000.
   * @default with `header`, the lines of a title above it; otherwise 0
   */
  skip?: number
  /**
   * The number of non-empty rows to skip at the end of each file, such as a total; at most 10,000. They must all be in
   * the file's last partition. Unless it is set, a last row such as `Total` with the sums of the rows above fails the job.
   * @default 0
   */
  skipFooter?: number
  /**
   * Skips rows of only delimiters, and trailing columns that have neither a name nor values.
   * @default true with `header`, except in the `part-` files of a save
   */
  skipEmpty?: boolean
  /**
   * Removes the spaces around names and values, including quoted ones.
   * @default with `header`: for names, and for values if a space follows each delimiter
   */
  trim?: boolean
  /** A `Date` carries the digits after its millisecond, which a save keeps. `'date'` rounds it down for good. */
  dates?: 'date'
}

/** The same in a plan. */
export interface PlannedCsvOptions extends CsvOptions {
  /** A `Date` gets the digits after its millisecond. The plans of 0.8.0 lack this, and round down. */
  keepsRemainders?: boolean
  /** The structure and the notations are inferred. It is not set while any peer has 0.8.0, which would ignore it. */
  infersForm?: boolean
}

/** The types that samples of several files have in common, by the name or the position of the column. */
export type CommonTypes = readonly (readonly [column: string | number, type: CsvType])[]

/** What the samples of all files show together. */
export interface CommonSchema {
  types?: CommonTypes
  evidence?: Evidence
}

export function isInferring({ types, infer }: CsvOptions): boolean {
  return types === true || infer === true
}

/** Why these options cannot be used; undefined if they can. */
export function csvOptionsFault(options: CsvOptions): string | undefined {
  const {
    delimiter,
    quote,
    escape,
    skip = 0,
    skipFooter = 0,
    decimal = '.',
    thousands,
    dateFormat,
    types,
  } = options
  const { nullValues = [] } = options
  for (const [name, character] of Object.entries({ delimiter, escape, ...(quote !== '' && { quote }) }))
    if (character !== undefined && (character.length !== 1 || character.charCodeAt(0) > 0x7f))
      return `${name} is one ASCII character, not ${JSON.stringify(character)}`
  const adding = (['folderColumns', 'filename'] as const).find(name => options[name])
  if (adding !== undefined && options.header !== true && options.columns === undefined)
    return `${adding} needs names of columns: header: true, or columns`
  for (const [name, count] of Object.entries({ skip, skipFooter }))
    if (!Number.isInteger(count) || count < 0 || count > SKIPPED_MAX)
      return `${name} is a whole number from 0 to ${SKIPPED_MAX}, not ${JSON.stringify(count)}`
  if (!['.', ','].includes(decimal)) return `decimal is '.' or ',', not ${JSON.stringify(decimal)}`
  if (thousands !== undefined && (thousands === decimal || ![',', '.', ' ', "'"].includes(thousands)))
    return `thousands is ',', '.', ' ' or "'", and differs from decimal, which is '${decimal}'`
  if (!Array.isArray(nullValues)) return `nullValues is a list, such as ['n/a']`
  const unknown = Object.values(types ?? {}).find(
    type => !CSV_TYPES.some(known => known === (type ?? 'string')),
  )
  if (unknown !== undefined) return `a type is one of ${CSV_TYPES.join(', ')}, not ${JSON.stringify(unknown)}`
  const fault = dateFormat === undefined ? undefined : dateFormatFault(dateFormat)
  return fault === undefined ? filenameFault(options) : `dateFormat: ${fault}`
}

/** Skipped lines and rows are held in memory. */
const SKIPPED_MAX = 10_000
