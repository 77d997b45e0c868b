import { callSite } from '../../rdd/call-site.ts'
import { insideOf, RDD } from '../../rdd/dataset/rdd.ts'
import type { CsvOptions } from '../../rdd/io/formats/csv/csv-options.ts'
import type { SchemaOptions } from '../../rdd/io/formats/parquet/parquet-bytes.ts'
import { checkOptionsOf } from '../../rdd/known-options.ts'
import { isInstant, TIMESTAMPTZ } from '../../rows/types/data-type.ts'
import { parseDeclaredType } from '../../rows/types/declared-types.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { literal, literalList } from '../duckdb/sql-text.ts'
import { declaredColumn, type Expr } from '../frame/columns/expr.ts'
import type { UntypedRow } from '../frame/row-types.ts'
import type { ObjectRow, SchemaRow } from '../frame/source-types.ts'
import type { StoredName, StoredRow, StoredTables } from '../frame/stored-tables.ts'
import { DataFrame } from './data-frame.ts'
import { partsOf } from './frame-actions.ts'
import { tableSource, type FrameContext } from './frame-table.ts'
import { CSV_ARGUMENTS, READER_OPTIONS } from './option-names.ts'
import type { QueryOptions } from './query-engine.ts'
import { Table } from './table.ts'

declare module '../../rdd/dataset/table-sink.ts' {
  interface FrameTypes<Row, Types> {
    options: FrameOptions & { columns?: Types; types?: Types }
    frame: DataFrame<ObjectRow<Row, Types>>
  }
}

type Schema = Readonly<Record<string, string>>
/** A path, which may have wildcards, or several. */
type Paths = string | readonly string[]
type FrameOptions = Pick<SchemaOptions, 'columns' | 'types'> & Pick<QueryOptions, 'timeZone' | 'tuning'>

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
}

/** The options for JSON and CSV files. */
export interface TextReadOptions<Types = Schema> extends FileReadOptions<Types> {
  /** The format of dates, as for `strptime`: `'%d.%m.%Y'`. */
  dateFormat?: string
  /** The format of timestamps: `'%d.%m.%Y %H:%M'`. */
  timestampFormat?: string
}

/** The options for CSV files. The dialect is inferred unless they give it. */
export interface CsvReadOptions<Types = Schema>
  extends
    TextReadOptions<Types>,
    Pick<CsvOptions, 'quote' | 'escape' | 'skip' | 'encoding' | 'nullValues' | 'decimal' | 'thousands'> {
  /** Whether the first row has the column names. With false, `schema` names all columns, in order. */
  header?: boolean
  /** The text between values. */
  delimiter?: string
}

/** A DataFrame with the columns of `schema`, or else those of the type argument. */
type ReadFrame<Row extends object, Types> = DataFrame<[Types] extends [never] ? Row : SchemaRow<Types>>

/**
 * Creates DataFrames, like `spark.read`. Its methods are lazy. Their rows get a type from the option `schema`, or from a
 * type argument, which is not checked. Otherwise the first action checks the names of columns.
 * @example
 * await mesh.fs.put('/read-shops.csv', 'shop,amount\nOslo,12\n')
 * await mesh.read.csv('/read-shops.csv', { schema: { amount: 'INTEGER' } }).collect() // → [ { amount: 12 } ]
 */
export class FrameReader {
  readonly #context: FrameContext

  static {
    checkOptionsOf(FrameReader.prototype, READER_OPTIONS, reader => reader.#context.environment.onWarning)
  }

  /** @internal */
  constructor(context: FrameContext) {
    this.#context = context
  }

  /** Reads the latest version of a table or view whose columns {@link StoredTables} declares. */
  table<Name extends keyof StoredTables>(
    name: StoredName<Name>,
    options?: ReadOptions<never> & { version?: never },
  ): DataFrame<StoredRow<Name>>
  /** Reads a stored table, or an earlier `version` of it; a view; or a registered name. */
  table<Row extends object = UntypedRow, const Types extends Schema = never>(
    name: string,
    options?: ReadOptions<Types> & { version?: number },
  ): ReadFrame<Row, Types>
  table(name: string, { schema, ...options }: ReadOptions & { version?: number } = {}): DataFrame<object> {
    checkSchema('read.table', schema)
    const table = this.#context.environment.context().table(name, options)
    return frameOf(this.#context, 'read.table', name, table, schema)
  }

  /** Reads Parquet files, or the directory of a Delta table. */
  parquet<Row extends object = UntypedRow, const Types extends Schema = never>(
    path: Paths,
    options: FileReadOptions<Types> = {},
  ): ReadFrame<Row, Types> {
    return this.#files('parquet', path, options)
  }

  /** Reads CSV files. Unlike `mesh.csv`, it infers the header and the types, as queries do. */
  csv<Row extends object = UntypedRow, const Types extends Schema = never>(
    path: Paths,
    options: CsvReadOptions<Types> = {},
  ): ReadFrame<Row, Types> {
    return this.#files('csv', path, options)
  }

  /** Reads files with a JSON object on each line, or with an array of them. */
  json<Row extends object = UntypedRow, const Types extends Schema = never>(
    path: Paths,
    options: TextReadOptions<Types> = {},
  ): ReadFrame<Row, Types> {
    return this.#files('json', path, options)
  }

  #files<Row extends object>(format: string, path: Paths, options: CsvReadOptions): DataFrame<Row> {
    const { schema, header, filename, timeZone, meshOnly = false, tuning = {} } = options
    const method = `read.${format}`
    const paths = [path].flat()
    checkSchema(method, schema)
    if (schema !== undefined && header === false) warnOfOrder(schema, this.#context)
    if (paths.length === 0 || paths.some(each => typeof each !== 'string'))
      throw sqlInvalid(`${method}() takes a path or a list of paths`)
    const items = Object.entries(CSV_ARGUMENTS).flatMap(([option, name]) => {
      const value: unknown = Reflect.get(options, option)
      return value === undefined ? [] : `${name} = ${argumentOf(method, option, value)}`
    })
    // Text is parsed as the declared type, since a conversion of the inferred one would turn 1.50 into '1.5'.
    if (schema !== undefined && format !== 'parquet') items.push(schemaOption(schema))
    if (schema !== undefined && format === 'parquet') items.push(...folderOptions(schema))
    const text = `FROM read_${format}(${[literalList(paths), ...items].join(', ')})`
    const settings = { meshOnly, tuning, ...(timeZone !== undefined && { timeZone }) }
    const table = this.#context.environment.context().sql(text, settings)
    return frameOf(this.#context, method, format, table, schema && withFilename(schema, filename))
  }
}

function checkSchema(method: string, schema: Schema | undefined): void {
  if (schema === undefined) return
  if (Object(schema) !== schema || Object.keys(schema).length === 0)
    throw sqlInvalid(`${method}(): schema gives the SQL type of each column, as in { id: 'BIGINT' }`)
}

/** An object lists keys such as 2024 first, wherever they were written. */
function warnOfOrder(schema: Schema, { environment }: FrameContext): void {
  const names = Object.keys(schema)
  const numbers = names.filter(name => /^(?:0|[1-9]\d*)$/.test(name))
  const arePositions = numbers.every((name, position) => name === String(position))
  if (arePositions || names.length === 1) return
  environment.onWarning(
    `read.csv(): with header: false, schema names the columns in order, but JavaScript moves the key "${numbers[0]}" ` +
      `to the front of an object, so it names the first column: use a name such as "_${numbers[0]}", and rename() the column`,
  )
}

/** A TIMESTAMP is read with its zone, because SQL's would drop an offset. */
function schemaOption(schema: Schema): string {
  const entries = Object.entries(schema).map(([name, typeName]) => {
    const type = parseDeclaredType(name, typeName)
    return `${literal(name)}: ${literal(sqlName(isInstant(type) ? TIMESTAMPTZ : type))}`
  })
  return `schema = {${entries.join(', ')}}`
}

/** Declares the numbers and texts of the schema for partition folders too, whose fractions would otherwise get a warning. */
function folderOptions(schema: Schema): string[] {
  const entries = Object.entries(schema).flatMap(([name, typeName]) => {
    const type = parseDeclaredType(name, typeName)
    const holdsFractions = type.kind === 'float' || type.kind === 'decimal' || type.kind === 'text'
    return holdsFractions ? `${literal(name)}: ${literal(sqlName(type))}` : []
  })
  return entries.length === 0 ? [] : [`hive_types = {${entries.join(', ')}}`]
}

function withFilename(schema: Schema, filename: boolean | string = false): Schema {
  if (filename === false) return schema
  const name = filename === true ? 'filename' : filename
  return Object.hasOwn(schema, name) ? schema : { ...schema, [name]: 'VARCHAR' }
}

function argumentOf(method: string, option: string, value: unknown): string {
  if (typeof value === 'string') return literal(value)
  if (typeof value === 'boolean' || Number.isInteger(value)) return JSON.stringify(value)
  if (Array.isArray(value) && value.every(each => typeof each === 'string')) return literalList(value)
  throw sqlInvalid(`${method}(): ${option} is a string, a boolean, an integer or a list of strings`)
}

function frameOf<Row extends object>(
  context: FrameContext,
  method: string,
  name: string,
  table: Table<object>,
  schema?: Schema,
): DataFrame<Row> {
  const call = { method, site: callSite() }
  const step = { op: 'source', source: tableSource(name, table), inputs: [], ...call } as const
  if (schema === undefined) return new DataFrame(context, step)
  const selected = new DataFrame<UntypedRow>(context, step).select((e: Record<string, Expr<unknown>>) =>
    Object.fromEntries(
      Object.entries(schema).map(([column, type]) => [column, declaredColumn(e[column]!, column, type)]),
    ),
  )
  return new DataFrame(context, { ...partsOf(selected).step, ...call })
}

/** Implements `RDD.toDF`. */
export function toFrame<Row extends object>(
  context: FrameContext,
  rdd: RDD<object>,
  options: FrameOptions = {},
): DataFrame<Row> {
  if (rdd instanceof Table && Object.keys(options).length > 0)
    throw sqlInvalid('toDF() of a query takes no options: pass them to sql()')
  if (rdd instanceof Table) return frameOf(context, 'toDF', 'query', rdd)
  const { columns, types, ...settings } = options
  const { environment, lineage, typeSources } = insideOf(rdd)
  const sources = typeSources
    ?.values()
    .map((source): typeof source => source && (abort => source({ ...abort, asValues: true })))
  const rows = new RDD<object>(environment, lineage, sources && new Set(sources))
  const tables = { rdd: { rows, nested: true, ...(columns && { columns }), ...(types && { types }) } }
  return frameOf(context, 'toDF', 'rdd', environment.context().sql('FROM rdd', { ...settings, tables }))
}
