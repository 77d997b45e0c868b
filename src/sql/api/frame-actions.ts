import { inspect } from 'node:util'
import { checkArgumentCounts } from '../../rdd/argument-counts.ts'
import { useCallerStacks } from '../../rdd/call-site.ts'
import { reportRefusedWrite } from '../../rdd/dataset/saving/watched-write.ts'
import { checkArguments, mistakeOfCall } from '../../rdd/known-options.ts'
import { sourcesOf } from '../frame/compiler/step-graph.ts'
import type { FrameSource, FrameStep } from '../frame/compiler/step.ts'
import { withHints } from '../frame/pyspark-hints.ts'
import { cachedSource, frameTable, origins, type FrameContext } from './frame-table.ts'
import { TABLE_OPTIONS } from './option-names.ts'
import { queryOf, Table, type ExplainOptions, type ShowOptions } from './table.ts'

const ACTIONS = ['collect', 'toLocalIterator', 'count', 'take', 'first', 'columns'] as const
const SAVES = ['saveAsTable', 'saveAsParquet', 'saveAsCsv', 'saveAsJsonLines', 'saveToPostgres'] as const

/** These actions forward to the {@link Table} that `rdd` returns. */
// oxlint-disable-next-line typescript/no-unsafe-declaration-merging -- The loop below defines them.
export interface FrameActions<Row extends object> extends Pick<
  Table<Row>,
  (typeof ACTIONS | typeof SAVES)[number]
> {}

/** The internals of a DataFrame, for its methods that combine it with another. */
export let partsOf: (frame: FrameActions<object>) => { context: FrameContext; step: FrameStep }

/**
 * The actions of a DataFrame. The first one looks up the sources, whose versions this DataFrame and all others over the
 * same sources then keep reading.
 */
// oxlint-disable-next-line typescript/no-unsafe-declaration-merging -- The loop below defines the interface's actions.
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

  /** Streams the rows. */
  [Symbol.asyncIterator](): AsyncGenerator<Row, void, undefined> {
    return this.toLocalIterator()
  }

  /** Prints the first `n` rows as a table, with `console.log`. Numbers and times are never cut. */
  async show(n?: number, options?: ShowOptions): Promise<void> {
    await this.rdd.show(n, options)
  }

  /** Returns the SQL of the query, followed by its plan. */
  async explain(options?: ExplainOptions): Promise<string> {
    const plan = await this.rdd.explain(options)
    return `${(await queryOf(this.rdd, { signal: options?.signal })).text}\n\n${plan}`
  }

  /** Keeps the rows once an action has computed them, for this DataFrame and all that are derived from it. Lazy. */
  cache(): this {
    this.#step.cached ??= cachedSource(this.#context, this.#step)
    return this
  }

  /** Releases the rows that `cache` keeps. */
  unpersist(): this {
    if (this.#step.cached !== undefined) origins.get(this.#step.cached)?.cached?.release()
    this.#step.cached = undefined
    this.#compiled = undefined
    return this
  }

  /** @internal */
  [inspect.custom](): string {
    const { method, site } = this.#step
    return `DataFrame ${method}${site === undefined ? '' : ` at ${site}`}: show() prints its rows`
  }
}

withHints('frame', FrameActions.prototype)
useCallerStacks(FrameActions.prototype)
checkArgumentCounts<FrameActions<object>>(FrameActions.prototype, { 0: ['cache', 'unpersist'] })
for (const name of [...ACTIONS, ...SAVES]) {
  const value = function (this: FrameActions<object>, ...given: unknown[]): unknown {
    // The jobs of earlier steps are titled by the action too.
    const [at] = TABLE_OPTIONS[name]
    const options = given[at] ?? {}
    if (name !== 'columns' && typeof options === 'object') given[at] = { name, ...options }
    return Reflect.apply(Table.prototype[name], this.rdd, given)
  }
  Object.defineProperty(FrameActions.prototype, name, { value, writable: true, configurable: true })
}
for (const name of [...ACTIONS, ...SAVES, 'explain', 'show'] as const)
  checkArguments(
    FrameActions.prototype,
    name,
    given => mistakeOfCall(given, [TABLE_OPTIONS[name]]),
    (frame, call) => {
      reportRefusedWrite(partsOf(frame).context.environment, call)
      return name === 'toLocalIterator' ? undefined : Promise.reject(call.error)
    },
  )
