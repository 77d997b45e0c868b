import { isDropping, type BadRecordOptions } from '../../rdd/io/formats/bad-record-options.ts'
import type { CsvOptions } from '../../rdd/io/formats/csv/csv-options.ts'
import type { Scan } from '../../rdd/plan/fragment.ts'
import { isInstant, TIMESTAMPTZ } from '../../rows/types/data-type.ts'
import { parseDeclaredType } from '../../rows/types/declared-types.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { literal, literalList } from '../duckdb/sql-text.ts'
import { CSV_ARGUMENTS, FRAME_ARGUMENTS, JSON_ARGUMENTS, PARQUET_ARGUMENTS } from '../duckdb/reader-syntax.ts'
import type { QueryOptions } from './query-engine.ts'

/** The options of `mesh.read`, and the call of SQL's reader that they stand for. */

export type Schema = Readonly<Record<string, string>>
/** A path, which may have wildcards, or several. */
export type Paths = string | readonly string[]

/** The options of all methods of `mesh.read`. DataFrames that are combined must have the same `timeZone`. */
export interface ReadOptions<Types = Schema> extends Pick<QueryOptions, 'timeZone' | 'meshOnly' | 'tuning'> {
  /** Selects these columns and converts them to their SQL types, such as `{ id: 'BIGINT' }`. The rows get their type. */
  schema?: Types
}

/** The options for files. */
export interface FileReadOptions<Types = Schema> extends ReadOptions<Types> {
  /** Matches the columns of files by name, and fills missing ones with NULL. */
  unionByName?: boolean
  /** Adds a column with each row's file, under this name or `filename`. List it in `schema` to have it in the row type. @default false */
  filename?: boolean | string
  /** The SQL types of columns from folder names, such as `{ rate: 'DOUBLE' }` for `rate=9.5`. */
  folderTypes?: Schema
}

/** The options for Parquet files. */
export interface ParquetReadOptions<Types = Schema> extends FileReadOptions<Types> {
  /**
   * Reads the files of a Delta, Iceberg or Hudi table as plain Parquet, with its deleted rows and the old versions of
   * updated rows. Without it, a pattern or folder that has such files fails with SQL_INVALID.
   * @default false
   */
  ignoreTableLog?: boolean
  /**
   * Cuts nanosecond timestamps with a time zone to microseconds. Without it, a query that uses such a column fails with
   * SQL_INVALID if the statistics show further digits, or are missing.
   * @default false
   */
  truncateNanoseconds?: boolean
}

/** The options for JSON and CSV files. */
export interface TextReadOptions<Types = Schema>
  extends FileReadOptions<Types>, Pick<CsvOptions, 'encoding'> {
  /** The format of dates, as for `strptime`: `'%d.%m.%Y'`. */
  dateFormat?: string
  /** The format of timestamps: `'%d.%m.%Y %H:%M'`. */
  timestampFormat?: string
  /** The number of records from which types and keys are inferred, or -1 for all. @default 20480 */
  sampleSize?: number
  /**
   * With `'failFast'`, a malformed record fails the action with BAD_CONTENT. `'dropMalformed'` drops such records, and a
   * warning shows one of them.
   * @default 'failFast'
   */
  mode?: NonNullable<BadRecordOptions['mode']>
}

/** The options for JSON files. */
export interface JsonReadOptions<Types = Schema> extends TextReadOptions<Types> {
  /** The most bytes in a record. @default 16 MiB */
  maxObjectSize?: number
}

/** The options for CSV files. The dialect is inferred unless they give it. */
export interface CsvReadOptions<Types = Schema>
  extends
    TextReadOptions<Types>,
    Pick<CsvOptions, 'quote' | 'escape' | 'skip' | 'nullValues' | 'decimal' | 'thousands'> {
  /** Whether the first row has the column names. With false, `schema` names all columns, in order. */
  header?: boolean
  /** The text between values. */
  delimiter?: string
  /** The SQL types of some columns. Unlike `schema`, it keeps the other columns, and gives the rows no type. */
  types?: Schema
  /** The character that begins a comment. @default none */
  comment?: string
  /**
   * The number of lines to skip at the end of each file; at most 100. Unless it is set, a last row such as `Total` with
   * the sums of the rows above fails the query.
   */
  skipFooter?: number
  /**
   * Skips rows of only delimiters, and last columns that have neither a name nor values.
   * @default true below a header, except in the `part-` files of a save
   */
  skipEmpty?: boolean
  /** Fills records that have too few values with NULL. @default false */
  nullPadding?: boolean
  /** The most bytes in a record. @default 2 MB */
  maxLineSize?: number
}

/** An item of FROM that reads the files. @throws SQL_INVALID */
export function readerCall(format: Scan['format'], path: Paths, options: CsvReadOptions): string {
  const method = `read.${format}`
  const paths = [path].flat()
  if (paths.length === 0 || paths.some(each => typeof each !== 'string'))
    throw sqlInvalid(`${method}() takes a path or a list of paths`)
  const items = Object.entries({ ...CSV_ARGUMENTS, ...JSON_ARGUMENTS, ...PARQUET_ARGUMENTS }).flatMap(
    ([option, name]) => {
      const value: unknown = Reflect.get(options, option)
      return value === undefined ? [] : `${name} = ${argumentOf(method, option, value)}`
    },
  )
  items.push(
    ...typeArguments(format, options),
    ...modeArguments(format, options),
    `${FRAME_ARGUMENTS.isFrame} = true`,
  )
  return `read_${format}(${[literalList(paths), ...items].join(', ')})`
}

/** @throws SQL_INVALID */
export function checkTypes(method: string, option: string, types: Schema | undefined): void {
  if (types === undefined) return
  if (Object(types) !== types || Array.isArray(types) || Object.keys(types).length === 0)
    throw sqlInvalid(`${method}(): ${option} gives the SQL type of each column, as in { id: 'BIGINT' }`)
}

function typeArguments(format: Scan['format'], { schema, types, folderTypes }: CsvReadOptions): string[] {
  const method = `read.${format}`
  for (const [option, given] of Object.entries({ schema, types, folderTypes }))
    checkTypes(method, option, given)
  if (format === 'parquet')
    return typesArgument('hive_types', { ...holdingFractions(schema), ...folderTypes })
  const twice = Object.keys(types ?? {}).find(name => Object.hasOwn(schema ?? {}, name))
  if (twice !== undefined)
    throw sqlInvalid(`${method}(): schema and types both declare "${twice}": give its type in schema only`)
  // Text is parsed as the declared type, since a conversion of the inferred one would turn 1.50 into '1.5'.
  const declared = typesArgument(schema === undefined ? 'types' : 'schema', { ...schema, ...types })
  return [...declared, ...typesArgument('hive_types', folderTypes)]
}

/** A TIMESTAMP is read with its zone, because SQL's would drop an offset. */
function typesArgument(argument: string, types: Schema = {}): string[] {
  const entries = Object.entries(types).map(([name, typeName]) => {
    const type = parseDeclaredType(name, typeName)
    return `${literal(name)}: ${literal(sqlName(isInstant(type) ? TIMESTAMPTZ : type))}`
  })
  return entries.length === 0 ? [] : [`${argument} = {${entries.join(', ')}}`]
}

/** The columns to declare for partition folders too, whose fractions would otherwise get a warning. */
function holdingFractions(schema: Schema = {}): Schema {
  const entries = Object.entries(schema).filter(([name, typeName]) => {
    const { kind } = parseDeclaredType(name, typeName)
    return kind === 'float' || kind === 'decimal' || kind === 'text'
  })
  return Object.fromEntries(entries)
}

function modeArguments(format: Scan['format'], { mode = 'failFast' }: TextReadOptions): string[] {
  if (typeof mode !== 'string' || !/^(?:failFast|dropMalformed)$/i.test(mode))
    throw sqlInvalid(`read.${format}(): mode is 'failFast' or 'dropMalformed', not ${JSON.stringify(mode)}`)
  if (!isDropping({ mode })) return []
  const dropping = `${FRAME_ARGUMENTS.dropsMalformed} = true`
  return format === 'csv' ? [dropping, 'ignore_errors = true'] : [dropping]
}

function argumentOf(method: string, option: string, value: unknown): string {
  if (typeof value === 'string') return literal(value)
  if (typeof value === 'boolean' || Number.isInteger(value)) return JSON.stringify(value)
  if (Array.isArray(value) && value.every(each => typeof each === 'string')) return literalList(value)
  throw sqlInvalid(`${method}(): ${option} is a string, a boolean, an integer or a list of strings`)
}
