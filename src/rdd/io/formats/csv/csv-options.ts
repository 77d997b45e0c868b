import type { TextDecodingOptions } from '../../../../base/content/text-bytes.ts'
import type { BadRecordOptions } from '../bad-record-options.ts'
import { dateFormatFault } from './csv-dates.ts'
import { CSV_TYPES, type CsvType, type ValueNotation } from './csv-types.ts'

export interface CsvOptions extends TextDecodingOptions, ValueNotation, BadRecordOptions {
  /** The first record of each file names the columns: rows are objects. @default false: rows are arrays of strings */
  header?: boolean
  /** Column names for files without a header. */
  columns?: readonly string[]
  /**
   * One character. @default ','. With `header`: the one that a leading `sep=;` line declares, or the first line's tab
   * or semicolon if it has no unquoted comma
   */
  delimiter?: string
  /** One character; '' disables quoting. @default '"' */
  quote?: string
  /** Escapes a quote inside quotes: '\\' in files from Spark. @default the quote, doubled */
  escape?: string
  /** Values may have newlines: a file that was not stored with `format: 'csv'` is then read by one task. @default false */
  multiLine?: boolean
  /**
   * Adds partition columns from folder names: `year` in `/sales/year=2025/a.csv`. Requires column names. @default false
   */
  folderColumns?: boolean
  /**
   * The column types. `true` infers them from the first 256 KiB of each file; ids such as 007 stay strings. Empty
   * values become null, except in string columns. @default false: all values are strings
   */
  types?: boolean | readonly CsvType[] | Readonly<Record<string, CsvType>>
  /** Infers the types of the columns that `types` does not name. @default false: they are text */
  infer?: boolean
  /** Values that mean null, such as 'n/a', in columns of any type. @default none */
  nullValues?: readonly string[]
  /** Lines to skip at the start of each file. @default 0, with a warning about a likely title */
  skip?: number
  /** Rows to skip at the end of each file, not counting empty ones. @default 0, with a warning about a likely total */
  skipFooter?: number
  /** Skips empty rows, and trailing columns without a name or values. @default false, with a warning about them */
  skipEmpty?: boolean
  /** Removes the spaces around names and values. @default false, with a warning where they look like padding */
  trim?: boolean
}

/** The types that samples of several files have in common, by the name or the position of the column. */
export type CommonTypes = readonly (readonly [column: string | number, type: CsvType])[]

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
  if (options.folderColumns === true && options.header !== true && options.columns === undefined)
    return 'folderColumns needs names of columns: header: true, or columns'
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
  return fault === undefined ? undefined : `dateFormat: ${fault}`
}

/** Skipped lines and rows are held in memory. */
const SKIPPED_MAX = 10_000
