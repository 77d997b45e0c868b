import { randomUUID } from 'node:crypto'
import { containsType, isInstant, type TypedColumn } from '../../rows/types/data-type.ts'
import { Database } from '../duckdb/database.ts'
import { DuckError, sqlInvalid } from '../duckdb/sql-errors.ts'
import { folded, identifier, withUniqueNames } from '../duckdb/sql-text.ts'
import { withoutUrlSecrets } from '../sources/catalog/named-tables.ts'
import { reportFallback } from './fallbacks.ts'
import { checkNames, standInsFor } from './planned-functions.ts'
import { defineFunctions } from '../udf/define-functions.ts'
import { isScanQuery, type ScanQuery } from './plain-scan.ts'
import { planQuery, planSmall } from './plan-query.ts'
import { mayUseColumn, NeededColumns } from '../planner/needed-columns.ts'
import { pruneFields } from '../planner/fields/prune-fields.ts'
import { QueryCatalog } from '../planner/planner-context.ts'
import type { TableLookup } from '../sources/files-source.ts'
import { withZones, zonedValue } from '../duckdb/instants.ts'
import { resultOf } from '../planner/subqueries/inner-queries.ts'
import type { TableColumn, TableSource } from '../sources/table-source.ts'
import { dateColumnsOf, refuseUnconvertedDays } from '../meanings/date-columns.ts'
import { feedWithoutKeysIn, refuseUpdateTypes, withFeedAsWritten } from '../meanings/unpaired-changes.ts'
import { UdfCosts } from './udf-costs.ts'
import { lookUpFiles } from './skipped-files.ts'
import { bottlenecksOf } from '../planner/steps/bottlenecks.ts'
import { countOf } from '../planner/steps/locality.ts'
import { emptyTable, withFooters, type Exchange, type Relation } from '../planner/steps/relation.ts'
import { withRowCounts } from '../planner/steps/row-counts.ts'
import { StepRunner, type ActionContext, type StepHooks } from '../planner/steps/step-runner.ts'
import { allOf, bucketByBucket, wholeStep, type SqlStep, type Step } from '../planner/steps/step.ts'
import { budgetOf } from '../planner/steps/traffic.ts'
import { bindError } from '../parser/bind-error.ts'
import { Binder } from '../parser/binder.ts'
import { isDeterministic } from '../parser/determinism.ts'
import { markAsFormerView } from '../parser/former-views.ts'
import { Functions } from '../parser/functions.ts'
import { withAliasesInText } from '../parser/aliases-in-text.ts'
import { limit } from '../parser/nodes.ts'
import { withPivotValues } from '../parser/pivot-values.ts'
import { pinColumnNames, wrapSummarize } from '../parser/pinned-values.ts'
import { readStatement, type Statement } from '../parser/statement.ts'
import { nameOf, outerTables } from '../parser/table-names.ts'
import { fromsIn, tablesIn, type Query } from '../parser/tree.ts'
import { withFallback } from '../parser/not-distributable.ts'
import { inlineViews } from '../sources/catalog/views.ts'
import { NO_ORIGINS, type ColumnOrigins } from '../duckdb/file-values.ts'
import { storeResult } from './computed-source.ts'
import { outlineOf } from '../planner/steps/step-outline.ts'
import type { QueryLineage } from '../lineage/query-lineage.ts'
import type { DateColumn } from '../meanings/day-conversion.ts'
import { applyCollations, refuseCollations, withCollations } from '../meanings/column-collations.ts'
import { refuseUncorrectedFaults } from '../meanings/uncorrected-faults.ts'
import { fileOrigins } from '../meanings/file-origins.ts'
import { withInstantsAsWritten } from '../meanings/result-instants.ts'
import { withMeanings } from '../meanings/result-columns.ts'
import { AFTER_BINDING, BEFORE_BINDING, type DeclaredQuery } from './binding-passes.ts'
import type { QuerySpec } from './query-spec.ts'
import { castTextOperands } from '../meanings/text-operands.ts'
import { lineageOf } from '../meanings/typed-lineage.ts'

/** A query that serves another one, with its tables if they are resolved already. */
type Part = Statement & { sources?: ReadonlyMap<string, TableSource> }

interface TreeWithTables extends DeclaredQuery {
  /** By their names in the tree. */
  sources: ReadonlyMap<string, TableSource>
  catalog: QueryCatalog
}

/** A query whose columns are known. */
export interface BoundQuery {
  columns: TypedColumn[]
  origins: ColumnOrigins
  /** Undefined if the query runs as its text. */
  tree: Query | undefined
  /** It knows the tables of the tree. */
  binder: Binder
  /** Whether it provably gives the same rows each time. */
  isDeterministic(): Promise<boolean>
  /** Runs all steps but the last. @param rowsMax Only the first `rowsMax` rows are guaranteed. */
  plan(rowsMax?: number): Promise<{ last: Step; before: SqlStep[]; scan?: ScanQuery }>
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
    return await use(await new QueryRun(spec, statement, binder, action).bind(before, part?.sources))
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

/** Takes a parsed statement through name resolution, binding and planning. */
class QueryRun {
  readonly #spec: QuerySpec
  readonly #statement: Statement
  readonly #binder: Binder
  readonly #action: ActionContext
  readonly #runner: StepRunner
  readonly #hooks: StepHooks = {
    inspect: step => this.#warnOf(step),
    outlineOf: step => outlineOf(step, this.#binder),
  }
  readonly #relations = new Map<TableSource, Relation>()
  /** The keys of the bottlenecks, and the warnings about columns, that have been reported. */
  readonly #warned = new Set<string>()
  /** Small queries are planned without them. */
  #functions: Functions | undefined

  constructor(spec: QuerySpec, statement: Statement, binder: Binder, action: ActionContext) {
    this.#spec = spec
    this.#statement = statement
    this.#binder = binder
    this.#action = action
    this.#runner = new StepRunner(spec.environment, spec.settings, action, this.#hooks)
  }

  /** @param before Steps that have run for it already. */
  async bind(before: readonly SqlStep[], known: Part['sources']): Promise<BoundQuery> {
    this.#runner.reports.push(...before)
    const { tree } = this.#statement
    const sources = known ?? (await this.#spec.tables.findAll(this.#statement, this.#lookup, this.#action))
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

  async #columnsOf(source: TableSource): Promise<TypedColumn[]> {
    const columns = await source.columns(this.#action)
    return this.#spec.isZoned ? withZones(columns) : columns
  }

  async #bindTree(tree: Query, named: ReadonlyMap<string, TableSource>): Promise<BoundQuery> {
    const binder = this.#binder
    wrapSummarize(tree)
    if (this.#spec.tables.isFormerView) markAsFormerView(tree)
    pinColumnNames(tree)
    const query = await this.#declare(tree, named)
    for (const pass of BEFORE_BINDING) await pass(query)
    const names = withUniqueNames(await binder.describe(tree))
    for (const pass of AFTER_BINDING) await pass(query)
    const described = (await binder.describe(tree)).map(({ type }, at) => ({ name: names[at]!.name, type }))
    const lineage = query.lineage()
    const marked = await withMeanings(described, lineage.result(described), query)
    const columns = await withCollations(marked, tree, binder)
    const origins = await fileOrigins(columns, lineage, query.sources, this.#action)
    return this.#bound(columns, origins, tree, rowsMax => this.#planTree(query, rowsMax))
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
      const columns = await this.#columnsOf(source)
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

  async #planTree(query: TreeWithTables, rowsMax: number | undefined): Promise<Step> {
    const { tree, binder, schemas, sources, catalog } = query
    const { tuning } = this.#spec
    if (rowsMax !== undefined && !tree.modifiers.some(({ type }) => type.startsWith('LIMIT')))
      tree.modifiers.push(limit(rowsMax))
    const needed = new NeededColumns(tree)
    const skipped = await lookUpFiles(query, this.#action, source => this.#relationOf(source))
    for (const [name, source] of sources)
      catalog.relations.set(name, skipped.get(name) ?? needed.narrowed(await this.#relationOf(source)))
    for (const table of tablesIn(tree))
      this.#checkColumns(catalog.relations.get(table.table_name), name => needed.includes(table, name))
    await pruneFields(tree, schemas, catalog, binder)
    const costs = new UdfCosts(this.#spec, this.#action)
    const small = costs.mayBeCostly(tree) ? undefined : await planSmall(tree, { binder, catalog, tuning })
    if (small !== undefined) return small
    const [functions, mesh] = await Promise.all([Functions.of(binder), this.#spec.workers(this.#action)])
    this.#functions = functions
    const overNetwork = mesh.size > 1 && (tuning.network ?? mesh.overNetwork === true)
    const { taskBytes, computeOnly = new Set<string>() } = mesh
    const workers = Object.assign(
      new Map(mesh),
      { overNetwork, computeOnly },
      taskBytes !== undefined && { taskBytes },
    )
    const { relations } = catalog
    if (overNetwork) for (const [name, relation] of relations) relations.set(name, withFooters(relation))
    const budgetBytes = budgetOf([...relations.values()], tuning.joinBudget)
    const runner = this.#runner
    if (taskBytes !== undefined) runner.assumeTaskBytes(taskBytes)
    const store = this.#store.bind(this)
    return await planQuery(tree, {
      binder,
      catalog,
      tuning,
      functions,
      workers,
      budgetBytes,
      runner,
      store,
      costs,
    })
  }

  async #store(step: Step): Promise<Exchange> {
    const { environment, settings, tuning, store } = this.#spec
    const action = this.#action
    // The nonce keeps peers from reusing the output of an earlier action.
    const runner = new StepRunner(environment, { ...settings, nonce: randomUUID() }, action, this.#hooks)
    const computed = { relation: await resultOf(step, { runner, tuning }), steps: runner.reports }
    const { relation, steps } = action.runsJobs ? await storeResult(computed, store, action) : computed
    this.#runner.reports.push(...steps)
    return relation
  }

  /** Runs a query on one table, which it names `t`. */
  async #textsIn(source: TableSource, purpose: string, sql: string): Promise<string[]> {
    const part = { ...(await readStatement(sql, new Map(), this.#binder)), sources: new Map([['t', source]]) }
    return await textsOf(purpose, part, this.#spec, this.#action, this.#runner.reports)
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
    for (const [name, source] of named) schemas.set(name, await this.#columnsOf(source))
    for (const [name, columns] of schemas) await this.#binder.declare(name, columns)
    const step = async (): Promise<Step> => {
      const inputs = []
      for (const [name, source] of named) {
        const relation = await this.#relationOf(source)
        this.#checkColumns(relation, () => true)
        inputs.push(allOf({ name, columns: relation.columns }, relation))
      }
      return wholeStep(`because ${reason}`, sql, [], inputs)
    }
    const columns =
      this.#statement.tree === undefined
        ? await this.#runner.columnsOf(await step())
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
    return this.#bound(withFeedAsWritten(marked, schemas), NO_ORIGINS, undefined, step)
  }

  /** @param written The table's name in the query's text. */
  #datesOf(name: string, written: string, source: TableSource): Promise<DateColumn[]> {
    const search = { answers: this.#spec.days?.get(written), textsIn: this.#textsIn.bind(this, source) }
    return dateColumnsOf(name, source, search, this.#action)
  }

  #bound(
    columns: TypedColumn[],
    origins: ColumnOrigins,
    tree: Query | undefined,
    last: (rowsMax?: number) => Promise<Step>,
  ): BoundQuery {
    return {
      columns,
      origins,
      tree,
      binder: this.#binder,
      isDeterministic: async () => tree !== undefined && (await isDeterministic(tree, this.#binder)),
      plan: async rowsMax => {
        const step = withRowCounts(await last(rowsMax), this.#action)
        if (this.#action.runsJobs) await this.#warnOf(step)
        const scan = tree?.type === 'SELECT_NODE' && isScanQuery(tree, this.#functions) && { scan: tree }
        const outline = await outlineOf(step, this.#binder)
        return { last: { ...step, columns, ...outline }, before: this.#runner.reports, ...scan }
      },
    }
  }

  async #warnOf(step: Step): Promise<void> {
    const { tuning } = this.#spec
    const bottlenecks = bottlenecksOf(step, tuning)
    if (bottlenecks.length === 0) return
    // No plan would be faster on one worker.
    if ((tuning.parts ?? countOf(await this.#spec.workers(this.#action))) <= 1) return
    for (const { key, warning } of bottlenecks) this.#warnOnce(warning, key)
  }

  #checkColumns(relation: Relation | undefined, mayUse: (column: string) => boolean): void {
    if (relation?.kind !== 'stored') return
    for (const [column, fault] of relation.columnFaults ?? []) if (mayUse(column)) throw sqlInvalid(fault)
  }

  #warnOnce(warning: string, key = warning): void {
    if (!this.#warned.has(key)) this.#spec.environment.onWarning(warning)
    this.#warned.add(key)
  }

  async #relationOf(source: TableSource): Promise<Relation> {
    const known = this.#relations.get(source)
    if (known !== undefined) return known
    const { tree } = this.#statement
    const describe = fromsIn(tree).find(from => from.type === 'SHOW_REF' && from.show_type === 'DESCRIBE')
    // DESCRIBE needs no row, so it also works for types that cannot be shuffled.
    if (describe !== undefined && tablesIn(describe).length === tablesIn(tree).length)
      return emptyTable(await this.#columnsOf(source))
    const { relation, steps } = await source.relation(this.#action)
    if (relation.kind === 'exchange') this.#runner.expectChanges()
    // Its steps include those of its own tables, which it may have in common with other sources.
    const reported = new Set(this.#runner.reports)
    this.#runner.reports.push(...steps.filter(step => !reported.has(step)))
    const converted = await this.#converted(relation, await source.columns(this.#action))
    this.#relations.set(source, converted)
    return converted
  }

  /** Outside UTC, converts the instants of a dataset or another query. Scans convert those of files. */
  async #converted(relation: Relation, columns: readonly TypedColumn[]): Promise<Relation> {
    const { isZoned, tuning } = this.#spec
    const items = columns
      .filter(({ type }) => containsType(type, isInstant))
      .map(({ name, type }) => `${zonedValue(identifier(name), type)} AS ${identifier(name)}`)
    if (!isZoned || relation.kind === 'stored' || items.length === 0) return relation
    const step = bucketByBucket(relation, 'Dates as TIMESTAMPTZ')
    const sql = `SELECT * REPLACE (${items.join(', ')}) ${step.sql}`
    return await resultOf({ ...step, sql, columns: withZones(columns) }, { runner: this.#runner, tuning })
  }
}
