import type { AbortOptions } from '../../base/time/deadline.ts'
import { DatasetContext, environmentOf, type DatasetOptions } from '../../rdd/dataset/context.ts'
import { insideOf, RDD } from '../../rdd/dataset/rdd.ts'
import { reportRefusedWrite } from '../../rdd/dataset/saving/watched-write.ts'
import type { ParquetOptions } from '../../rdd/io/formats/parquet/parquet-options.ts'
import { checkOptions, checkOptionsOf } from '../../rdd/known-options.ts'
import { checkChoice, invalid } from '../../rdd/lineage/arguments.ts'
import type { Lineage } from '../../rdd/lineage/lineage.ts'
import type { MirroredTable, PostgresMirrorOptions, PostgresSource } from '../connectors/options.ts'
import { parquetSource } from '../delta/read/parquet-source.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { identifier } from '../duckdb/sql-text.ts'
import { QueryFiles } from '../execution/query-files.ts'
import type { UntypedRow } from '../frame/row-types.ts'
import type {
  DefaultIntegers,
  StoredName,
  StoredOptions,
  StoredRow,
  StoredTables,
} from '../frame/stored-tables.ts'
import type { ConnectionState } from '../sources/connection-state.ts'
import type { FileBatch, NewFilesOptions } from '../streams/files/options.ts'
import type { StreamFile } from '../streams/files/stream-files.ts'
import type { Batch, StreamOptions } from '../streams/batch.ts'
import type { ChangeType, TableChangesOptions } from '../streams/changes/options.ts'
import type { NewRangesOptions, RangeBatch } from '../streams/ranges/options.ts'
import type { NewRowsOptions, RowBatch } from '../streams/rows/options.ts'
import type { DataFrame } from './data-frame.ts'
import type { StreamStatus } from '../streams/list-streams.ts'
import { execute, queryHost, type ExecuteOptions, type StatementResult } from './execute.ts'
import { FrameActions } from './frame-actions.ts'
import { FrameReader, toFrame } from './frame-reader.ts'
import { SQL_CONTEXT_OPTIONS } from './option-names.ts'
import type { DeclaredRow, Preview, QueryOrigin } from './query-engine.ts'
import {
  TableRegistry,
  type SqlOptions,
  type TableContent,
  type TableOptions,
  type WorkersOf,
} from './table-registry.ts'
import { deltaTableSink, type HostOf } from './saving/table-saving.ts'
import type { Table } from './table.ts'
import type { Udf } from './udf.ts'

declare module '../../rdd/dataset/context.ts' {
  interface ExtendedContext extends SqlContext {}

  interface ContextExtension {
    /** @internal */
    readonly connection: ConnectionState
    /** Runs the queries that a save needs, such as those for `replaceWhere` and auto compaction. @internal */
    readonly hostOf: HostOf
    /** @internal */
    readonly queryFiles: QueryFiles
    /** @internal */
    readonly hasShortPath: boolean
    /** @internal */
    readonly pinsRows: (options: AbortOptions) => Promise<boolean>
  }
}

const PARQUET_VALUES = {
  integers: ['bigint', 'number'],
  decimals: ['number', 'string'],
  dates: ['date'],
  binary: ['bytes', 'string'],
} as const

type AnyColumns = NonNullable<SqlOptions['columns']>

export interface SqlContextOptions extends DatasetOptions {
  /** Returns the number of workers of each peer, by which queries are partitioned. @default one worker */
  workers?: WorkersOf
  /** The input of the queries that run in this process. The caller closes it. @internal */
  queryFiles?: QueryFiles
  /** The default of `tuning.shortPath`. Without peers there is no job worth saving. @internal */
  hasShortPath?: boolean
  /** Whether a query may read an RDD's rows without replicas. Without peers there are none to save. @internal */
  pinsRows?: (options: AbortOptions) => Promise<boolean>
}

/** A batch of `tableChanges`. */
export interface ChangeBatch<
  Row extends object = UntypedRow,
  Type extends ChangeType = 'insert' | 'delete',
> extends Batch {
  /** The changed rows, of which there is at least one. Without `keys`, an update is a delete and an insert. */
  readonly rows: DataFrame<Row & { _change_type: Type; _commit_version: bigint }>
}

/** Adds SQL queries and tables to the context of RDDs, as Spark's SparkSession does to SparkContext. */
export class SqlContext extends DatasetContext {
  readonly #environment = environmentOf(this)
  readonly #tables: TableRegistry

  static {
    checkOptionsOf(SqlContext.prototype, SQL_CONTEXT_OPTIONS, (context, call) =>
      reportRefusedWrite(context.#environment, call),
    )
  }

  /** @internal */
  constructor(options: SqlContextOptions) {
    super(options, {
      context: () => this,
      tableSink: deltaTableSink,
      toFrame: (rdd, given) => toFrame(this.#tables.context, rdd, given),
      hostOf: (text, timeZone, action) =>
        queryHost(this.#environment, this.#tables.scope(text, { timeZone }), action),
      queryFiles: options.queryFiles ?? new QueryFiles(),
      hasShortPath: options.hasShortPath ?? false,
      pinsRows: options.pinsRows ?? (async () => false),
      connection: {
        user: { isReader: false },
        fixedVersions: undefined,
        inputListener: undefined,
        tablesOfResults: new Map(),
        workbooks: undefined,
        inputCopies: { inUse: new Set(), kept: new Map(), keptBytes: 0 },
        advisedCompaction: new Set(),
        fences: new Map(),
        committed: new Map(),
        advisedVectors: new Set(),
      },
    })
    this.#tables = new TableRegistry(this.#environment, options.workers)
  }

  /** Creates DataFrames from tables and files, as in `mesh.read.table('events')`. */
  get read(): FrameReader {
    return new FrameReader(this.#tables)
  }

  /**
   * Reads Parquet files, or the directory of a Delta table, as row objects. Lazy; does not shuffle. Each stored
   * partition gives one RDD partition, with the row groups that start in it. 64-bit integers become bigints.
   * @example
   * await mesh.sql('select 7 as n').saveAsParquet('/read-parquet')
   * await mesh.parquet('/read-parquet').collect() // → [ { n: 7 } ]
   */
  parquet<T = Record<string, unknown>>(
    path: string | readonly string[],
    options: ParquetOptions = {},
  ): RDD<T> {
    for (const name of ['integers', 'decimals', 'dates', 'binary'] as const)
      checkChoice('parquet', name, options[name], PARQUET_VALUES[name])
    const { lineage, types } = parquetSource(path, this.#tables.withDefaults(options), this.#environment)
    return new RDD(this.#environment, lineage, new Set([types]))
  }

  /**
   * Creates a query whose rows get their type from `columns`. That type omits `null`. Lazy; the plan decides whether it
   * shuffles.
   * @example
   * await mesh.sql('select 7 as n', { columns: { n: 'number' } }).map(row => row.n + 1).collect() // → [ 8 ]
   */
  sql<Result extends object, Columns extends AnyColumns>(
    text: string,
    options: SqlOptions & { columns: Columns },
  ): Table<DeclaredRow<Columns, Result>>
  /**
   * Creates a query in DuckDB's dialect over files (`FROM '/sales/*.parquet'`), stored tables and registered names.
   * Lazy, so the first action reports errors; the plan decides whether it shuffles. It takes one query and never
   * writes; `execute` runs other statements.
   *
   * The text can name any file that this program can read, and everyone who can list jobs can see it. Pass untrusted or
   * secret input as `values`.
   * @example
   * await mesh.fs.put('/sql-sales.csv', 'shop,amount\nOslo,12\nRome,5\n')
   * const query = mesh.sql(`select shop from '/sql-sales.csv' where amount > $1`, { values: [10] })
   * await query.collect() // → [ { shop: 'Oslo' } ]
   */
  sql<Result extends object = Record<string, unknown>>(
    text: string,
    options?: SqlOptions<NoInfer<Result>>,
  ): Table<Result>
  sql(text: string, options: SqlOptions = {}): Table {
    const scope = this.#tables.scope(text, this.#tables.withDefaults(options), true)
    return scope.query(text, scope.options)
  }

  /** Reads a table whose rows get their type from `columns`. That type omits `null`. Lazy, like the other overload. */
  table<Result extends object, Columns extends AnyColumns>(
    name: string,
    options: TableOptions & { columns: Columns },
  ): Table<DeclaredRow<Columns, Result>>
  /** Reads the latest version of a table or view whose columns {@link StoredTables} declares. Lazy, like the others. */
  table<Name extends keyof StoredTables, Integers extends 'bigint' | 'number' = DefaultIntegers>(
    name: StoredName<Name>,
    options?: TableOptions & StoredOptions<Integers>,
  ): Table<StoredRow<Name, Integers extends 'number' ? number : bigint>>
  /**
   * Reads a stored table, a view or a registered name, as `FROM name` does. Lazy; only the plan of a view or registered
   * query may shuffle. It keeps reading the version that its first action found, so call it again to see later writes.
   * @example
   * await mesh.execute('create table read_shops as select 1 as id; insert into read_shops values (2)')
   * await mesh.table('read_shops').count() // → 2
   * await mesh.table('read_shops', { version: 0 }).count() // → 1
   */
  table<Result extends object = Record<string, unknown>>(
    name: string,
    options?: TableOptions<NoInfer<Result>>,
  ): Table<Result>
  table(name: string, { version, ...options }: TableOptions = {}): Table {
    if (typeof name !== 'string' || name === '') throw sqlInvalid('table() takes the name of a table')
    if (version === undefined) return this.sql(`FROM ${identifier(name)}`, options)
    return this.sql(`FROM ${identifier(name)} AT (VERSION => $1)`, { ...options, values: [version] })
  }

  /**
   * Runs a script of SQL statements now, and returns the result of the last one. The plans decide whether they shuffle.
   * Each statement commits on its own, and the first failure ends the script. A final query is lazy: it is the result's
   * `table`. The text can replace or drop any table and overwrite any directory, so pass untrusted input as `values`.
   * @example
   * await mesh.execute('create table executed (shop text, amount int)')
   * const { rowCount } = await mesh.execute('insert into executed values ($1, $2)', { values: ['Oslo', 12] })
   * rowCount // → 1
   */
  async execute<Result extends object = Record<string, unknown>>(
    text: string,
    options: ExecuteOptions<NoInfer<Result>> = {},
  ): Promise<StatementResult<Result>> {
    return await execute<Result>(this.#environment, this.#tables, text, this.#tables.withDefaults(options))
  }

  /** Yields the changes of a table whose columns {@link StoredTables} declares. */
  tableChanges<Name extends keyof StoredTables>(
    table: StoredName<Name>,
    options: TableChangesOptions & { keys?: undefined },
  ): AsyncIterable<ChangeBatch<StoredRow<Name>>>
  /** Yields the changes of a declared table, with updates if `keys` is given. */
  tableChanges<Name extends keyof StoredTables>(
    table: StoredName<Name>,
    options: StreamOptions | TableChangesOptions,
  ): AsyncIterable<ChangeBatch<StoredRow<Name>, ChangeType>>
  /**
   * Yields a stored table's content as inserts, and then the rows that its commits insert and delete, in batches. The
   * checkpoint records the progress. A batch shuffles only for commits that both add and remove files. The table may
   * also be a path, in the mesh or in S3.
   * @example
   * await mesh.execute('create table changed_shops as select 1 as id')
   * for await (const batch of mesh.tableChanges('changed_shops', { checkpoint: 'shops' }))
   *   await batch.rows.saveAsTable('shop_history', { mode: 'append', ...batch.txn })
   * await mesh.table('shop_history').count() // → 1
   */
  tableChanges<Row extends object = UntypedRow>(
    table: string,
    options: TableChangesOptions & { keys?: undefined },
  ): AsyncIterable<ChangeBatch<Row>>
  /** With `keys`, an update yields an `update_preimage` and an `update_postimage`, at the cost of a second shuffle. */
  tableChanges<Row extends object = UntypedRow>(
    table: string,
    options: TableChangesOptions,
  ): AsyncIterable<ChangeBatch<Row, ChangeType>>
  async *tableChanges(
    table: string,
    options: TableChangesOptions = { checkpoint: '' },
  ): AsyncIterable<Batch> {
    const { tableChanges } = await import('./query-engine.ts')
    const { files, connection, onWarning: warn } = this.#environment
    const frameOf = (sql: string, origin: QueryOrigin): ChangeBatch<object>['rows'] =>
      toFrame(
        this.#tables.context,
        this.#tables.scope(sql, {}).query(sql, this.#tables.withDefaults({}), origin),
      )
    yield* tableChanges({ files, connection, warn, frameOf }, table, options)
  }

  /**
   * Yields the files of a pattern that the checkpoint has not processed, in batches. A batch is done when the loop asks
   * for the next. Until then it comes again with the same `txn`, so each table takes it once. It runs no job, except for
   * `validate`.
   * @example
   * await mesh.fs.put('/new-1.jsonl', '{"n":1}\n')
   * for await (const batch of mesh.newFiles('/new-*.jsonl', { checkpoint: 'load-new' }))
   *   await mesh.jsonLines(batch.paths).saveAsTable('new_rows', { mode: 'append', ...batch.txn })
   * await mesh.table('new_rows').count() // → 1
   */
  async *newFiles(pattern: string, options: NewFilesOptions): AsyncGenerator<FileBatch, void, undefined> {
    const { batchLoop, NewFiles } = await import('./query-engine.ts')
    const { files, connection, onWarning: warn } = this.#environment
    const given = { ...options }
    yield* batchLoop(
      { files, connection, warn },
      await NewFiles.create(this.#environment, pattern, given),
      given,
    )
  }

  /**
   * Yields the rows whose key a result table lacks, in batches that are spread over all workers. The loop's body appends
   * a row for each key. That table is the only state, so a run continues where any earlier one has stopped, and deleting
   * rows makes them new again. The source is computed and shuffled once, before the first batch. One loop at a time can
   * fill a table, and one that was replaced can no longer add rows to it.
   * @throws PLAN_INVALID for a NULL or duplicate key, CHECKPOINT_HELD
   * @example
   * const words = mesh.parallelize([{ word: 'whale' }, { word: 'sea' }])
   * for await (const batch of mesh.newRows(words, { key: 'word', missingIn: 'word_lengths' }))
   *   await batch.rows.map(({ word }) => ({ word, n: word.length })).saveAsTable('word_lengths', { mode: 'append' })
   * await mesh.table('word_lengths').count() // → 2
   */
  async *newRows<Row extends object>(
    source: RDD<Row> | DataFrame<Row>,
    options: NewRowsOptions<NoInfer<Row>>,
  ): AsyncGenerator<RowBatch<Row>, void, undefined> {
    const rows: unknown = source instanceof FrameActions ? source.rdd : source
    if (!(rows instanceof RDD))
      throw invalid(
        `newRows() takes an RDD, a DataFrame or a query, as in newRows(mesh.table('pages'), options)`,
      )
    const dataset = insideOf(rows)
    if (dataset.environment !== this.#environment)
      throw invalid('newRows(): the source belongs to another connection')
    const { newRows } = await import('./query-engine.ts')
    const rowsOf = (sql: string, origin: QueryOrigin): Lineage =>
      insideOf(this.#tables.scope(sql, {}).query(sql, { dates: 'date' }, origin)).lineage
    yield* newRows<Row>({ ...this.#tables.context, rowsOf }, dataset, { ...options })
  }

  /**
   * Yields the offsets of a partitioned log, such as a Kafka topic, that the checkpoint has not processed. The loop's body
   * reads their records. A batch comes again with the same ranges and `txn` until it is done, so each table takes it once.
   * It runs no job.
   * @param source A name for the log, which the checkpoint is tied to and `shoal streams` shows.
   * @throws SOURCE_CHANGED if the log lacks a partition or the offsets that come next, CHECKPOINT_HELD
   * @example
   * const bounds = () => [{ key: 'a', start: 0n, end: 5n }]
   * const batches = await Array.fromAsync(mesh.newRanges('counter', { checkpoint: 'count', bounds, maxOffsets: 3 }))
   * batches[1].ranges // → [ { key: 'a', start: 3n, end: 5n } ]
   */
  async *newRanges(source: string, options: NewRangesOptions): AsyncGenerator<RangeBatch, void, undefined> {
    const { newRanges } = await import('./query-engine.ts')
    const { files, connection, onWarning: warn } = this.#environment
    yield* newRanges({ files, connection, warn }, source, { ...options })
  }

  /**
   * Makes a table equal to one snapshot of a table in PostgreSQL, in one commit. Later calls fetch only the rows that have
   * been written since, if the source has a primary key, and also apply deletes. It needs only SELECT. It runs jobs, which
   * may shuffle.
   * @param url As for `read.postgres`.
   * @throws POSTGRES_FAILED; ALREADY_EXISTS for a table that it has not created
   */
  async mirrorPostgres(
    url: string,
    source: PostgresSource,
    options: PostgresMirrorOptions,
  ): Promise<MirroredTable> {
    if (typeof source === 'object') checkOptions('mirrorPostgres', source, { query: true })
    const environment = this.#environment
    const { mirrorPostgres } = await import('../connectors/index.ts')
    return await mirrorPostgres(
      {
        environment,
        hostOf: (tables, action) => queryHost(environment, this.#tables.scope('', {}, false, tables), action),
      },
      url,
      source,
      { ...options },
    )
  }

  /**
   * Lists the stored tables and views, sorted by name, as SHOW TABLES does. It runs no job.
   * @example
   * await mesh.execute('create view listed_view as select 1 as n')
   * const stored = await mesh.storedTables()
   * stored.find(({ name }) => name === 'listed_view')?.type // → 'view'
   */
  async storedTables(options: AbortOptions = {}): Promise<
    {
      /** The name that queries use. */
      name: string
      /** Whether it is a table or a view. */
      type: 'table' | 'view'
      /** The directory of a table; null for a view. */
      path: string | null
    }[]
  > {
    const { visibleNames } = await import('./query-engine.ts')
    const { files, connection } = this.#environment
    return await visibleNames(files, connection.user, options)
  }

  /** Lists the checkpoints of all loops of batches, as `shoal streams` does. It runs no job. */
  async streams(options: AbortOptions = {}): Promise<StreamStatus[]> {
    const { listStreams } = await import('../streams/list-streams.ts')
    return await listStreams(this.#environment.files, options)
  }

  /**
   * Lists the files that a checkpoint of `newFiles` has set aside, and those of its unfinished batch. It runs no job.
   * @throws NOT_FOUND
   */
  async streamFiles(
    name: string,
    options: AbortOptions & {
      /** Lists processed files too. @default false */
      all?: boolean
    } = {},
  ): Promise<StreamFile[]> {
    const { streamFiles } = await import('../streams/files/stream-files.ts')
    return await streamFiles(this.#environment.files, name, options)
  }

  /**
   * Sets a file aside that is waiting or in the unfinished batch, until it is retried or its content changes. A running
   * loop does so before its next batch. It runs no job. @throws NOT_FOUND, PLAN_INVALID for a processed file
   */
  async skipStreamFile(name: string, path: string, options: AbortOptions = {}): Promise<void> {
    const { skipFile } = await import('../streams/files/stream-files.ts')
    await skipFile(this.#environment.files, name, path, options)
  }

  /**
   * Makes a checkpoint forget a file that it has set aside, so that its loop takes it as new. It runs no job.
   * @throws NOT_FOUND, PLAN_INVALID if a table may have the file's rows
   */
  async retryStreamFile(
    name: string,
    path: string,
    options: AbortOptions & {
      /** Also for a file that was loaded. Its earlier rows stay in the tables. @default false */
      force?: boolean
    } = {},
  ): Promise<void> {
    const { retryFile } = await import('../streams/files/stream-files.ts')
    await retryFile(this.#environment.files, name, path, options)
  }

  /** Moves a checkpoint to the trash. @throws NOT_FOUND, CHECKPOINT_HELD while a live program holds it */
  async removeStream(name: string, options: AbortOptions = {}): Promise<void> {
    const { removeStream } = await import('../streams/list-streams.ts')
    await removeStream(this.#environment.files, name, options)
  }

  /**
   * Gives a path, a query, a DataFrame or an RDD of objects a case-insensitive name for this connection's queries, like a temporary
   * view in Spark. Lazy. A query is computed in full when it is first read, and keeps that result while it is
   * registered. An RDD gets the column types that a save would infer, so its numbers are DOUBLE unless you declare
   * them.
   * @example
   * mesh.registerTable('words', mesh.parallelize([{ word: 'whale' }, { word: 'sea' }]))
   * await mesh.sql('select min(word) as word from words').collect() // → [ { word: 'sea' } ]
   */
  registerTable(name: string, content: TableContent): void {
    this.#tables.register(name, content)
  }

  /**
   * Removes a registered name. Returns false if there was none.
   * @example
   * mesh.registerTable('removed', mesh.sql('select 1 as n'))
   * mesh.unregisterTable('removed') // → true
   */
  unregisterTable(name: string): boolean {
    return this.#tables.unregister(name)
  }

  /**
   * Gives a result of `udf` a case-insensitive name for this connection's later queries. Lazy: a query that calls it is
   * refused if DuckDB has a function of that name.
   * @example
   * mesh.registerFunction('twice', udf('INTEGER', (n: number) => 2 * n))
   * await mesh.sql('select twice(4) as n').collect() // → [ { n: 8 } ]
   */
  registerFunction(name: string, fn: Udf): void {
    this.#tables.registerFunction(name, fn)
  }

  /**
   * Removes a registered function. Returns false if there was none.
   * @example
   * mesh.unregisterFunction('never_registered') // → false
   */
  unregisterFunction(name: string): boolean {
    return this.#tables.unregisterFunction(name)
  }

  /**
   * Lists the registered names. `storedTables` lists the tables of the mesh.
   * @example
   * mesh.registerTable('trips', '/trips/*.parquet')
   * mesh.tables().find(({ name }) => name === 'trips')?.source // → '/trips/*.parquet'
   */
  tables(): {
    /** The registered name. */
    name: string
    /** Its path, `a query` or `a dataset`. */
    source: string
  }[] {
    return this.#tables.list()
  }
}

/** The first rows of a file or directory of the mesh, for the web UI. They are read in this process, without a job. */
export async function previewOf(context: SqlContext, path: string, signal: AbortSignal): Promise<Preview> {
  const { preview } = await import('./query-engine.ts')
  return await preview(path, environmentOf(context), signal)
}
