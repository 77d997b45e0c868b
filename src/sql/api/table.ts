import { isLossOfCopy } from '../../rdd/dataset/caching/pinned-copy.ts'
import type { Restartable } from '../planner/steps/step-runner.ts'
import { firstFileTypes } from '../../rdd/dataset/columns/row-types.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { checkArgumentCounts } from '../../rdd/argument-counts.ts'
import { useCallerStacks } from '../../rdd/call-site.ts'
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
import { beginQuery, type QueryText } from '../../rdd/plan/traces/query-trace.ts'
import type { StorageLevel, StorageLevelName } from '../../rdd/plan/storage-level.ts'
import { printColumns } from '../../rows/types/duckdb-types.ts'
import type { ActionContext, SavedFormat, SqlQuery, SqlStep } from './query-engine.ts'
import { queryRows, saveAsTable, type RowsOpener } from './saving/table-saving.ts'
import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import { fileBytes } from '../../rdd/dataset/actions/file-bytes.ts'
import { CSV_TEXT } from '../../rdd/dataset/option-names.ts'
import { Lazy } from '../../rdd/dataset/lazy.ts'
import type { HeldSource } from './named-result.ts'
import { TABLE_OPTIONS } from './option-names.ts'
import { saveToPostgres } from './saving/postgres-saving.ts'
import type { PostgresSaveOptions, SavedToPostgres } from '../connectors/options.ts'
import { insideOf, onRefusedAction, RDD } from '../../rdd/dataset/rdd.ts'
import { empty, type ActionOptions } from '../../rdd/dataset/run.ts'
import { pointZeroFoldersAt } from '../../rdd/dataset/saving/appending.ts'
import { save, type CompressedSaveOptions, type SaveOptions } from '../../rdd/dataset/saving/saving.ts'
import { freeUnreachableResults } from './stored-results.ts'
import { textTable } from './text-table.ts'
import type { FittingName, GivenOptions } from '../../rdd/dataset/saving/save-check.ts'
import type { SavedTable, TableSaveOptions } from '../../rdd/dataset/saving/table-sink.ts'
import { watchSaves } from '../../rdd/dataset/saving/watched-write.ts'

/** The options of `Table.explain` and `Table.steps`. */
export interface ExplainOptions extends Pick<ActionOptions, 'signal' | 'optimize'> {
  /**
   * Reports actual sizes, and the fullest task of each step. `steps` runs all steps but the last for that. `explain` runs
   * the whole query, and adds the rows and time of its operators and udfs. Otherwise, unless an action
   * has run, sizes are estimates and the actual plan may differ.
   * @default false
   */
  analyze?: boolean
}

/** The options of `show`. */
export interface ShowOptions extends ActionOptions {
  /** The number of characters after which a text, list or struct is cut; false for no limit. @default true, which is 20 */
  truncate?: boolean | number
}

export type NewQuery = (options: ActionContext['options']) => Promise<SqlQuery>

/** The query of a table, for a DataFrame to read. */
export let queryOf: (table: Table<object>, options: ActionContext['options']) => Promise<SqlQuery>

/** Retains a table's query for other queries to read. Until it is released, all actions return the same rows. */
export let holdQuery: (table: Table<object>) => HeldSource<SqlQuery>

/** The rows of a table's query, for writes to Delta tables. */
export let rowsOf: (table: Table<object>) => RowsOpener

/** Streams a table as CSV without a header, with the caller's spelling of values. */
export let textRows: (
  table: Table<object>,
  textOf: NonNullable<SavedFormat['textOf']>,
  onBound: Parameters<SqlQuery['inspectAndPlan']>[1],
  signal: AbortSignal,
) => AsyncGenerator<Uint8Array, void>

/**
 * The lazy result of a query: an RDD of row objects with a known schema. An action runs the query as a series of jobs,
 * and the plan decides which of them shuffle. Saves do not convert the rows to JavaScript. Methods reject with
 * SQL_INVALID, SQL_REFUSED, SQL_FAILED, NOT_FOUND, BAD_CONTENT, or any error of a job.
 */
export class Table<Row extends object = Record<string, unknown>> extends RDD<Row> {
  readonly #newQuery: NewQuery
  /** The statement as the user wrote it. */
  readonly #text: QueryText
  #query: Lazy<SqlQuery, ActionContext['options']>
  /** How many registered names and `tables` options refer to this table. */
  #referenceCount = 0
  #generation = 0
  /** Called when an action reuses the query of an earlier one, unless the rows must stay the same. */
  readonly #onReuse: (() => void) | undefined
  /** The RDDs that only this query reads, until an action has offered them to do without replicas. */
  readonly #datasets: object[]

  /** @internal */
  constructor(
    environment: DatasetEnvironment,
    given: QueryText,
    newQuery: NewQuery,
    { onReuse, datasets = [] }: { onReuse?: () => void; datasets?: readonly object[] } = {},
  ) {
    const text: QueryText =
      typeof given === 'string'
        ? () => ({ text: given, isStandalone: this.#query.value?.isStandalone === true })
        : given
    const rows = async (probe: ActionContext): Promise<Lineage> =>
      (await this.#preparedQuery(probe)).rows(probe)
    super(
      environment,
      deferred([], 'sql', rows, text, { generation: () => this.#renew(), hold: () => void holdQuery(this) }),
      new Set([
        async ({ asValues, ...options }) =>
          (await this.#query.get(options)).rowTypes({ runsJobs: false, options }, asValues),
      ]),
    )
    this.#text = text
    this.#onReuse = onReuse
    this.#datasets = [...datasets]
    this.#newQuery = newQuery
    this.#query = new Lazy(newQuery)
  }

  static {
    holdQuery = table => {
      table.#renew()
      table.#replan()
      table.#referenceCount++
      return { source: table.#query, release: Table.#releaser(new WeakRef(table)) }
    }
    textRows = (table, textOf, onBound, signal) => {
      const files = table.#derive<Uint8Array>(async (query, action) => {
        await query.inspectAndPlan(action, onBound)
        return await query.files({ format: 'csv', header: false, textOf }, true, action)
      })
      return fileBytes(insideOf(files), { name: 'sql', signal })
    }
    queryOf = (table, options) => table.#query.get(options)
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

  /**
   * Returns the column names and DuckDB types, in order. A second column `k` is renamed `k_1`. It does not run the
   * query, but it computes an RDD whose column types must be inferred.
   * @example
   * await mesh.sql('select 7 as n').columns() // → [ { name: 'n', type: 'INTEGER' } ]
   */
  async columns(options: Pick<ActionOptions, 'signal' | 'optimize'> = {}): Promise<readonly Column[]> {
    const action = this.#planningContext(false, options)
    const query = await this.#query.get(action.options)
    return printColumns(await query.columns(action))
  }

  /**
   * Returns the plan of {@link Table.explain} as data. It runs the query's steps only with `analyze`.
   * @example
   * const steps = await mesh.sql('select 7 as n').steps()
   * steps.map(step => step.how) // → [ 'whole' ]
   */
  async steps({ analyze = false, ...options }: ExplainOptions = {}): Promise<SqlStep[]> {
    const action = this.#planningContext(analyze, options)
    return await (await this.#preparedQuery(action)).steps({ ...action, isForCaller: true })
  }

  /**
   * Describes each step of the plan: what it does, how it is partitioned or why it is not, and the size of its output. It runs the
   * query's steps only with `analyze`.
   * @example
   * const plan = await mesh.sql('select 7 as n').explain()
   * plan.includes('whole (1 task)') // → true
   */
  override async explain({ analyze = false, ...options }: ExplainOptions = {}): Promise<string> {
    const action = this.#planningContext(analyze, { name: 'explain', ...options })
    if (!analyze && action.options.labels) action.options.labels.isPreview = true
    return await (await this.#preparedQuery(action)).explain({ ...action, isForCaller: true })
  }

  /**
   * Returns the number of partitions. It runs all steps but the last, with their shuffles, because the number depends
   * on them.
   * @example
   * await mesh.sql('select 7 as n').getNumPartitions() // → 1
   */
  override async getNumPartitions(options?: AbortOptions): Promise<number> {
    const action = this.#planningContext(true, options ?? {})
    return (await (await this.#preparedQuery(action)).steps(action)).at(-1)!.parts
  }

  /**
   * Returns all rows. An action; the plan decides whether it shuffles.
   * @example
   * await mesh.sql('select 7 as n').collect() // → [ { n: 7 } ]
   */
  override async collect(options?: ActionOptions): Promise<Row[]> {
    if (this.#isHeld || this.#datasets.length === 0) return await super.collect(options)
    return await this.#restarting(restartable =>
      this.#derive<Row>((query, action) => query.rows(action), { restartable }).collect(options),
    )
  }

  /**
   * Returns the first `num` rows. An action that pushes a LIMIT into the plan, which decides whether it shuffles.
   * @example
   * await mesh.sql('from unnest([3, 1, 2]) t(n) order by n').take(2) // → [ { n: 1 }, { n: 2 } ]
   */
  override async take(num: number, options?: ActionOptions): Promise<Row[]> {
    if (this.#isCached || num <= 0 || (num | 0) !== num) return await super.take(num, options)
    return await this.#restarting(restartable =>
      this.#derive<Row>((query, action) => query.rows(action, num), { isPreview: true, restartable }).take(
        num,
        options,
      ),
    )
  }

  /**
   * Returns the first row, and rejects if there is none. An action like {@link Table.take}; the plan decides whether it
   * shuffles.
   * @example
   * await mesh.sql('from unnest([3, 1, 2]) t(n) order by n').first() // → { n: 1 }
   */
  override async first(options?: ActionOptions): Promise<Row> {
    const [row] = await this.take(1, { name: 'first', ...options })
    if (row === undefined) throw empty('first')
    return row
  }

  /**
   * Prints the first `n` rows as a table, with `console.log`. Numbers and times are never cut. An action like
   * {@link Table.take}; the plan decides whether it shuffles.
   */
  async show(n = 20, { truncate = true, ...options }: ShowOptions = {}): Promise<void> {
    const charsMax = truncate === true ? 20 : truncate === false ? Infinity : truncate
    if (!Number.isInteger(n) || n < 0 || !(charsMax >= 1))
      throw invalid('show() takes a number of rows, and then options, as in show(5, { truncate: 40 })')
    const shown = (query: SqlQuery, action: ActionContext): Promise<Lineage> =>
      query.rows(action, n + 1, true)
    const rows = await this.#restarting(restartable =>
      this.#derive<Record<string, unknown>>(shown, { isPreview: true, restartable }).take(n + 1, {
        name: 'show',
        ...options,
      }),
    )
    const text = textTable(await this.columns({ signal: options.signal }), rows.slice(0, n), charsMax)
    console.log(rows.length > n ? `${text}\nonly the first ${n === 1 ? 'row' : `${n} rows`}` : text)
  }

  /**
   * Counts the rows inside the query, unless the table is cached. An action; the plan decides whether it shuffles.
   * @example
   * await mesh.sql('from range(1000)').count() // → 1000
   */
  override async count(options?: ActionOptions): Promise<number> {
    // count() is the usual way to fill a cache, so it has to compute the rows.
    if (this.#isCached) return await super.count(options)
    const counts = await this.#restarting(restartable =>
      this.#derive<{ rows: number }>((query, action) => query.counts(action), { restartable }).collect({
        name: 'count',
        ...options,
      }),
    )
    return counts.reduce((sum, { rows }) => sum + rows, 0)
  }

  /**
   * Writes a directory of Parquet files with the query's column types; HUGEINT becomes DECIMAL(38,0). An action; the
   * plan decides whether it shuffles.
   * @example
   * await mesh.sql('select 7 as n').saveAsParquet('/table-parquet')
   * await mesh.sql(`from '/table-parquet'`).collect() // → [ { n: 7 } ]
   */
  override async saveAsParquet(
    path: string,
    options?: SaveOptions & PartitionOptions & ParquetSaveOptions,
  ): Promise<void> {
    if (options?.types !== undefined)
      throw invalid('saveAsParquet(): a query has its own types, so cast the columns in its SELECT')
    await this.#save(path, { ...options, format: 'parquet' }, parquetSink(options), options)
  }

  /**
   * Writes a directory of CSV files, each with a header unless `header` is false. An action; the plan decides whether
   * it shuffles.
   * @example
   * await mesh.sql('select 7 as n').saveAsCsv('/table-csv')
   * await mesh.textFile('/table-csv').collect() // → [ 'n', '7' ]
   */
  override async saveAsCsv(
    path: string,
    options?: CompressedSaveOptions & PartitionOptions & CsvSaveOptions,
  ): Promise<void> {
    await this.#save(path, { ...options, format: 'csv' }, csvSink(options), options)
  }

  /**
   * Writes a directory of files with one JSON object on each line. An action; the plan decides whether it shuffles.
   * @example
   * await mesh.sql('select 7 as n').saveAsJsonLines('/table-json')
   * await mesh.textFile('/table-json').collect() // → [ '{"n":7}' ]
   */
  override async saveAsJsonLines(
    path: string,
    options?: CompressedSaveOptions & PartitionOptions,
  ): Promise<void> {
    await this.#save(path, { ...options, format: 'json' }, jsonLinesSink(options), options)
  }

  /**
   * Writes the rows to a Delta table in one commit, with the query's column types. An action; the plan decides whether
   * it shuffles.
   * @example
   * await mesh.sql('select 7 as n').saveAsTable('saved_query')
   * await mesh.table('saved_query').collect() // → [ { n: 7 } ]
   */
  override saveAsTable<Rows, Name extends string, const Options>(
    this: Rows,
    name: FittingName<Rows, Name, Options>,
    options?: GivenOptions<Options, TableSaveOptions & SchemaOptions>,
  ): Promise<SavedTable>
  override async saveAsTable(name: string, options?: TableSaveOptions & SchemaOptions): Promise<SavedTable> {
    if ((options?.columns ?? options?.types) !== undefined)
      throw invalid('saveAsTable(): a query has its own columns, so choose and cast them in its SELECT')
    // Only `replaceWhere` needs the time zone, and the query of a DataFrame may run jobs before it is known.
    const timeZone = async () => (await this.#query.get({ signal: options?.signal })).timeZone
    return await saveAsTable(insideOf(this).environment, name, rowsOf(this), options, timeZone)
  }

  /**
   * Writes the rows to an existing table of PostgreSQL in one transaction, over one connection of this program. Columns
   * match by name. An action; the plan decides whether it shuffles.
   * @param url As for `read.postgres`.
   * @param table `'totals'` or `'sales.totals'`, in its exact case.
   * @throws POSTGRES_FAILED, also for a value that the column would round; UNKNOWN_OUTCOME
   */
  async saveToPostgres(
    url: string,
    table: string,
    given: PostgresSaveOptions = {},
  ): Promise<SavedToPostgres> {
    const options = { name: 'saveToPostgres', ...given }
    const rows: Parameters<typeof saveToPostgres>[1] = {
      describe: async (signal, storedColumns) => {
        const planning = this.#planningContext(false, { ...options, signal })
        const action = { ...planning, options: { ...planning.options, storedColumns } }
        const query = await this.#query.get(action.options)
        return { columns: await query.columns(action), timeZone: query.timeZone }
      },
      csv: (textOf, signal) => {
        const saved = { format: 'csv', header: false, hasConstant: true, textOf } as const
        const files = this.#derive<Uint8Array>((query, action) => query.files(saved, true, action))
        return fileBytes(insideOf(files), { ...options, signal })
      },
    }
    return await saveToPostgres(insideOf(this).environment, rows, url, table, options)
  }

  /**
   * Streams all rows to this process as one file: CSV with a header, JSON lines, or Parquet. The query runs when you
   * iterate; the plan decides whether it shuffles.
   * @example
   * const chunks = await Array.fromAsync(mesh.sql('select 7 as n').bytes('csv'))
   * Buffer.concat(chunks).toString() // → 'n\n7\n'
   */
  bytes(format: SavedFormat['format'], options?: ActionOptions): AsyncGenerator<Uint8Array, void, undefined>
  /** Streams all rows as one CSV file, with the options of `saveAsCsv`. */
  bytes(format: 'csv', options?: ActionOptions & CsvSaveOptions): AsyncGenerator<Uint8Array, void, undefined>
  async *bytes(
    format: SavedFormat['format'],
    options: ActionOptions & CsvSaveOptions = {},
  ): AsyncGenerator<Uint8Array, void, undefined> {
    if (!['csv', 'json', 'parquet'].includes(format))
      throw invalid(`bytes() writes 'csv', 'json' or 'parquet', not ${JSON.stringify(format)}`)
    const ofCsv = Object.keys(CSV_TEXT).find(name => Reflect.get(options, name) !== undefined)
    if (format !== 'csv' && ofCsv !== undefined)
      throw invalid(`bytes(): ${ofCsv} is an option of 'csv' only: remove it`)
    const saved = format === 'csv' ? { ...options, format, partitionBy: [] } : { format }
    const files = this.#derive<Uint8Array>((query, action) => query.files(saved, true, action))
    const chunks = fileBytes(insideOf(files), { name: 'sql', ...options })
    yield* format === 'csv' ? withFirstHeld(chunks) : chunks
  }

  /**
   * Marks the rows for caching. Lazy; does not shuffle. The result of a query that is not provably deterministic is
   * also stored with replicas, so that all actions see the same rows until `unpersist`.
   * @example
   * const drawn = mesh.sql('select random() as x').persist()
   * const [first, second] = [await drawn.first(), await drawn.first()]
   * first.x === second.x // → true
   */
  override persist(level?: StorageLevel | StorageLevelName): this {
    this.#renew()
    this.#replan()
    return super.persist(level)
  }

  /**
   * Releases the cached rows, and the stored result unless the table is registered. It runs no job.
   * @example
   * mesh.sql('select 7 as n').persist().unpersist().isCached // → false
   */
  override unpersist(): this {
    super.unpersist()
    this.#releaseResult()
    freeUnreachableResults()
    return this
  }

  /**
   * Runs the query now and stores its result with replicas; the plan decides whether it shuffles. Afterwards, actions,
   * saves and queries over the table no longer need its input files.
   * @example
   * await mesh.fs.put('/table-input.csv', 'shop\nOslo\n')
   * const shops = await mesh.sql(`from '/table-input.csv'`).checkpoint()
   * await mesh.fs.rm('/table-input.csv', { skipTrash: true })
   * await shops.collect() // → [ { shop: 'Oslo' } ]
   */
  override async checkpoint(path?: string, options: ActionOptions = {}): Promise<this> {
    await this.#pin(options, true)
    return await super.checkpoint(path, options)
  }

  /**
   * Runs the query now, and truncates the lineage as {@link RDD.localCheckpoint} does. The plan decides whether it
   * shuffles.
   * @example
   * const table = await mesh.sql('select 7 as n').localCheckpoint()
   * table.isLocallyCheckpointed() // → true
   */
  override async localCheckpoint(options: ActionOptions = {}): Promise<this> {
    await this.#pin(options, false)
    return await super.localCheckpoint(options)
  }

  async #pin(given: ActionOptions, isAlways: boolean): Promise<void> {
    const action = this.#planningContext(true, given)
    this.#renew()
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
    this.#renew()
    const query = await this.#query.get(action.options)
    if (this.#isHeld) await query.pin({ ...action, isForCaller: false })
    return query
  }

  /** Each action reads the values that functions capture, and calls volatile ones again, unless the rows must stay the same. */
  #renew(): number {
    const query = this.#query.value
    if (this.#isHeld || query === undefined) return this.#generation
    this.#onReuse?.()
    const isOutdated = query.isOutdated()
    if (isOutdated) this.#query = new Lazy(this.#newQuery)
    const hasDroppedPlan = query.dropVolatilePlan()
    if (isOutdated || hasDroppedPlan) this.#generation++
    return this.#generation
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
    const isTyped = saved.format === 'parquet' && options?.mode === 'append'
    const storedColumns = () => firstFileTypes(insideOf(this), path, { signal: options?.signal })
    const files = this.#derive(
      async (query, action) => {
        const pointZeroFolders = await pointZeroFoldersAt(
          insideOf(this).environment.files,
          path,
          sink,
          options ?? {},
        )
        return await query.files({ ...saved, partitionBy, pointZeroFolders }, false, action)
      },
      isTyped ? { storedColumns } : {},
    )
    await save(insideOf(files), path, tableSink(sink, options), options)
  }

  /** Runs an action that returns all its rows at once. If it loses rows that had no replicas, it starts over with replicas. */
  async #restarting<T>(run: (restartable?: Restartable) => Promise<T>): Promise<T> {
    const restartable = { tables: new Set(this.#datasets.splice(0)), hasPinned: false, hasFailed: false }
    try {
      return await run(this.#isHeld || restartable.tables.size === 0 ? undefined : restartable)
    } catch (error) {
      restartable.hasFailed = true
      if (!restartable.hasPinned || !isLossOfCopy(error)) throw error
      return await run()
    }
  }

  /** Derives another RDD from the same query. */
  #derive<T>(
    make: (query: SqlQuery, action: ActionContext) => Promise<Lineage>,
    {
      isPreview = false,
      ...added
    }: { isPreview?: boolean } & Pick<ActionContext['options'], 'storedColumns' | 'restartable'> = {},
  ): RDD<T> {
    return new RDD(
      insideOf(this).environment,
      deferred(
        [],
        'sql',
        async probe => {
          if (isPreview && probe.options.labels) probe.options.labels.isPreview = true
          const action =
            (added.storedColumns ?? added.restartable)
              ? { ...probe, options: { ...probe.options, ...added } }
              : probe
          return await make(await this.#preparedQuery(action), { ...action, isForCaller: true })
        },
        this.#text,
      ),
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

watchSaves<Table<object>>(Table.prototype, table => insideOf(table).environment)
useCallerStacks(Table.prototype)
checkOptionsOf<Table<object>>(Table.prototype, TABLE_OPTIONS, onRefusedAction)
checkArgumentCounts<Table<object>>(Table.prototype, { 0: ['unpersist'], 1: ['persist'] })
