import type { Scan } from '../../rdd/plan/fragment.ts'
import { literal } from './sql-text.ts'

/** Messages spell their advice as the user has called the reader: in SQL, or through `mesh.read`. */

/** The options of `mesh.read` that SQL's readers take with the same values, and their names there. */
export const FILE_ARGUMENTS = { unionByName: 'union_by_name', filename: 'filename' }
export const PARQUET_ARGUMENTS = {
  ...FILE_ARGUMENTS,
  ignoreTableLog: 'ignore_table_log',
  truncateNanoseconds: 'truncate_nanoseconds',
}
const TEXT_ARGUMENTS = {
  ...FILE_ARGUMENTS,
  encoding: 'encoding',
  dateFormat: 'dateformat',
  timestampFormat: 'timestampformat',
  sampleSize: 'sample_size',
}
export const JSON_ARGUMENTS = { ...TEXT_ARGUMENTS, maxObjectSize: 'maximum_object_size' }
export const CSV_ARGUMENTS = {
  ...TEXT_ARGUMENTS,
  header: 'header',
  delimiter: 'delim',
  quote: 'quote',
  escape: 'escape',
  comment: 'comment',
  skip: 'skip',
  skipFooter: 'skip_footer',
  skipEmpty: 'skip_empty_rows',
  nullPadding: 'null_padding',
  nullValues: 'nullstr',
  decimal: 'decimal_separator',
  thousands: 'thousands',
  maxLineSize: 'max_line_size',
}
const SQL_NAMES = {
  ...CSV_ARGUMENTS,
  ...JSON_ARGUMENTS,
  ...PARQUET_ARGUMENTS,
  schema: 'columns',
  types: 'types',
  folderTypes: 'hive_types',
}

/** Arguments of SQL's readers that only `mesh.read` passes. */
export const FRAME_ARGUMENTS = { isFrame: '__frame', dropsMalformed: '__drop_malformed' }

type Option = keyof typeof SQL_NAMES
/** An object has the types of columns. Null is a value that the user has to choose. */
type Value = string | number | boolean | string[] | Record<string, string> | null
/** A message can advise only options that `mesh.read` has. */
export type Advised = Partial<Record<Option, Value>>

export interface ReaderSyntax {
  isFrame: boolean
  /** `skip_footer`, or `skipFooter`. */
  name(option: Option): string
  /** `skip_footer = 1`, or `{ skipFooter: 1 }`. */
  options(advised: Advised): string
  /** `read_csv(path, skip_footer = 1)`, or `read.csv(path, { skipFooter: 1 })`. */
  call(format: Scan['format'], advised: Advised): string
}

interface Literals {
  text: (value: string) => string
  key: (name: string) => string
  object: (entries: string) => string
}

const SQL: Literals = { text: literal, key: literal, object: entries => `{${entries}}` }
const JAVASCRIPT: Literals = {
  text: quoted,
  key: name => (/^[a-z]\w*$/i.test(name) ? name : quoted(name)),
  object: entries => `{ ${entries} }`,
}

export const SQL_SYNTAX: ReaderSyntax = {
  isFrame: false,
  name: option => SQL_NAMES[option],
  options(advised) {
    const names: Record<string, string> = SQL_NAMES
    return Object.entries(advised)
      .map(([option, value]) => `${names[option]} = ${spelt(option, value, SQL)}`)
      .join(', ')
  },
  call: (format, advised) => `read_${format}(path, ${SQL_SYNTAX.options(advised)})`,
}

export const FRAME_SYNTAX: ReaderSyntax = {
  isFrame: true,
  name: option => option,
  options(advised) {
    const entries = Object.entries(advised).map(
      ([option, value]) => `${option}: ${spelt(option, value, JAVASCRIPT)}`,
    )
    return JAVASCRIPT.object(entries.join(', '))
  },
  call: (format, advised) => `read.${format}(path, ${FRAME_SYNTAX.options(advised)})`,
}

export function syntaxOf({ isFrame }: { isFrame?: boolean }): ReaderSyntax {
  return isFrame ? FRAME_SYNTAX : SQL_SYNTAX
}

function spelt(option: string, value: Value, { text, key, object }: Literals): string {
  if (value === null) return '…'
  if (typeof value === 'string') return text(value)
  if (typeof value === 'boolean') return String(value)
  if (typeof value === 'number') return value.toLocaleString('en-US').replaceAll(',', '_')
  if (Array.isArray(value)) return `[${value.map(text).join(', ')}]`
  const entries = Object.entries(value).map(([column, type]) => `${key(column)}: ${text(type)}`)
  // A schema also lists the other columns to read.
  if (option === 'schema') entries.push('…')
  return object(entries.join(', '))
}

function quoted(text: string): string {
  return /['\\\p{Cc}]/u.test(text) ? JSON.stringify(text) : `'${text}'`
}
