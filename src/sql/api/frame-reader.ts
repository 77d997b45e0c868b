import { callSite } from '../../rdd/call-site.ts'
import { insideOf, RDD } from '../../rdd/dataset/rdd.ts'
import type { SchemaOptions } from '../../rdd/io/formats/parquet/parquet-bytes.ts'
import { checkOptions, checkOptionsOf } from '../../rdd/known-options.ts'
import { invalid } from '../../rdd/lineage/arguments.ts'
import type { RowOptions, Scan } from '../../rdd/plan/fragment.ts'
import { isInstant } from '../../rows/types/data-type.ts'
import { parseDeclaredType } from '../../rows/types/declared-types.ts'
import { isSameType, sqlName } from '../../rows/types/duckdb-types.ts'
import type { PostgresReadOptions, PostgresSource } from '../connectors/options.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { folded, identifier } from '../duckdb/sql-text.ts'
import { valueTypeOf } from '../duckdb/sql-types.ts'
import { declaredColumn, type Expr } from '../frame/columns/expr.ts'
import type { UnaryOperation } from '../frame/compiler/step.ts'
import type { UntypedRow } from '../frame/row-types.ts'
import type {
  AnyConversions,
  Conversions,
  ConvertedRow,
  Dates,
  Decimals,
  Integers,
  ObjectRow,
  ValueOptions,
} from '../frame/source-types.ts'
import type { StoredName, StoredRow, StoredTables } from '../frame/stored-tables.ts'
import { DataFrame } from './data-frame.ts'
import { partsOf, type FrameActions } from './frame-actions.ts'
import {
  checkTypes,
  readerCall,
  type CsvReadOptions,
  type JsonReadOptions,
  type ParquetReadOptions,
  type Paths,
  type ReadOptions,
  type Schema,
} from './frame-read-options.ts'
import { tableSource, type FrameContext } from './frame-table.ts'
import { READER_OPTIONS, SQL_CONTEXT_OPTIONS } from './option-names.ts'
import { postgresSource } from './postgres-source.ts'
import type { QueryOptions, TableSource } from './query-engine.ts'
import type { TableRegistry } from './table-registry.ts'
import { Table } from './table.ts'

declare module '../../rdd/dataset/saving/table-sink.ts' {
  interface FrameTypes<Row, Types> {
    options: FrameOptions & { columns?: Types; types?: Types }
    frame: DataFrame<ObjectRow<Row, Types>>
  }
}

type FrameOptions = Pick<SchemaOptions, 'columns' | 'types'> &
  Pick<QueryOptions, 'timeZone' | 'tuning'> & {
    /** Arrays and objects always become lists and structs. */
    nested?: true
  }

/** A DataFrame with the columns of `schema`, or else those of the type argument. */
type ReadFrame<Row extends object, Types, As extends AnyConversions> = DataFrame<
  [Types] extends [never] ? Row : ConvertedRow<Types, As>
>

/**
 * Creates DataFrames, like `spark.read`. Its methods are lazy. Their rows get a type from the option `schema`, or from a
 * type argument, which is not checked. Otherwise the first action checks the names of columns.
 * @example
 * await mesh.fs.put('/read-shops.csv', 'shop,amount\nOslo,12\n')
 * await mesh.read.csv('/read-shops.csv', { schema: { amount: 'INTEGER' } }).collect() // → [ { amount: 12 } ]
 */
export class FrameReader {
  readonly #tables: TableRegistry
  readonly #context: FrameContext

  static {
    checkOptionsOf(FrameReader.prototype, READER_OPTIONS)
  }

  /** @internal */
  constructor(tables: TableRegistry) {
    this.#tables = tables
    this.#context = tables.context
  }

  /** Reads the latest version of a table or view whose columns {@link StoredTables} declares. */
  table<Name extends keyof StoredTables>(
    name: StoredName<Name>,
    options?: ReadOptions<never> & Partial<Record<'version' | keyof ValueOptions, never>>,
  ): DataFrame<StoredRow<Name>>
  /** Reads such a table or view with other types of values. */
  table<
    Name extends keyof StoredTables,
    I extends Integers = Integers,
    D extends Decimals = Decimals,
    T extends Dates = Dates,
  >(
    name: StoredName<Name>,
    options: ReadOptions<never> & ValueOptions<I, D, T> & { version?: never },
  ): DataFrame<ConvertedRow<StoredTables[Name], Conversions<I, D, T>>>
  /** Reads a stored table, or an earlier `version` of it; a view; or a registered name. */
  table<
    Row extends object = UntypedRow,
    const Types extends Schema = never,
    I extends Integers = Integers,
    D extends Decimals = Decimals,
    T extends Dates = Dates,
  >(
    name: string,
    options?: ReadOptions<Types> & ValueOptions<I, D, T> & { version?: number },
  ): ReadFrame<Row, Types, Conversions<I, D, T>>
  table(
    name: string,
    { schema, version, ...options }: ReadOptions & ValueOptions & { version?: number } = {},
  ): DataFrame<object> {
    checkTypes('read.table', 'schema', schema)
    if (typeof name !== 'string' || name === '') throw sqlInvalid('table() takes the name of a table')
    const from = version === undefined ? identifier(name) : `${identifier(name)} AT (VERSION => $1)`
    const settings = version === undefined ? options : { ...options, values: [version] }
    return this.#read('read.table', name, from, settings, schema)
  }

  /** Reads Parquet files, or the directory of a Delta table. */
  parquet<
    Row extends object = UntypedRow,
    const Types extends Schema = never,
    I extends Integers = Integers,
    D extends Decimals = Decimals,
    T extends Dates = Dates,
  >(
    path: Paths,
    options: ParquetReadOptions<Types> & ValueOptions<I, D, T> = {},
  ): ReadFrame<Row, Types, Conversions<I, D, T>> {
    return this.#files('parquet', path, options)
  }

  /** Reads CSV files. Unlike `mesh.csv`, it infers the header and the types, as queries do. */
  csv<
    Row extends object = UntypedRow,
    const Types extends Schema = never,
    I extends Integers = Integers,
    D extends Decimals = Decimals,
    T extends Dates = Dates,
  >(
    path: Paths,
    options: CsvReadOptions<Types> & ValueOptions<I, D, T> = {},
  ): ReadFrame<Row, Types, Conversions<I, D, T>> {
    return this.#files('csv', path, options)
  }

  /** Reads files with a JSON object on each line, or with an array of them. */
  json<
    Row extends object = UntypedRow,
    const Types extends Schema = never,
    I extends Integers = Integers,
    D extends Decimals = Decimals,
    T extends Dates = Dates,
  >(
    path: Paths,
    options: JsonReadOptions<Types> & ValueOptions<I, D, T> = {},
  ): ReadFrame<Row, Types, Conversions<I, D, T>> {
    return this.#files('json', path, options)
  }

  /**
   * Reads a table, view or query of PostgreSQL from one snapshot. The first action copies the rows into the session, over
   * several connections of this program, and later actions read that copy. Only `columns`, `schema` and `where` reduce it.
   * @param url As for `psql`: `postgres://user:password@host/database?sslmode=…`. The PG variables supply what it omits.
   * @throws POSTGRES_FAILED at the first action, also for a value that its type would change
   */
  postgres<
    Row extends object = UntypedRow,
    const Types extends Schema = never,
    I extends Integers = Integers,
    D extends Decimals = Decimals,
    T extends Dates = Dates,
  >(
    url: string,
    source: PostgresSource,
    options?: PostgresReadOptions & Omit<ReadOptions<Types>, 'meshOnly'> & ValueOptions<I, D, T>,
  ): ReadFrame<Row, Types, Conversions<I, D, T>>
  postgres(
    url: string,
    source: PostgresSource,
    options: PostgresReadOptions & Omit<ReadOptions, 'meshOnly'> & ValueOptions = {},
  ): DataFrame<object> {
    const { schema } = options
    checkTypes('read.postgres', 'schema', schema)
    if (typeof source === 'object') checkOptions('read.postgres', source, { query: true })
    const postgres = postgresSource(this.#context.environment, url, source, options)
    return this.#read(
      'read.postgres',
      'postgres',
      'postgres',
      queryOptions(options),
      schema,
      {},
      { postgres },
    )
  }

  #files<Row extends object>(
    format: Scan['format'],
    path: Paths,
    options: CsvReadOptions & ValueOptions,
  ): DataFrame<Row> {
    const { schema, types, header, filename } = options
    const from = readerCall(format, path, options)
    if (schema !== undefined && header === false) checkOrder(schema)
    return this.#read(
      `read.${format}`,
      format,
      from,
      queryOptions(options),
      schema && withFilename(schema, filename),
      types,
    )
  }

  #read<Row extends object>(
    method: string,
    name: string,
    from: string,
    given: QueryOptions,
    schema: Schema | undefined,
    types: Schema = {},
    internal: Record<string, TableSource> = {},
  ): DataFrame<Row> {
    const context = this.#context
    const options = this.#tables.withDefaults(given)
    const sql = sourceSql(from, options, schema)
    const scope = this.#tables.scope(sql, options, true, internal)
    const table = scope.query(sql, scope.options)
    const source = frameOf<UntypedRow>(context, method, name, table)
    // The reader has applied `types`, but gives a TIMESTAMP as a TIMESTAMPTZ.
    const instants = Object.entries(types).filter(([column, type]) =>
      isInstant(parseDeclaredType(column, type)),
    )
    let declared: FrameActions<object> = source
    if (schema !== undefined)
      declared = respelled(source, Object.keys(schema)).select(
        declaredColumns(Object.entries(schema), options),
      )
    else if (instants.length > 0)
      declared = respelled(
        source,
        instants.map(([column]) => column),
      ).withColumns(declaredColumns(instants, options))
    return new DataFrame(context, { ...partsOf(declared).step, method, site: callSite() })
  }
}

function queryOptions(options: ReadOptions & ValueOptions): QueryOptions {
  const { meshOnly = false, tuning = {}, timeZone, integers, decimals, dates } = options
  return {
    meshOnly,
    tuning,
    ...(timeZone !== undefined && { timeZone }),
    ...(integers !== undefined && { integers }),
    ...(decimals !== undefined && { decimals }),
    ...(dates !== undefined && { dates }),
  }
}

/** Whether `integers`, `decimals` or `dates` applies to a declared column. */
function isConverted(column: string, typeName: string, options: RowOptions): boolean {
  const type = parseDeclaredType(column, typeName)
  return !isSameType(type, valueTypeOf(type, options))
}

/** The options convert the result of this query, so the columns that they apply to get their declared types in it. */
function sourceSql(from: string, options: RowOptions, schema: Schema = {}): string {
  const columns = Object.entries(schema)
  if (!columns.some(([column, type]) => isConverted(column, type, options))) return `FROM ${from}`
  const items = columns.map(([column, type]) => {
    const name = identifier(column)
    return isConverted(column, type, options)
      ? `${name}::${sqlName(parseDeclaredType(column, type))} AS ${name}`
      : name
  })
  return `SELECT ${items.join(', ')} FROM ${from}`
}

/** Gives columns the case of their declared names. Readers ignore case, but the steps of a DataFrame do not. */
function respelled(source: DataFrame<UntypedRow>, declared: readonly string[]): DataFrame<UntypedRow> {
  const { context, step } = partsOf(source)
  const spellings = new Map(declared.map(name => [folded(name), name]))
  const expand = (columns: readonly { name: string }[]): UnaryOperation[] => {
    const pairs = columns.map(({ name }) => [name, spellings.get(folded(name)) ?? name] as const)
    const names = new Map(pairs.filter(([found, wanted]) => found !== wanted))
    return names.size === 0 ? [] : [{ op: 'rename', names }]
  }
  return new DataFrame(context, {
    op: 'derived',
    expand,
    inputs: [step],
    method: step.method,
    site: step.site,
  })
}

/** The callback of a step that gives the other columns their declared types. */
function declaredColumns(types: [column: string, type: string][], options: RowOptions) {
  return (e: Record<string, Expr<unknown>>): Record<string, Expr<unknown>> =>
    Object.fromEntries(
      types.map(([column, type]) => [
        column,
        isConverted(column, type, options) ? e[column]! : declaredColumn(e[column]!, column, type),
      ]),
    )
}

/** An object lists keys such as 2024 first, wherever they were written. */
function checkOrder(schema: Schema): void {
  const names = Object.keys(schema)
  const numbers = names.filter(name => /^(?:0|[1-9]\d*)$/.test(name))
  const arePositions = numbers.every((name, position) => name === String(position))
  if (arePositions || names.length === 1) return
  throw sqlInvalid(
    `read.csv(): with header: false, schema names the columns in order, but JavaScript moves the key "${numbers[0]}" ` +
      `to the front of an object, so it would name the first column: use a name such as "_${numbers[0]}", and rename() the column`,
  )
}

function withFilename(schema: Schema, filename: boolean | string = false): Schema {
  if (filename === false) return schema
  const name = filename === true ? 'filename' : filename
  return Object.hasOwn(schema, name) ? schema : { ...schema, [name]: 'VARCHAR' }
}

function frameOf<Row extends object>(
  context: FrameContext,
  method: string,
  name: string,
  table: Table<object>,
): DataFrame<Row> {
  const source = tableSource(name, table)
  return new DataFrame(context, { op: 'source', source, inputs: [], method, site: callSite() })
}

/** Implements `RDD.toDF`. */
export function toFrame<Row extends object>(
  context: FrameContext,
  rdd: RDD<object>,
  { nested = true, ...options }: FrameOptions = {},
): DataFrame<Row> {
  if (!nested)
    throw invalid(
      `toDF() always makes lists and structs: remove nested: false, and declare the columns that are to be JSON text, as in { types: { tags: 'JSON' } }`,
    )
  if (rdd instanceof Table && Object.values(options).some(value => value !== undefined))
    throw sqlInvalid('toDF() of a query takes no options: pass them to sql()')
  if (rdd instanceof Table) return frameOf(context, 'toDF', 'query', rdd)
  const { columns, types, ...settings } = options
  // The names in `tuning` are those of a query.
  checkOptions('toDF', settings, SQL_CONTEXT_OPTIONS.sql[1])
  const { environment, lineage, typeSources } = insideOf(rdd)
  const sources = typeSources
    ?.values()
    .map((source): typeof source => source && (abort => source({ ...abort, asValues: true })))
  const rows = new RDD<object>(environment, lineage, sources && new Set(sources))
  const tables = { rdd: { rows, nested: true, ...(columns && { columns }), ...(types && { types }) } }
  // The bigints of an RDD stay bigints, whatever the default for sources is.
  const integers = environment.integers && ({ integers: 'bigint' } as const)
  return frameOf(
    context,
    'toDF',
    'rdd',
    environment.context().sql('FROM rdd', { ...settings, ...integers, tables }),
  )
}
