import { hash, randomUUID } from 'node:crypto'
import { existsSync, rmSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { isMainThread } from 'node:worker_threads'
import type {
  DuckDBConnection,
  DuckDBDataChunk,
  DuckDBInstance,
  DuckDBMaterializedResult,
  DuckDBPendingResult,
  DuckDBPendingResultState,
  DuckDBPreparedStatement,
  DuckDBResult,
  JS,
} from '@duckdb/node-api'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { invariant } from '../../base/errors.ts'
import { forceExitIf } from '../../base/process/forced-exit.ts'
import { guardCall, guardSyncCall } from '../../base/process/termination-guard.ts'
import { decodeRows } from '../../rows/index.ts'
import type { QuerySettings } from '../../rdd/plan/fragment.ts'
import type { DataType, TypedColumn } from '../../rows/types/data-type.ts'
import { parseSqlType } from '../../rows/types/duckdb-types.ts'
import { FunctionSlots, type VectorFunction } from './function-slots.ts'
import { loadLibrary, type Library } from './library.ts'
import { boundValue, constantOf } from './parameters.ts'
import { DuckError } from './sql-errors.ts'
import { identifier, literal, literalList } from './sql-text.ts'
import { makeSandbox, temporaryPrefix } from './temporary-folders.ts'
import { DIALECT_MACROS } from './version/macros.ts'
import { DIALECT_SETTINGS } from './version/settings.ts'
import { FAULTS, faultsWith, type FaultName } from './version/faults.ts'

/** Idle instances are pooled, because opening one costs more than a small query. */
const IDLE_MAX = 2
/** See `discardWhenIdle`. It is less than the time after which a peer restarts an idle worker that has grown. */
const DISCARD_IDLE_MS = 10_000
/** An interrupt is lost when it comes before the statement has begun, so it is repeated. */
const INTERRUPT_EVERY_MS = 20
/** The settings that Shoal changes per use. All others are locked. */
const UNLOCKED_SETTINGS = [
  'threads',
  'async_threads',
  'memory_limit',
  'max_temp_directory_size',
  'TimeZone',
  'preserve_insertion_order',
  'partitioned_write_flush_threshold',
  'enable_caching_operators',
  'streaming_buffer_size',
  'allocator_bulk_deallocation_flush_threshold',
  'disabled_optimizers',
  'enable_optimizer',
  'enable_profiling',
  'profiling_output',
  'tracked_metrics',
] as const
/** From this many on, the optimizer is off while parameters are set: it takes half the time of each statement. */
const MANY_PARAMETERS = 8
/** The subfolder to which DuckDB spills. */
const SPILL = 'spill'

/** The result types of JavaScript functions, by name. */
type FunctionTypes = ReadonlyMap<string, { returns: string }>
const NO_FUNCTIONS: FunctionTypes = new Map()

interface Instance {
  duckdb: DuckDBInstance
  /** The only directory that the instance may access. It exists while the instance is in use. */
  directory: string
  settings: Map<string, string>
  /** The names and result types of its functions. The instance is reused only for the same ones. */
  signatures: string
  /** The resident set size of the process when the instance was opened. */
  residentBytes: number
  slots?: FunctionSlots
  isDiscardedWhenIdle?: true
  idleTimer?: NodeJS.Timeout
}

/** Keyed by directory prefix. */
const idle = new Map<string, Instance[]>()

export interface DatabaseOptions extends AbortOptions {
  /** The path of its directory begins with this. @default in the system's temporary directory */
  prefix?: string
  /** The version of DuckDB that the query was planned with. @default any */
  version?: string | undefined
  /** The functions that will be defined. */
  functions?: FunctionTypes | undefined
}

/**
 * An exclusive, sandboxed DuckDB instance. It can access only its own empty directory, and loads no extensions.
 * Every use of DuckDB's addon, even a getter of a result, must be guarded (see `termination-guard.ts`).
 */
export class Database implements AsyncDisposable {
  /** @internal */
  readonly library: Library
  /** Called after each statement that has run to its end. Those of `rows` are lookups. */
  onStatementEnd: ((isLookup?: boolean) => void) | undefined
  readonly #instance: Instance
  readonly #connection: DuckDBConnection
  readonly #prefix: string
  readonly #signal: AbortSignal | undefined
  /** A connection runs one statement at a time. */
  #last: Promise<unknown> = Promise.resolve()
  /** The statements of `runLater`. */
  readonly #deferred: string[] = []
  /** Those of `applySettings`. */
  #parameters: { types: string[]; values: Uint8Array } = { types: [], values: new Uint8Array() }
  /** The statements of `rowsFor`. */
  readonly #prepared = new Map<string, DuckDBPreparedStatement>()
  #files = 0
  #isDiscarded = false
  #isClosed = false

  private constructor(
    library: Library,
    instance: Instance,
    connection: DuckDBConnection,
    prefix: string,
    signal: AbortSignal | undefined,
  ) {
    this.library = library
    this.#instance = instance
    this.#connection = connection
    this.#prefix = prefix
    this.#signal = signal
  }

  /** @throws PACKAGE_MISSING */
  static async open(options: DatabaseOptions): Promise<Database> {
    const { prefix = temporaryPrefix(), version, signal, functions = NO_FUNCTIONS } = options
    const library = guardSyncCall(() => loadLibrary(version))
    const signatures = signaturesOf(functions)
    const waiting = idle.get(prefix) ?? []
    const at = waiting.findLastIndex(instance => instance.signatures === signatures)
    const [pooled] = at < 0 ? [] : waiting.splice(at, 1)
    clearTimeout(pooled?.idleTimer)
    return await guardCall(async () => {
      const instance = pooled ?? (await lockedInstance(library, resolve(prefix + randomUUID()), functions))
      return new Database(library, instance, await instance.duckdb.connect(), prefix, signal)
    })
  }

  /** Skips unchanged settings: they rarely differ between uses, and each statement costs a millisecond. */
  async set(name: (typeof UNLOCKED_SETTINGS)[number], value: string): Promise<void> {
    const { settings, slots } = this.#instance
    // DuckDB's background threads would call functions between statements, and block a close that waits for them.
    if (settings.get(name) === value || (name === 'threads' && slots !== undefined)) return
    settings.delete(name)
    await this.run(`SET GLOBAL ${name} = ${literal(value)}`)
    settings.set(name, value)
  }

  /** Disables the optimizers that have these faults, and enables those that an earlier use has disabled. */
  async avoid(faults: readonly FaultName[]): Promise<void> {
    await this.set('disabled_optimizers', optimizersOf(faults))
  }

  /** Makes the functions that were announced to `open` callable until disposal. @internal */
  define(functions: ReadonlyMap<string, VectorFunction>): void {
    invariant(this.#instance.signatures !== '[]', 'a database is opened with its functions')
    this.#instance.slots ??= guardSyncCall(() => new FunctionSlots(this.library, this.#connection, functions))
    this.#instance.slots.current = functions
  }

  /** Closes the instance on disposal instead of pooling it, which returns its memory to the system. */
  discard(): void {
    this.#isDiscarded = true
  }

  /** How much the process has grown since the instance was opened, in this use and earlier ones. */
  get grownBytes(): number {
    return process.memoryUsage.rss() - this.#instance.residentBytes
  }

  /** Lets the tasks that follow soon reuse the instance, and closes it afterwards. */
  discardWhenIdle(): void {
    this.#instance.isDiscardedWhenIdle = true
  }

  /** Sets the time zone, and binds the values of the parameters. */
  async applySettings({ timeZone, values }: QuerySettings): Promise<void> {
    await this.set('TimeZone', timeZone)
    const types: string[] = []
    this.#parameters = { types, values }
    const parameters = [...decodeRows<[string, unknown]>(values)]
    const areMany = parameters.length >= MANY_PARAMETERS
    if (areMany) this.runLater('SET SESSION enable_optimizer = false')
    for (const [name, given] of parameters) {
      // A variable that is not set is NULL.
      if (given === null) continue
      const { value, type } = boundValue(this.library, name, given)
      types.push(`${identifier(name)} ${type.toString()}`)
      const start = `SET VARIABLE ${identifier(name)} =`
      const constant = constantOf(this.library, value, type)
      // A call with a bound value costs three times as much as a statement of a script.
      if (constant !== undefined) this.runLater(`${start} ${constant}`)
      else await this.#enqueue(() => this.#connection.run(`${start} $1`, [value], [type]))
    }
    if (areMany) this.runLater('RESET SESSION enable_optimizer')
  }

  /** Equal for connections with the same time zone and the same types of parameters. @param withValues And the same values. */
  settingsKey(withValues: boolean): string {
    const { types, values } = this.#parameters
    const digest = withValues && types.length > 0 ? hash('sha256', values) : ''
    return `${this.#instance.settings.get('TimeZone')} ${types.join()} ${digest}`
  }

  /** Runs a statement that cannot fail before the next one, or never if there is none. */
  runLater(sql: string): void {
    this.#deferred.push(sql)
  }

  /** The sandbox directory. It is created on first use and removed on close. */
  directory(): string {
    const { directory } = this.#instance
    this.#checkOpen()
    if (this.#files === 0) makeSandbox(directory)
    this.#files++
    return directory
  }

  newPath(): string {
    return join(this.directory(), `${this.#files}.data`)
  }

  /** @returns how many rows the last statement wrote @throws DuckError, or the signal's reason */
  async run(sql: string): Promise<number> {
    const connection = this.#connection
    const start = (): Promise<DuckDBResult> =>
      this.#isStepwise() ? this.#stepwise(connection.start(sql)) : connection.run(sql)
    const rows = await this.#enqueue(async () => this.#rowsWritten(await start()))
    this.onStatementEnd?.()
    return rows
  }

  /** CREATE TABLE AS reports no changed rows, but returns their count. */
  #rowsWritten(result: DuckDBResult): number {
    const { DuckDBMaterializedResult, StatementType } = this.library
    const isCreation =
      result instanceof DuckDBMaterializedResult && result.statementType === StatementType.CREATE
    if (!isCreation || result.chunkCount === 0) return result.rowsChanged
    return Number(result.getChunk(0).getRows()[0]?.[0] ?? 0)
  }

  /** Like `run`, but on this thread alone, so that DuckDB rests while `afterStep` does. It cannot call functions. */
  async runInSteps(sql: string, afterStep: () => Promise<void>): Promise<number> {
    invariant(this.#instance.slots === undefined, 'a statement that runs in steps calls no JavaScript')
    await this.set('threads', '1')
    const pending = await this.#enqueue(() => this.#connection.start(sql))
    const { RESULT_READY } = this.library.DuckDBPendingResultState
    try {
      while ((await this.#enqueue(async () => guardSyncCall(() => pending.runTask()))) !== RESULT_READY) {
        await afterStep()
        await setImmediate()
      }
    } catch (error) {
      // Otherwise DuckDB would finish the statement when its connection closes.
      this.interrupt()
      await guardCall(() => pending.getResult()).catch(() => {})
      throw error
    }
    const rows = await this.#enqueue(async () => (await pending.getResult()).rowsChanged)
    this.onStatementEnd?.()
    return rows
  }

  get isParallel(): boolean {
    return (this.#instance.settings.get('threads') ?? '1') !== '1'
  }

  /** It exists once DuckDB has spilled. */
  get spillDirectory(): string {
    return join(this.#instance.directory, SPILL)
  }

  /** Makes the running statement fail. */
  interrupt(): void {
    guardSyncCall(() => this.#connection.interrupt())
  }

  /** DuckDB expands a PIVOT whose data decide its columns to several statements, and `run` then counts no rows. */
  async isExpanded(sql: string): Promise<boolean> {
    if (!/pivot/i.test(sql)) return false
    // Only such a query has no syntax tree.
    const [row] = await this.rows<[boolean]>(
      `SELECT (json_serialize_sql(${literal(sql)}) ->> 'error')::BOOLEAN`,
    )
    return row![0]
  }

  /** Fetches all rows of a small result. `Row` is not validated. @internal */
  async rows<Row extends JS[]>(sql: string): Promise<Row[]> {
    return this.#rowsOf(await this.#enqueue(() => this.#connection.run(sql)))
  }

  /** Like `rows`, for a statement that is prepared once, which saves a third of each call. @param text `$1`, without NUL. @internal */
  async rowsFor<Row extends JS[]>(sql: string, text: string): Promise<Row[]> {
    const result = await this.#enqueue(async () => {
      const statement = this.#prepared.get(sql) ?? (await this.#connection.prepare(sql))
      this.#prepared.set(sql, statement)
      statement.bindVarchar(1, text)
      return await statement.run()
    })
    return this.#rowsOf(result)
  }

  #rowsOf<Row extends JS[]>(result: DuckDBMaterializedResult): Row[] {
    this.onStatementEnd?.(true)
    const rows: JS[][] = []
    guardSyncCall(() => {
      for (let index = 0; index < result.chunkCount; index++)
        rows.push(...result.getChunk(index).convertRows(this.library.JSDuckDBValueConverter))
    })
    return rows as Row[]
  }

  async describe(sql: string): Promise<TypedColumn[]> {
    const rows = await this.rows<[string, string]>(`DESCRIBE ${sql}`)
    return rows.map(([name, type]) => ({ name, type: parseSqlType(type) }))
  }

  /** The type of the first column. The query should return no rows. */
  async typeOf(sql: string): Promise<DataType> {
    const type = await this.#enqueue(async () => (await this.#connection.run(sql)).columnType(0))
    return parseSqlType(type.toString())
  }

  /** Streams the result, with backpressure. @param read Copies what is needed out of a chunk, in one or more parts. @internal */
  async *chunks<T>(sql: string, read: (chunk: DuckDBDataChunk) => Iterable<T>): AsyncGenerator<T, void> {
    const connection = this.#connection
    const result = await this.#enqueue(() =>
      this.#isStepwise() ? this.#stepwise(connection.startStream(sql)) : connection.stream(sql),
    )
    using _open = { [Symbol.dispose]: () => guardSyncCall(() => this.#endStream(result)) }
    for (;;) {
      const chunk = await this.#enqueue(() => result.fetchChunk())
      if (chunk === null || guardSyncCall(() => chunk.rowCount) === 0) break
      const parts = guardSyncCall(() => read(chunk)[Symbol.iterator]())
      const next = (): IteratorResult<T> => guardSyncCall(() => parts.next())
      for (let part = next(); part.done !== true; part = next()) yield part.value
      // The collector does not know the size of a chunk, and would free its strings too late.
      guardSyncCall(() => chunk.reset())
    }
    this.onStatementEnd?.()
  }

  /** A stream that its reader has left would block the connection. */
  #endStream(result: DuckDBResult): void {
    if (this.#isClosed) return
    // As in `#close`, DuckDB must not run the pending work on this thread.
    if (this.#instance.slots) this.#connection.interrupt()
    result.closeSync()
  }

  /** Steps run on this thread, where DuckDB would wait forever for the event loop to call a function. */
  #isStepwise(): boolean {
    return !isMainThread && this.#instance.slots === undefined
  }

  /** Executes on this thread instead of libuv's shared pool, in short steps between which it can be interrupted. */
  async #stepwise(started: Promise<DuckDBPendingResult>): Promise<DuckDBResult> {
    const pending = await started
    const { RESULT_READY, NO_TASKS_AVAILABLE } = this.library.DuckDBPendingResultState
    const step = (): DuckDBPendingResultState => guardSyncCall(() => pending.runTask())
    for (let state = step(); state !== RESULT_READY; state = step())
      await (state === NO_TASKS_AVAILABLE ? sleep(1) : setImmediate())
    return await pending.getResult()
  }

  #enqueue<T>(call: () => Promise<T>): Promise<T> {
    const result = this.#last.then(async () => {
      const { length } = this.#deferred
      // If they fail after all, they stay, so that no statement runs without them.
      if (length > 0) await this.#interruptible(() => this.#connection.run(this.#deferred.join(';')))
      this.#deferred.splice(0, length)
      return await this.#interruptible(call)
    })
    this.#last = result.catch(() => undefined)
    return result
  }

  async #interruptible<T>(call: () => Promise<T>): Promise<T> {
    const signal = this.#signal
    const { slots } = this.#instance
    this.#checkOpen()
    let timer: NodeJS.Timeout | undefined
    const interrupt = (): void => {
      timer = setInterval(() => this.#connection.interrupt(), INTERRUPT_EVERY_MS)
    }
    signal?.addEventListener('abort', interrupt)
    try {
      using _exit = slots && forceExitIf(() => true)
      const result = await guardCall(call, () => this.#connection.interrupt())
      if (slots?.failure) throw slots.failure.thrown
      return result
    } catch (cause) {
      signal?.throwIfAborted()
      const error = new DuckError(cause)
      this.#isDiscarded ||= error.kind === 'INTERNAL' || error.kind === 'FATAL'
      slots?.rethrow(error)
      throw error
    } finally {
      signal?.removeEventListener('abort', interrupt)
      clearInterval(timer)
    }
  }

  #checkOpen(): void {
    this.#signal?.throwIfAborted()
    invariant(!this.#isClosed, 'a closed database is not used')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    await this.#last
    guardSyncCall(() => this.#close())
  }

  #close(): void {
    const { duckdb, directory, slots } = this.#instance
    if (slots) slots.current = slots.failure = undefined
    // Otherwise DuckDB may run the pending work of an abandoned stream on this thread.
    if (slots) this.#connection.interrupt()
    for (const statement of this.#prepared.values()) statement.destroySync()
    this.#connection.closeSync()
    // An instance that has spilled expects its directory to persist, so it cannot be reused.
    if (this.#isDiscarded || existsSync(join(directory, SPILL))) duckdb.closeSync()
    else addToPool(this.#prefix, this.#instance)
    if (this.#files > 0) rmSync(directory, { recursive: true, force: true })
  }
}

function addToPool(prefix: string, instance: Instance): void {
  const waiting = idle.getOrInsertComputed(prefix, () => [])
  const close = (unwanted: Instance): void => {
    clearTimeout(unwanted.idleTimer)
    waiting.splice(waiting.indexOf(unwanted), 1)
    unwanted.duckdb.closeSync()
  }
  if (waiting.push(instance) > IDLE_MAX) close(waiting[0]!)
  if (instance.isDiscardedWhenIdle)
    instance.idleTimer = setTimeout(() => guardSyncCall(() => close(instance)), DISCARD_IDLE_MS).unref()
}

function signaturesOf(functions: FunctionTypes): string {
  return JSON.stringify(Array.from(functions, ([name, { returns }]) => [name, returns]))
}

/** Those of these faults, and those that no query uses. */
function optimizersOf(faults: readonly FaultName[]): string {
  return [...faultsWith('disable'), ...faults].map(name => FAULTS[name].optimizer).join(',')
}

async function lockedInstance(
  library: Library,
  directory: string,
  functions: FunctionTypes,
): Promise<Instance> {
  const duckdb = await library.DuckDBInstance.create(':memory:', {
    ...DIALECT_SETTINGS,
    threads: '1',
    // Each instance would start eight threads for its reads, and wait for one of them at each row group.
    async_threads: '0',
    autoinstall_known_extensions: 'false',
    autoload_known_extensions: 'false',
    temp_directory: join(directory, SPILL),
    disabled_optimizers: optimizersOf([]),
  })
  const connection = await duckdb.connect()
  await connection.run(
    `${DIALECT_MACROS}; SET enable_external_file_cache = false; SET allowed_directories = [${literal(directory)}]; ` +
      `SET GLOBAL partitioned_write_max_open_files = 512; SET GLOBAL Calendar = 'gregorian'; ` +
      `SET enable_external_access = false; SET allowed_configs = ${literalList(UNLOCKED_SETTINGS)}; SET lock_configuration = true`,
  )
  connection.closeSync()
  const settings = new Map([
    ['disabled_optimizers', optimizersOf([])],
    ['async_threads', '0'],
  ])
  const residentBytes = process.memoryUsage.rss()
  return { duckdb, directory, settings, residentBytes, signatures: signaturesOf(functions) }
}
