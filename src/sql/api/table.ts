import type { AbortOptions } from '../../base/time/deadline.ts'
import { useCallerStacks } from '../../rdd/call-site.ts'
import type { TableWrite } from '../delta/write/table-write.ts'
import type { CsvSaveOptions } from '../../rdd/io/formats/csv/csv-text.ts'
import type { ParquetSaveOptions, SchemaOptions } from '../../rdd/io/formats/parquet/parquet-bytes.ts'
import { checkOptionsOf } from '../../rdd/known-options.ts'
import { invalid } from '../../rdd/lineage/arguments.ts'
import { deferred } from '../../rdd/lineage/builders.ts'
import type { Lineage } from '../../rdd/lineage/lineage.ts'
import {
  csvSink,
  jsonLinesSink,
  parquetSink,
  tableSink,
  type PartitionOptions,
  type Sink,
} from '../../rdd/lineage/saved-lineage.ts'
import type { Column } from '../../rdd/plan/fragment.ts'
import { beginQuery } from '../../rdd/plan/query-trace.ts'
import type { StorageLevel, StorageLevelName } from '../../rdd/plan/storage-level.ts'
import type { ActionContext, SavedFormat, SqlQuery, SqlStep } from './query-engine.ts'
import { queryRows, saveAsTable, writeToTable, type RowsOpener } from './table-saving.ts'
import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import { Lazy } from '../../rdd/dataset/lazy.ts'
import type { HeldSource } from './named-result.ts'
import { TABLE_OPTIONS } from './option-names.ts'
import { insideOf, RDD } from '../../rdd/dataset/rdd.ts'
import { empty, type ActionOptions } from '../../rdd/dataset/run.ts'
import { save, type CompressedSaveOptions, type SaveOptions } from '../../rdd/dataset/saving.ts'
import { freeUnreachableResults } from './stored-results.ts'
import type { SavedTable, TableSaveOptions } from '../../rdd/dataset/table-sink.ts'

export interface ExplainOptions extends AbortOptions {
  /**
   * Runs all steps but the last, to report their actual sizes and the fullest task of each step. @default false: sizes
   * are estimated, unless an action has run
   */
  analyze?: boolean
}

/** Retains a table's query for other queries to read. Until it is released, all actions return the same rows. */
export let holdQuery: (table: Table<object>) => HeldSource<SqlQuery>

/** The rows of a table's query, for writes to Delta tables. */
export let rowsOf: (table: Table<object>) => RowsOpener

/** Writes the rows of a query to the Delta table at a path of the mesh. */
export function writeTable(
  table: Table<object>,
  path: string,
  options: TableWrite & ActionOptions,
): Promise<SavedTable> {
  return writeToTable(insideOf(table).environment, path, rowsOf(table), options)
}

/**
 * The result of a query: an RDD of row objects with a known schema. Saving it does not convert rows to JavaScript. Its
 * methods reject with SQL_INVALID, SQL_REFUSED, SQL_FAILED, NOT_FOUND, BAD_CONTENT, or any job error.
 */
export class Table<Row extends object = Record<string, unknown>> extends RDD<Row> {
  readonly #newQuery: () => Promise<SqlQuery>
  /** The statement as the user wrote it. */
  readonly #text: string
  #query: Lazy<SqlQuery>
  /** How many registered names and `tables` options refer to this table. */
  #referenceCount = 0

  constructor(environment: DatasetEnvironment, text: string, newQuery: () => Promise<SqlQuery>) {
    super(
      environment,
      deferred([], 'sql', async probe => (await this.#preparedQuery(probe)).rows(probe), text),
      new Set([async options => (await this.#query.get(options)).rowTypes({ runsJobs: false, options })]),
    )
    this.#text = text
    this.#newQuery = newQuery
    this.#query = new Lazy(newQuery)
  }

  static {
    holdQuery = table => {
      table.#replan()
      table.#referenceCount++
      return { source: table.#query, release: Table.#releaser(new WeakRef(table)) }
    }
    rowsOf = table => queryRows(action => table.#preparedQuery(action))
  }

  /** The reference is weak because the table retains every table that its query mentions. */
  static #releaser(reference: WeakRef<Table<object>>): () => void {
    return () => {
      const table = reference.deref()
      if (table !== undefined) {
        table.#referenceCount--
        table.#releaseResult()
      }
      freeUnreachableResults()
    }
  }

  /** The column names and types, in order. Does not run the query. */
  async columns(options: AbortOptions = {}): Promise<readonly Column[]> {
    const action = this.#planningContext(false, options)
    return (await (await this.#query.get(options)).columns(action)).map(({ name, type }) => ({ name, type }))
  }

  /** The output of `explain` as data. */
  async steps({ analyze = false, signal }: ExplainOptions = {}): Promise<SqlStep[]> {
    const action = this.#planningContext(analyze, { signal })
    return await (await this.#preparedQuery(action)).steps(action)
  }

  /** Describes each step of the query: how it is partitioned or why it is not, and the size of its output. */
  override async explain({ analyze = false, signal }: ExplainOptions = {}): Promise<string> {
    const action = this.#planningContext(analyze, { signal })
    return await (await this.#preparedQuery(action)).explain(action)
  }

  /** Runs all steps but the last, because the number depends on their output. */
  override async getNumPartitions(options?: AbortOptions): Promise<number> {
    return (await this.steps({ ...options, analyze: true })).at(-1)!.parts
  }

  /** Pushes a LIMIT into the plan, to avoid needless reading and sorting. */
  override async take(num: number, options?: ActionOptions): Promise<Row[]> {
    if (this.#isCached || num <= 0 || (num | 0) !== num) return await super.take(num, options)
    return await this.#derive<Row>((query, action) => query.rows(action, num)).take(num, options)
  }

  override async first(options?: ActionOptions): Promise<Row> {
    const [row] = await this.take(1, { name: 'first', ...options })
    if (row === undefined) throw empty('first')
    return row
  }

  override async count(options?: ActionOptions): Promise<number> {
    // count() is the usual way to fill a cache, so it has to compute the rows.
    if (this.#isCached) return await super.count(options)
    const counts = await this.#derive<{ rows: number }>((query, action) => query.counts(action)).collect({
      name: 'count',
      ...options,
    })
    return counts.reduce((sum, { rows }) => sum + rows, 0)
  }

  /** Preserves the column types, except that 128-bit integers become DECIMAL(38,0). */
  override async saveAsParquet(
    path: string,
    options?: SaveOptions & PartitionOptions & ParquetSaveOptions,
  ): Promise<void> {
    if (options?.types !== undefined)
      throw invalid('saveAsParquet(): a query has its own types, so cast the columns in its SELECT')
    await this.#save(path, { ...options, format: 'parquet' }, parquetSink(options), options)
  }

  /** Each part file has a header, unless `header` is false. */
  override async saveAsCsv(
    path: string,
    options?: CompressedSaveOptions & PartitionOptions & CsvSaveOptions,
  ): Promise<void> {
    await this.#save(path, { ...options, format: 'csv' }, csvSink(options), options)
  }

  override async saveAsJsonLines(
    path: string,
    options?: CompressedSaveOptions & PartitionOptions,
  ): Promise<void> {
    await this.#save(path, { ...options, format: 'json' }, jsonLinesSink(options), options)
  }

  /** The table gets the types of the query's columns. */
  override async saveAsTable(name: string, options?: TableSaveOptions & SchemaOptions): Promise<SavedTable> {
    if ((options?.columns ?? options?.types) !== undefined)
      throw invalid('saveAsTable(): a query has its own columns, so choose and cast them in its SELECT')
    const { timeZone } = await this.#query.get({ signal: options?.signal })
    return await saveAsTable(insideOf(this).environment, name, rowsOf(this), options, timeZone)
  }

  /** Streams all rows to this process as one file: CSV with a header, JSON lines, or Parquet. */
  bytes(format: SavedFormat['format'], options?: ActionOptions): AsyncGenerator<Uint8Array, void, undefined>
  /** With the options of `saveAsCsv`. */
  bytes(format: 'csv', options?: ActionOptions & CsvSaveOptions): AsyncGenerator<Uint8Array, void, undefined>
  async *bytes(
    format: SavedFormat['format'],
    options: ActionOptions & CsvSaveOptions = {},
  ): AsyncGenerator<Uint8Array, void, undefined> {
    if (!['csv', 'json', 'parquet'].includes(format))
      throw invalid(`bytes() writes 'csv', 'json' or 'parquet', not ${JSON.stringify(format)}`)
    const saved = format === 'csv' ? { ...options, format, partitionBy: [] } : { format }
    const files = this.#derive<Uint8Array>((query, action) => query.files(saved, true, action))
    const chunks = files.toLocalIterator({ name: 'sql', ...options })
    yield* format === 'csv' ? withFirstHeld(chunks) : chunks
  }

  /** A query that is not deterministic is also stored with replicas, so that the table keeps its rows until `unpersist`. */
  override persist(level?: StorageLevel | StorageLevelName): this {
    this.#replan()
    return super.persist(level)
  }

  override unpersist(): this {
    super.unpersist()
    this.#releaseResult()
    freeUnreachableResults()
    return this
  }

  /** Afterwards, saves of the table and queries over it no longer need its input files either. */
  override async checkpoint(path?: string, options: ActionOptions = {}): Promise<this> {
    await this.#pin(options, true)
    return await super.checkpoint(path, options)
  }

  override async localCheckpoint(options: ActionOptions = {}): Promise<this> {
    await this.#pin(options, false)
    return await super.localCheckpoint(options)
  }

  async #pin(given: ActionOptions, isAlways: boolean): Promise<void> {
    const action = this.#planningContext(true, given)
    await (await this.#query.get(action.options)).pin(action, isAlways)
    this.#replan()
  }

  /** For calls that may run steps of the query, but do not deliver its rows. */
  #planningContext(runsJobs: boolean, given: ActionOptions): ActionContext {
    const labels = insideOf(this).environment.runner.labels(given)
    const options = { signal: given.signal, taskTimeoutMs: given.taskTimeoutMs, labels }
    beginQuery(options, this.#text, false)
    return { runsJobs, options }
  }

  /** Returns the query, after pinning its result if the table is cached or registered. */
  async #preparedQuery(action: ActionContext): Promise<SqlQuery> {
    beginQuery(action.options, this.#text)
    const query = await this.#query.get(action.options)
    if (this.#isHeld) await query.pin(action)
    return query
  }

  /** Drops the cached lineage, so that the next action requests it from the query again. */
  #replan(): void {
    delete insideOf(this).lineage.marks.made
  }

  /** Releases the stored result. Queries created while the table was retained still reference it. */
  #releaseResult(): void {
    if (this.#isHeld || this.#query.value?.isStored !== true) return
    this.#query = new Lazy(this.#newQuery)
    this.#replan()
  }

  get #isHeld(): boolean {
    return this.#referenceCount > 0 || this.#isCached
  }

  get #isCached(): boolean {
    const { level, checkpoint } = insideOf(this).lineage.marks
    return level !== undefined || checkpoint !== undefined
  }

  async #save(path: string, saved: SavedFormat, sink: Sink, options?: SaveOptions): Promise<void> {
    const { partitionBy } = sink.layout
    const files = this.#derive((query, action) => query.files({ ...saved, partitionBy }, false, action))
    await save(insideOf(files), path, tableSink(sink, options), options)
  }

  /** Derives another RDD from the same query. */
  #derive<T>(make: (query: SqlQuery, action: ActionContext) => Promise<Lineage>): RDD<T> {
    return new RDD(
      insideOf(this).environment,
      deferred([], 'sql', async probe => make(await this.#preparedQuery(probe), probe), this.#text),
    )
  }
}

/** Delays the CSV header until the first rows arrive, so that a query that fails immediately writes nothing. */
async function* withFirstHeld(chunks: AsyncGenerator<Uint8Array, void>): AsyncGenerator<Uint8Array, void> {
  const first = await chunks.next()
  if (first.done === true) return
  const held = [first.value]
  for await (const chunk of chunks) yield* [...held.splice(0), chunk]
  yield* held
}

useCallerStacks(Table.prototype)
checkOptionsOf<Table<object>>(Table.prototype, TABLE_OPTIONS, table => insideOf(table).environment.onWarning)
