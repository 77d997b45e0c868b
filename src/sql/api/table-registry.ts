import { inspect } from 'node:util'
import { decodeRows, encodeRows } from '../../rows/index.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { folded } from '../duckdb/sql-text.ts'
import { checkOptions, type OptionNames } from '../../rdd/known-options.ts'
import { shownPath } from '../../rdd/plan/remote-access.ts'
import type { DeclaredColumns, QueryOptions, QueryOrigin, TableSource, Workers } from './query-engine.ts'
import type { DatasetEnvironment } from '../../rdd/dataset/environment.ts'
import { FrameActions } from './frame-actions.ts'
import type { FrameContext } from './frame-table.ts'
import { NamedDataset, type TypedRows } from './datasets/named-dataset.ts'
import { PendingDatasets } from './datasets/pending-datasets.ts'
import { NamedResult } from './named-result.ts'
import { insideOf, RDD } from '../../rdd/dataset/rdd.ts'
import { SCHEMA } from '../../rdd/dataset/option-names.ts'
import { storeResult } from './stored-results.ts'
import { holdQuery, Table } from './table.ts'
import { definitions, type UdfDefinition } from '../udf/definition.ts'
import { calledBy, QueryFunctions } from '../udf/query-functions.ts'
import type { Udf } from './udf.ts'

const TYPED_ROWS = { rows: true, ...SCHEMA } satisfies OptionNames<TypedRows>

/** What a name in a query can refer to: a path, another query, a DataFrame, or an RDD of objects. */
export type TableContent = string | RDD<object> | FrameActions<object> | TypedRows

/** The options of `sql`. */
export interface SqlOptions<Row = Record<string, unknown>> extends Omit<QueryOptions, 'columns'> {
  /** Tables visible to this query only, in addition to the registered ones. */
  tables?: Readonly<Record<string, TableContent>>
  /** Results of `udf` that this query can call, in addition to the registered ones. Names ignore case. */
  functions?: Readonly<Record<string, Udf>>
  /**
   * The expected kind of each result column. The compiler checks it against `Row`, and the planner against the query
   * before anything runs.
   */
  columns?: DeclaredColumns<Row>
}

/** The options of `table`. */
export interface TableOptions<Row = Record<string, unknown>> extends Omit<
  SqlOptions<Row>,
  'tables' | 'functions' | 'values'
> {
  /** An earlier version of a stored table. @default the latest when the first action runs */
  version?: number
}

/** The names and options of one query or script. */
export interface QueryScope {
  options: QueryOptions
  has(name: string): boolean
  /** Undefined unless the name refers to an RDD of objects. */
  dataset(name: string): NamedDataset | undefined
  query<Row extends object>(sql: string, options: QueryOptions, origin?: QueryOrigin): Table<Row>
}

export type WorkersOf = (options: AbortOptions) => Promise<Workers>

/** The names of tables in one context, and the queries over them. */
export class TableRegistry {
  readonly context: FrameContext
  readonly #environment: DatasetEnvironment
  /** By folded name. */
  readonly #registered = new Map<string, { name: string; shown: string; source: string | NamedResult }>()
  readonly #pending = new PendingDatasets()
  /** By folded name. */
  readonly #functions = new Map<string, UdfDefinition>()

  constructor(environment: DatasetEnvironment, workers: WorkersOf = async () => new Map()) {
    this.#environment = environment
    const store = storeResult.bind(undefined, environment)
    this.context = { environment, workers: ({ options }) => workers(options), store }
  }

  /** Adds the connection's `integers` to the options of a source. */
  withDefaults<Options extends Pick<QueryOptions, 'integers'>>(options: Options): Options {
    const { integers = this.#environment.integers } = { ...options }
    return integers === undefined ? options : { ...options, integers }
  }

  register(name: string, content: TableContent): void {
    const source = this.#sourceOf('registerTable', name, content, true)
    const shown =
      typeof source === 'string'
        ? shownPath(source)
        : source instanceof NamedDataset
          ? 'a dataset'
          : 'a query'
    this.#release(name)
    this.#registered.set(folded(name), { name, shown, source })
  }

  unregister(name: string): boolean {
    this.#release(name)
    return this.#registered.delete(folded(name))
  }

  registerFunction(name: string, udf: Udf): void {
    this.#functions.set(...functionEntry([name, udf]))
  }

  unregisterFunction(name: string): boolean {
    return this.#functions.delete(folded(name))
  }

  list(): { name: string; source: string }[] {
    return Array.from(this.#registered.values(), ({ name, shown }) => ({ name, source: shown }))
  }

  /**
   * Captures the current names and parameter values, so later changes do not affect these lazy queries.
   * @param internal Tables that Shoal itself has made, by folded name.
   */
  scope(
    text: string,
    options: QueryOptions & Pick<SqlOptions, 'tables' | 'functions'>,
    isOneQuery = false,
    internal: Readonly<Record<string, TableSource>> = {},
  ): QueryScope {
    const { tables = {}, functions: own = {}, ...given } = options
    const available = new Map([...this.#functions, ...Object.entries(own).map(functionEntry)])
    const called = calledBy(text, available)
    // A script is one action, whose queries all see the captured values of this moment.
    const ofScript = isOneQuery
      ? undefined
      : { captured: new QueryFunctions(called, this.#environment).captured }
    // A query retains only the results that it may read. Errors still list the other names.
    const names = new Map<string, string | TableSource>(
      [...this.#registered].map(([key, { source }]) => [
        key,
        typeof source === 'string' || mayName(text, key) ? source : '',
      ]),
    )
    // A dataset with two names is computed once.
    const sources = new Map<TableContent, string | NamedResult>()
    for (const [name, content] of Object.entries(tables)) {
      const source = sources.get(content) ?? this.#sourceOf('sql', name, content, !isOneQuery)
      sources.set(content, source)
      names.set(folded(name), source)
    }
    for (const [name, source] of Object.entries(internal)) names.set(name, source)
    const { context } = this
    const datasets = isOneQuery ? [...sources.values()].filter(source => source instanceof NamedDataset) : []
    return {
      options: copyOf(given),
      has: name => names.has(folded(name)),
      dataset(name) {
        const source = names.get(folded(name))
        return source instanceof NamedDataset ? source : undefined
      },
      query: (sql, own, { statement = sql, ...binding } = {}) =>
        new Table(
          this.#environment,
          statement,
          async () => {
            const functions = ofScript ?? new QueryFunctions(called, this.#environment)
            const { SqlQuery } = await import('./query-engine.ts')
            return new SqlQuery(sql, own, names, { ...context, ...binding, functions })
          },
          { datasets },
        ),
    }
  }

  #release(name: string): void {
    const { source } = this.#registered.get(folded(name)) ?? {}
    if (source instanceof NamedResult) source.release()
  }

  #sourceOf(method: string, name: string, content: TableContent, isShared: boolean): string | NamedResult {
    if (typeof name !== 'string' || name === '')
      throw sqlInvalid('the name of a table is a text that is not empty')
    if (typeof content === 'string') return content
    if (content instanceof FrameActions) return this.#sourceOf(method, name, content.rdd, isShared)
    const typed: TypedRows = content instanceof RDD ? { rows: content } : { ...content }
    if (!(typed.rows instanceof RDD))
      throw sqlInvalid(
        `table ${name} must be a path, a query or an RDD of objects; parallelize() makes one of an array`,
      )
    checkOptions(method, typed, TYPED_ROWS)
    if (insideOf(typed.rows).environment !== this.#environment)
      throw sqlInvalid(`table ${name} belongs to another connection`)
    const isRegistered = method === 'registerTable'
    if (content instanceof Table) return new NamedResult(holdQuery(content), isRegistered)
    return new NamedDataset(name, typed, isRegistered, isShared, this.#pending)
  }
}

function functionEntry([name, udf]: [string, Udf]): [string, UdfDefinition] {
  if (typeof name !== 'string' || !/^[a-z_]\w*$/i.test(name))
    throw sqlInvalid(
      `the name of a function consists of ASCII letters, digits and _, unlike ${inspect(name)}`,
    )
  const definition = definitions.get(udf)
  if (definition !== undefined) return [folded(name), definition]
  throw sqlInvalid(`the function ${name} needs the SQL type of its results: pass udf('VARCHAR', ${name})`)
}

/** False only if the query certainly does not mention the name. Special characters may be written as escapes. */
function mayName(text: unknown, key: string): boolean {
  if (typeof text !== 'string' || !/^\w+$/.test(key) || text.includes('\\')) return true
  return new RegExp(`\\b${key}\\b`, 'i').test(text)
}

/** The row codec also copies `Temporal` values. */
function copyOf<Options>(options: Options): Options {
  try {
    return decodeRows<Options>(encodeRows([options]))[0]!
  } catch {
    throw sqlInvalid('the values of a query are plain data, without functions or symbols')
  }
}
