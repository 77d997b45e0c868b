import type { TypedColumn } from '../../rows/types/data-type.ts'
import { Database } from '../duckdb/database.ts'
import { DuckError, sqlInvalid } from '../duckdb/sql-errors.ts'
import { folded, withUniqueNames } from '../duckdb/sql-text.ts'
import { withoutUrlSecrets } from '../sources/catalog/named-tables.ts'
import { reportFallback } from './fallbacks.ts'
import { checkNames, standInsFor } from './planned-functions.ts'
import { defineFunctions } from '../udf/define-functions.ts'
import { mayUseColumn } from '../planner/needed-columns.ts'
import { QueryCatalog } from '../planner/planner-context.ts'
import type { TableLookup } from '../sources/files-source.ts'
import type { TableColumn, TableSource } from '../sources/table-source.ts'
import { dateColumnsOf, refuseUnconvertedDays } from '../meanings/times/date-columns.ts'
import { feedWithoutKeysIn, refuseUpdateTypes, withFeedAsWritten } from '../meanings/unpaired-changes.ts'
import { StepRunner, type ActionContext } from '../planner/steps/step-runner.ts'
import type { SqlStep, Step } from '../planner/steps/step.ts'
import { bindError } from '../parser/bind-error.ts'
import { Binder } from '../parser/binding/binder.ts'
import { isDeterministic } from '../parser/traits/determinism.ts'
import { markAsFormerView } from '../parser/rewrites/former-views.ts'
import { withAliasesInText } from '../parser/rewrites/aliases-in-text.ts'
import { withPivotValues } from '../parser/rewrites/pivot-values.ts'
import { pinColumnNames, pinSubqueryKeys, wrapSummarize } from '../parser/rewrites/pinned-values.ts'
import { readStatement, type Statement } from '../parser/statement.ts'
import { nameOf, outerTables } from '../parser/table-names.ts'
import { copied, type Query } from '../parser/tree.ts'
import { withFallback } from '../parser/not-distributable.ts'
import { inlineViews } from '../sources/catalog/views.ts'
import { NO_ORIGINS, type ColumnOrigins } from '../duckdb/values/file-values.ts'
import type { QueryLineage } from '../lineage/query-lineage.ts'
import type { DateColumn } from '../meanings/times/day-conversion.ts'
import { applyCollations, refuseCollations, withCollations } from '../meanings/column-collations.ts'
import { refuseUncorrectedFaults } from '../meanings/uncorrected-faults.ts'
import { fileOrigins } from '../meanings/file-origins.ts'
import { withInstantsAsWritten } from '../meanings/result-instants.ts'
import { withMeanings } from '../meanings/result-columns.ts'
import { AFTER_BINDING, BEFORE_BINDING } from './binding-passes.ts'
import { QuerySteps, type Planned, type TreeWithTables } from './query-steps.ts'
import type { QuerySpec } from './query-spec.ts'
import { castTextOperands } from '../meanings/text-operands.ts'
import { lineageOf } from '../meanings/typed-lineage.ts'

/** A query that serves another one, with its tables if they are resolved already. */
type Part = Statement & { sources?: ReadonlyMap<string, TableSource> }

/** A query whose columns are known. */
export interface BoundQuery {
  columns: TypedColumn[]
  origins: ColumnOrigins
  /** Undefined if the query runs as its text. */
  tree: Query | undefined
  /** The tables of the tree, by their names in it. */
  sources: ReadonlyMap<string, TableSource> | undefined
  /** It knows the tables of the tree. */
  binder: Binder
  /** Whether it provably gives the same rows each time. */
  isDeterministic(): Promise<boolean>
  /** Runs all steps but the last. @param rowsMax Only the first `rowsMax` rows are guaranteed. */
  plan(rowsMax?: number): Promise<Planned>
}

/**
 * Binds a query in a DuckDB that lives as long as `use`. Steps still running at the end are cancelled.
 * @param part A part of the query to bind instead.
 */
export async function withBound<T>(
  spec: QuerySpec,
  given: ActionContext,
  use: (query: BoundQuery) => Promise<T>,
  part?: Part,
): Promise<T> {
  const stop = new AbortController()
  const signal = AbortSignal.any([stop.signal, ...(given.options.signal ? [given.options.signal] : [])])
  const { functions: udfs = [] } = spec.settings
  await checkNames(udfs, signal)
  const functions = standInsFor(udfs)
  await using database = await Database.open({ signal, functions })
  try {
    const binder = new Binder(database, udfs)
    defineFunctions(database, functions)
    const written = part ?? (await readStatement(spec.text, spec.parameters, binder))
    const { tree } = written
    // Outside UTC, a step converts all columns of a dataset, and its size divides the query.
    const mayUse = tree && !part && !spec.isZoned ? mayUseColumn.bind(undefined, tree) : undefined
    const mergesSchema = spec.mergesSchema || given.options.mergesSchema
    const mergesFrames = spec.mergesFrames || given.options.mergesFrames
    const { estimates = new WeakMap() } = given.options
    const options = { ...given.options, signal, mayUse, mergesSchema, mergesFrames, estimates }
    const action = { runsJobs: given.runsJobs, options }
    await database.applySettings(spec.settings)
    const before: SqlStep[] = []
    const statement = await withPivotValues(written, binder, values =>
      textsOf('the values of a PIVOT', values, spec, action, before),
    )
    // The queries that this one reads may have other readers, so `action` does not say who reads the rows.
    const steps = new QuerySteps(spec, statement.tree, binder, action, given.isForCaller === true)
    return await use(await new QueryRun(spec, statement, binder, action, steps).bind(before, part?.sources))
  } catch (error) {
    throw withoutUrlSecrets(error instanceof DuckError ? sqlInvalid(error.reason) : error, spec.text)
  } finally {
    stop.abort()
  }
}

/** Runs a query on whose result the binding of another depends, even in a dry run. @param reports Receives its steps. */
async function textsOf(
  purpose: string,
  values: Part,
  spec: QuerySpec,
  { options }: ActionContext,
  reports: SqlStep[],
): Promise<string[]> {
  const action = { runsJobs: true, options }
  const run = async (query: BoundQuery): Promise<string[]> => {
    const { last, before } = await query.plan()
    const runner = new StepRunner(spec.environment, spec.settings, action)
    const rows = await runner.rowsOf<{ value: string }>({
      ...last,
      what: `${purpose}: ${last.what}`,
    })
    reports.push(...before, ...runner.reports)
    return rows!.map(({ value }) => value)
  }
  return await withBound(spec, action, run, values)
}

/** The tables that a query names more than once. Without a tree, that may be any. */
function readRepeatedly(tree: Query | undefined, sources: ReadonlyMap<string, TableSource>): TableSource[] {
  const read = tree && outerTables(copied(tree)).map(table => sources.get(nameOf(table)))
  return [...sources.values()].filter(source => !read || read.indexOf(source) !== read.lastIndexOf(source))
}

/** Takes a parsed statement through name resolution and binding. */
class QueryRun {
  readonly #spec: QuerySpec
  readonly #statement: Statement
  readonly #binder: Binder
  readonly #action: ActionContext
  readonly #steps: QuerySteps

  constructor(
    spec: QuerySpec,
    statement: Statement,
    binder: Binder,
    action: ActionContext,
    steps: QuerySteps,
  ) {
    this.#spec = spec
    this.#statement = statement
    this.#binder = binder
    this.#action = action
    this.#steps = steps
  }

  /** @param before Steps that have run for it already. */
  async bind(before: readonly SqlStep[], known: Part['sources']): Promise<BoundQuery> {
    this.#steps.runner.reports.push(...before)
    const { tree } = this.#statement
    const sources = known ?? (await this.#spec.tables.findAll(this.#statement, this.#lookup, this.#action))
    const { restartable } = this.#action.options
    if (restartable) for (const source of readRepeatedly(tree, sources)) restartable.tables.delete(source)
    const feed = await feedWithoutKeysIn(sources.values(), this.#action)
    if (feed !== undefined) refuseUpdateTypes(feed, tree, this.#spec.parameters)
    if (tree === undefined) return await this.#bindText(sources, 'its data decide the columns of its PIVOT')
    return await withFallback(
      () => this.#bindTree(tree, sources),
      reason => this.#bindText(sources, reason),
    )
  }

  get #lookup(): TableLookup {
    const { files: resolver, connection, onWarning: warn } = this.#spec.environment
    const { isZoned } = this.#spec
    const { signal, mergesSchema } = this.#action.options
    return { resolver, connection, database: this.#binder.database, signal, warn, isZoned, mergesSchema }
  }

  async #bindTree(tree: Query, named: ReadonlyMap<string, TableSource>): Promise<BoundQuery> {
    const binder = this.#binder
    wrapSummarize(tree)
    if (this.#spec.tables.isFormerView) markAsFormerView(tree)
    pinColumnNames(tree)
    pinSubqueryKeys(tree)
    const query = await this.#declare(tree, named)
    for (const pass of BEFORE_BINDING) await pass(query)
    const names = withUniqueNames(await binder.describe(tree))
    for (const pass of AFTER_BINDING) await pass(query)
    const described = (await binder.describe(tree)).map(({ type }, at) => ({ name: names[at]!.name, type }))
    const lineage = query.lineage()
    const marked = await withMeanings(described, lineage.result(described), query)
    const columns = await withCollations(marked, tree, binder)
    const origins = await fileOrigins(columns, lineage, query.sources, this.#action)
    return this.#bound(columns, origins, query, rowsMax => this.#steps.planTree(query, rowsMax))
  }

  /** Inlines the views, and gives each reference to a table a name of its own, which the binder knows. */
  async #declare(tree: Query, named: ReadonlyMap<string, TableSource>): Promise<TreeWithTables> {
    const binder = this.#binder
    const spec = this.#spec
    const action = this.#action
    const lookup = this.#lookup
    const isOfReader = spec.tables.grantFor(lookup) !== undefined
    const inlined = await inlineViews(tree, named, { binder, lookup, action, isOfReader })
    await applyCollations(tree, binder, async name => ({
      alias: spec.tables.aliasOf(name, this.#statement),
      columns: await inlined.get(name)!.columns(action),
    }))
    const catalog = new QueryCatalog(binder)
    const sources = new Map<string, TableSource>()
    const schemas = new Map<string, TypedColumn[]>()
    const tables = new Map<string, TableColumn[]>()
    const inferred = new Map<string, TableColumn[]>()
    const dates: DateColumn[] = []
    for (const table of outerTables(tree)) {
      const written = nameOf(table)
      const found = inlined.get(written)!
      const source = (await spec.textSources?.of(found, action)) ?? found
      const columns = await this.#steps.columnsOf(source)
      const name = await catalog.declare(columns)
      table.alias ||= spec.tables.aliasOf(written, this.#statement)
      Object.assign(table, { table_name: name, schema_name: '', catalog_name: '' })
      sources.set(name, source)
      schemas.set(name, columns)
      tables.set(name, await source.columns(action))
      if (spec.textSources !== undefined) inferred.set(name, await found.columns(action))
      dates.push(...(await this.#datesOf(name, written, source)))
    }
    await castTextOperands({ tree, binder, spec, tables, inferred })
    const clocks = spec.clocks ?? new Map<string, [string, string]>()
    const lineage = (): QueryLineage => lineageOf(tree, tables, spec)
    return { tree, spec, binder, schemas, tables, dates, clocks, lineage, sources, catalog }
  }

  /** Runs a query on one table, which it names `t`. */
  async #textsIn(source: TableSource, purpose: string, sql: string): Promise<string[]> {
    const part = { ...(await readStatement(sql, new Map(), this.#binder)), sources: new Map([['t', source]]) }
    return await textsOf(purpose, part, this.#spec, this.#action, this.#steps.runner.reports)
  }

  /** The fallback without a usable tree: the user's text runs in a single task, and errors refer to that text. */
  async #bindText(sources: ReadonlyMap<string, TableSource>, reason: string): Promise<BoundQuery> {
    const statement = await withAliasesInText(this.#statement, this.#binder)
    const sql = `FROM (\n${statement.sql}\n)`
    const named = [...sources].filter(
      ([name, source], index, all) =>
        index === all.findIndex(other => other[1] === source && folded(other[0]) === folded(name)),
    )
    const schemas = new Map<string, TypedColumn[]>()
    for (const [name, source] of named) schemas.set(name, await this.#steps.columnsOf(source))
    for (const [name, columns] of schemas) await this.#binder.declare(name, columns)
    const step = (): Promise<Step> => this.#steps.textStep(sql, named, reason)
    const columns =
      this.#statement.tree === undefined
        ? await this.#steps.runner.columnsOf(await step())
        : await this.#binder.describeText(sql).catch(async (error: unknown) => {
            throw await bindError(error, statement, this.#binder)
          })
    refuseCollations([...schemas.values()].flat(), reason)
    refuseUncorrectedFaults(statement.sql, [...schemas.values()].flat(), this.#spec, reason)
    reportFallback(reason, this.#statement.text)
    if (this.#spec.isZoned) {
      const dates: DateColumn[] = []
      for (const [name, source] of named) dates.push(...(await this.#datesOf(name, name, source)))
      const { text } = this.#statement
      await refuseUnconvertedDays(
        { text, columns: [...schemas.values()].flat(), dates },
        this.#spec.parameters,
        reason,
      )
    }
    const query = { sql, tables: schemas, binder: this.#binder }
    const marked = await withInstantsAsWritten(withUniqueNames(columns), query, this.#spec)
    return this.#bound(withFeedAsWritten(marked, schemas), NO_ORIGINS, undefined, async () =>
      this.#steps.finished(await step()),
    )
  }

  /** @param written The table's name in the query's text. */
  #datesOf(name: string, written: string, source: TableSource): Promise<DateColumn[]> {
    const search = { answers: this.#spec.days?.get(written), textsIn: this.#textsIn.bind(this, source) }
    return dateColumnsOf(name, source, search, this.#action)
  }

  #bound(
    columns: TypedColumn[],
    origins: ColumnOrigins,
    query: TreeWithTables | undefined,
    plan: BoundQuery['plan'],
  ): BoundQuery {
    const tree = query?.tree
    return {
      columns,
      origins,
      tree,
      sources: query?.sources,
      binder: this.#binder,
      isDeterministic: async () => tree !== undefined && (await isDeterministic(tree, this.#binder)),
      plan: async rowsMax => {
        const planned = await plan(rowsMax)
        return { ...planned, last: { ...planned.last, columns } }
      },
    }
  }
}
