import { inspect } from 'node:util'
import { useCallerStacks } from '../../rdd/call-site.ts'
import type { ActionOptions } from '../../rdd/dataset/run.ts'
import type { SavedTable, TableSaveOptions } from '../../rdd/dataset/table-sink.ts'
import type { SchemaOptions } from '../../rdd/io/formats/parquet/parquet-bytes.ts'
import { checkOptionsOf } from '../../rdd/known-options.ts'
import { invalid } from '../../rdd/lineage/arguments.ts'
import type { Column } from '../../rdd/plan/fragment.ts'
import { sourcesOf } from '../frame/compiler/compile.ts'
import type { FrameStep } from '../frame/compiler/step.ts'
import type { FrameSource } from '../frame/frame-source.ts'
import { cachedSource, frameTable, releaseSource, type FrameContext } from './frame-table.ts'
import { FRAME_OPTIONS } from './option-names.ts'
import { queryOf, type ExplainOptions, type Table } from './table.ts'
import { textTable } from './text-table.ts'

/** The options of `DataFrame.show`. */
export interface ShowOptions extends ActionOptions {
  /** The number of characters after which a value is cut; false for no limit. @default true, which is 20 */
  truncate?: boolean | number
}

/** The internals of a DataFrame, for its methods that combine it with another. */
export let partsOf: (frame: FrameActions<object>) => { context: FrameContext; step: FrameStep }

/**
 * The actions of a DataFrame. Each runs its query as the same method of {@link Table} does. The first one looks up the
 * sources, whose versions this DataFrame and all others over the same sources then keep reading.
 */
export abstract class FrameActions<Row extends object> implements AsyncIterable<Row> {
  readonly #context: FrameContext
  readonly #step: FrameStep
  #compiled: { sources: FrameSource[]; table: Table<Row> } | undefined

  /** @internal */
  constructor(context: FrameContext, step: FrameStep) {
    this.#context = context
    this.#step = step
  }

  static {
    partsOf = frame => ({ context: frame.#context, step: frame.#step })
  }

  /** The rows as a query, which has all methods of an RDD. Lazy. */
  get rdd(): Table<Row> {
    // Caching an earlier step changes the sources.
    const [sources, before] = [sourcesOf(this.#step), this.#compiled]
    if (before?.sources.length === sources.length && sources.every(each => before.sources.includes(each)))
      return before.table
    this.#compiled = { sources, table: frameTable(this.#context, this.#step) }
    return this.#compiled.table
  }

  /** Returns all rows. */
  collect(options?: ActionOptions): Promise<Row[]> {
    return this.rdd.collect(options)
  }

  /** Streams the rows, as `for await` over the DataFrame does. */
  toLocalIterator(options?: ActionOptions): AsyncGenerator<Row, void, undefined> {
    return this.rdd.toLocalIterator(options)
  }

  /** Streams the rows. */
  [Symbol.asyncIterator](): AsyncGenerator<Row, void, undefined> {
    return this.toLocalIterator()
  }

  /** Returns the number of rows. */
  count(options?: ActionOptions): Promise<number> {
    return this.rdd.count(options)
  }

  /** Returns the first `num` rows. */
  take(num: number, options?: ActionOptions): Promise<Row[]> {
    return this.rdd.take(num, options)
  }

  /** Returns the first row, and rejects if there is none. */
  first(options?: ActionOptions): Promise<Row> {
    return this.rdd.first(options)
  }

  /** Prints the first `n` rows as a table, with `console.log`. */
  async show(n = 20, { truncate = true, ...options }: ShowOptions = {}): Promise<void> {
    const charsMax = truncate === true ? 20 : truncate === false ? Infinity : truncate
    if (!Number.isInteger(n) || n < 0 || !(charsMax >= 1))
      throw invalid('show() takes a number of rows, and then options, as in show(5, { truncate: 40 })')
    const table = frameTable(this.#context, this.#step, { asText: true })
    const rows = await table.take(n + 1, { name: 'show', ...options })
    const text = textTable(await table.columns({ signal: options.signal }), rows.slice(0, n), charsMax)
    console.log(rows.length > n ? `${text}\nonly the first ${n === 1 ? 'row' : `${n} rows`}` : text)
  }

  /** Returns the names and SQL types of the columns. It computes only an RDD whose types must be inferred. */
  columns(options?: Pick<ActionOptions, 'signal' | 'optimize'>): Promise<readonly Column[]> {
    return this.rdd.columns(options)
  }

  /** Returns the SQL of the query, followed by its plan. */
  async explain(options?: ExplainOptions): Promise<string> {
    const table = this.rdd
    const plan = await table.explain(options)
    return `${(await queryOf(table, {})).text}\n\n${plan}`
  }

  /** Writes the rows to a Delta table in one commit. */
  saveAsTable(name: string, options?: TableSaveOptions & SchemaOptions): Promise<SavedTable> {
    return this.rdd.saveAsTable(name, options)
  }

  /** Writes a directory of Parquet files. */
  saveAsParquet(path: string, options?: Parameters<Table['saveAsParquet']>[1]): Promise<void> {
    return this.rdd.saveAsParquet(path, options)
  }

  /** Writes a directory of CSV files, each with a header unless `header` is false. */
  saveAsCsv(path: string, options?: Parameters<Table['saveAsCsv']>[1]): Promise<void> {
    return this.rdd.saveAsCsv(path, options)
  }

  /** Writes a directory of files with one JSON object on each line. */
  saveAsJsonLines(path: string, options?: Parameters<Table['saveAsJsonLines']>[1]): Promise<void> {
    return this.rdd.saveAsJsonLines(path, options)
  }

  /** Keeps the rows once an action has computed them, for this DataFrame and all that are derived from it. Lazy. */
  cache(): this {
    this.#step.cached ??= cachedSource(this.#context, this.#step)
    return this
  }

  /** Releases the rows that `cache` keeps. */
  unpersist(): this {
    releaseSource(this.#step.cached)
    this.#step.cached = undefined
    this.#compiled = undefined
    return this
  }

  /** Names the last step, without running anything. */
  toString(): string {
    const { method, site, cached } = this.#step
    return `DataFrame ${method}${site === undefined ? '' : ` at ${site}`}${cached ? ' (cached)' : ''}`
  }

  /** @internal */
  [inspect.custom](): string {
    return `${this.toString()}: show() prints its rows`
  }
}

useCallerStacks(FrameActions.prototype)
checkOptionsOf<FrameActions<object>>(
  FrameActions.prototype,
  FRAME_OPTIONS,
  frame => partsOf(frame).context.environment.onWarning,
)
