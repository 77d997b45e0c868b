import type { AbortOptions } from '../../base/deadline.ts'
import { tellAtCaller } from '../../rdd/call-site.ts'
import type { TableWrite, WrittenTable } from '../delta/write/table-write.ts'
import type { CsvSaveOptions } from '../../rdd/io/formats/csv/csv-text.ts'
import type { ParquetSaveOptions } from '../../rdd/io/formats/parquet/parquet-bytes.ts'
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
import { queryRows, saveAsTable, writeToTable } from './table-saving.ts'
import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import { Lazy } from '../../rdd/dataset/lazy.ts'
import type { HeldSource } from './named-result.ts'
import { TABLE_OPTIONS } from './option-names.ts'
import { insideOf, RDD } from '../../rdd/dataset/rdd.ts'
import { empty, type ActionOptions } from '../../rdd/dataset/run.ts'
import { save, type PackedSaveOptions, type SaveOptions } from '../../rdd/dataset/saving.ts'
import { freeUnreachableResults } from './stored-results.ts'
import type { TableSaveOptions, TypedColumns } from '../../rdd/dataset/table-sink.ts'

export interface ExplainOptions extends AbortOptions {
  /** Runs all steps but the last, to report their real sizes and the fullest task of each step. @default false: sizes are guessed, unless an action has run */
  analyze?: boolean
}

/** The query of a table, for queries that read it. Until it is released, all actions of the table give the same rows. */
export let holdQuery: (table: Table<object>) => HeldSource

/** Writes the rows of a query to the Delta table at a path of the mesh. Undefined if it exists, and the mode is 'ignore'. */
export let writeTable: (
  table: Table<object>,
  path: string,
  options: TableWrite & ActionOptions,
) => Promise<WrittenTable | undefined>

/**
 * The result of a query: an RDD of objects by column, which knows its columns and is saved without rows in JavaScript.
 * Its methods reject with SQL_INVALID, SQL_REFUSED, SQL_FAILED, NOT_FOUND and BAD_CONTENT, beside the errors of any job.
 */
export class Table<Row extends object = Record<string, unknown>> extends RDD<Row> {
  readonly #newQuery: () => Promise<SqlQuery>
  /** The statement as the user wrote it. */
  readonly #text: string
  #query: Lazy<SqlQuery>
  /** Registered names and options `tables` that stand for it. */
  #referenceCount = 0

  constructor(environment: DatasetEnvironment, text: string, newQuery: () => Promise<SqlQuery>) {
    super(
      environment,
      deferred([], 'sql', async probe => (await this.#preparedQuery(probe)).rows(probe), text),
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
    writeTable = (table, path, options) =>
      writeToTable(
        insideOf(table).environment,
        path,
        queryRows(action => table.#preparedQuery(action)),
        options,
      )
  }

  /** A name must not hold the table, for that holds all tables that its query names. */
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

  /** Names and types, in order. The query does not run for it. */
  async columns(options: AbortOptions = {}): Promise<readonly Column[]> {
    const action = this.#planningContext(false, options)
    return structuredClone(await (await this.#query.get(options)).columns(action))
  }

  /** What `explain` tells, as data. */
  async steps({ analyze = false, signal }: ExplainOptions = {}): Promise<SqlStep[]> {
    const action = this.#planningContext(analyze, { signal })
    return await (await this.#preparedQuery(action)).steps(action)
  }

  /** The steps of the query: how each is cut or why it is not, and what it passes on. */
  override async explain({ analyze = false, signal }: ExplainOptions = {}): Promise<string> {
    const action = this.#planningContext(analyze, { signal })
    return await (await this.#preparedQuery(action)).explain(action)
  }

  /** It depends on what earlier steps pass on, so these run. */
  override async getNumPartitions(options?: AbortOptions): Promise<number> {
    return (await this.steps({ ...options, analyze: true })).at(-1)!.parts
  }

  /** Plans the query with a LIMIT, so that it neither reads nor sorts more than it must. */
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
    // People count to fill a cache.
    if (this.#isCached) return await super.count(options)
    const counts = await this.#derive<{ rows: number }>((query, action) => query.counts(action)).collect({
      name: 'count',
      ...options,
    })
    return counts.reduce((sum, { rows }) => sum + rows, 0)
  }

  /** With the types of the columns; whole numbers of 128 bits become DECIMAL(38,0). */
  override async saveAsParquet(
    path: string,
    options?: SaveOptions & PartitionOptions & ParquetSaveOptions,
  ): Promise<void> {
    await this.#save(path, { ...options, format: 'parquet' }, parquetSink(options), options)
  }

  /** Each part file has a header, unless `header` is false. */
  override async saveAsCsv(
    path: string,
    options?: PackedSaveOptions & PartitionOptions & CsvSaveOptions,
  ): Promise<void> {
    await this.#save(path, { ...options, format: 'csv' }, csvSink(options), options)
  }

  override async saveAsJsonLines(
    path: string,
    options?: PackedSaveOptions & PartitionOptions,
  ): Promise<void> {
    await this.#save(path, { ...options, format: 'json' }, jsonLinesSink(options), options)
  }

  /** The table gets the types of the query's columns. */
  override async saveAsTable(name: string, options?: TableSaveOptions & TypedColumns): Promise<void> {
    if (options?.columns !== undefined)
      throw invalid('saveAsTable(): a query has its own columns, so choose and cast them in its SELECT')
    await saveAsTable(
      insideOf(this).environment,
      name,
      queryRows(action => this.#preparedQuery(action)),
      options,
    )
  }

  /** All rows as one file, for a stream of this machine: CSV with a header, JSON lines, or Parquet. */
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

  /** Queries that read the table, and its saves, no longer need its files either. */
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

  /** The query, with its result stored where the table has to keep its rows. */
  async #preparedQuery(action: ActionContext): Promise<SqlQuery> {
    beginQuery(action.options, this.#text)
    const query = await this.#query.get(action.options)
    if (this.#isHeld) await query.pin(action)
    return query
  }

  /** The next action asks the query again where its rows come from. */
  #replan(): void {
    delete insideOf(this).lineage.marks.made
  }

  /** Leaves a stored result to the queries that were made while the table was held. */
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

  /** Another dataset of the same query. */
  #derive<T>(make: (query: SqlQuery, action: ActionContext) => Promise<Lineage>): RDD<T> {
    return new RDD(
      insideOf(this).environment,
      deferred([], 'sql', async probe => make(await this.#preparedQuery(probe), probe), this.#text),
    )
  }
}

/** The header of CSV waits for the first rows, so that a query that fails at once writes nothing. */
async function* withFirstHeld(chunks: AsyncGenerator<Uint8Array, void>): AsyncGenerator<Uint8Array, void> {
  const first = await chunks.next()
  if (first.done === true) return
  const held = [first.value]
  for await (const chunk of chunks) yield* [...held.splice(0), chunk]
  yield* held
}

tellAtCaller(Table.prototype)
checkOptionsOf<Table<object>>(Table.prototype, TABLE_OPTIONS, table => insideOf(table).environment.onWarning)
