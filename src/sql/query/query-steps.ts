import { randomUUID } from 'node:crypto'
import { containsType, isInstant, type TypedColumn } from '../../rows/types/data-type.ts'
import { withZones, zonedValue } from '../duckdb/values/instants.ts'
import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { identifier } from '../duckdb/sql-text.ts'
import type { Binder } from '../parser/binding/binder.ts'
import { Functions } from '../parser/functions.ts'
import { limit } from '../parser/nodes.ts'
import { fromsIn, tablesIn, type Query } from '../parser/tree.ts'
import { pruneFields } from '../planner/fields/prune-fields.ts'
import { currentInputs, NeededColumns, plainInputs } from '../planner/needed-columns.ts'
import type { QueryCatalog } from '../planner/planner-context.ts'
import { bottlenecksOf } from '../planner/steps/bottlenecks.ts'
import { countOf, type Workers } from '../planner/steps/locality.ts'
import { emptyTable, withFooters, type Exchange, type Relation } from '../planner/steps/relation.ts'
import { withRowCounts } from '../planner/steps/row-counts.ts'
import { outlineOf } from '../planner/steps/step-outline.ts'
import { StepRunner, type ActionContext, type StepHooks } from '../planner/steps/step-runner.ts'
import {
  allOf,
  bucketByBucket,
  wholeStep,
  type Input,
  type SqlStep,
  type Step,
} from '../planner/steps/step.ts'
import { budgetOf } from '../planner/steps/traffic.ts'
import { resultOf } from '../planner/subqueries/inner-queries.ts'
import type { TableSource } from '../sources/table-source.ts'
import type { DeclaredQuery } from './binding-passes.ts'
import { storeResult } from './computed-source.ts'
import { isScanQuery, type ScanQuery } from './plain-scan.ts'
import { planQuery, planSmall } from './plan-query.ts'
import { peersOfQuery } from './query-peers.ts'
import type { QuerySpec } from './query-spec.ts'
import { isRowWise, isWorthDividing } from './rdd-partitions.ts'
import { lookUpFiles } from './skipped-files.ts'
import { UdfCosts } from './udf-costs.ts'

export interface TreeWithTables extends DeclaredQuery {
  /** By their names in the tree. */
  sources: ReadonlyMap<string, TableSource>
  catalog: QueryCatalog
}

/** A query of which all steps but the last have run. */
export interface Planned {
  last: Step
  before: SqlStep[]
  scan?: ScanQuery
  /** `last` is the whole query, and keeps or drops each row of one table by itself. */
  isRowWise?: true
  /** `last` is the whole query, which reads less than `wholeBytes` and calls no udf that may be costly. */
  isSmall?: true
  /** Set if it suits only `isForCaller`, as a plan for a part of the mesh does. Another plan must read these clocks. */
  forCaller?: Pick<DeclaredQuery, 'clocks'>
}

/** Plans a bound query: finds the rows of its tables, chooses its workers, and runs its steps. */
export class QuerySteps {
  readonly runner: StepRunner
  readonly #spec: QuerySpec
  readonly #tree: Query | undefined
  readonly #binder: Binder
  readonly #action: ActionContext
  readonly #isForCaller: boolean
  readonly #hooks: StepHooks = {
    inspect: step => this.#warnOf(step),
    outlineOf: step => outlineOf(step, this.#binder),
  }
  readonly #relations = new Map<TableSource, Relation>()
  /** The keys of the bottlenecks, and the warnings about columns, that have been reported. */
  readonly #warned = new Set<string>()
  /** The query is so short that it runs on a part of the mesh. */
  #isShort = false

  constructor(
    spec: QuerySpec,
    tree: Query | undefined,
    binder: Binder,
    action: ActionContext,
    isForCaller: boolean,
  ) {
    this.#spec = spec
    this.#tree = tree
    this.#binder = binder
    this.#action = action
    this.#isForCaller = isForCaller
    this.runner = new StepRunner(spec.environment, spec.settings, action, this.#hooks)
  }

  /** The columns of a table in the query's time zone. */
  async columnsOf(source: TableSource): Promise<TypedColumn[]> {
    const columns = await source.columns(this.#action)
    return this.#spec.isZoned ? withZones(columns) : columns
  }

  /** @param rowsMax Only the first `rowsMax` rows are guaranteed. */
  async planTree(query: TreeWithTables, rowsMax: number | undefined): Promise<Planned> {
    const { tree, binder, catalog } = query
    const { tuning } = this.#spec
    if (rowsMax !== undefined && !tree.modifiers.some(({ type }) => type.startsWith('LIMIT')))
      tree.modifiers.push(limit(rowsMax))
    const inputs = await this.#findInputs(query)
    const costs = new UdfCosts(this.#spec, this.#action)
    const small = costs.mayBeCostly(tree) ? undefined : await planSmall(tree, inputs, { binder, tuning })
    if (small !== undefined) return await this.#finishedSmall(small, query)
    const [functions, workers] = await Promise.all([Functions.of(binder), this.#workers()])
    const { relations } = catalog
    if (workers.overNetwork)
      for (const [name, relation] of relations) relations.set(name, withFooters(relation))
    const budgetBytes = budgetOf([...relations.values()], tuning.joinBudget)
    const { runner } = this
    if (workers.taskBytes !== undefined) runner.assumeTaskBytes(workers.taskBytes)
    const store = this.#store.bind(this)
    const planning = { binder, catalog, tuning, functions, workers, budgetBytes, runner, store, costs }
    const placed = currentInputs(inputs, catalog)
    const peers = this.#isForCaller ? await peersOfQuery(tree, placed, planning) : workers
    this.#isShort = peers !== workers
    const last = await planQuery(tree, { ...planning, workers: peers }, placed)
    const scan = scanTraits(tree, functions)
    if (!this.#isShort) return { ...(await this.finished(last)), ...scan }
    const named = { ...last, rules: ['fewer-peers', ...(last.rules ?? [])] }
    return { ...(await this.finished(named)), ...scan, forCaller: { clocks: query.clocks } }
  }

  /** One task that runs a query's text over all rows and columns of its tables. */
  async textStep(sql: string, tables: readonly [string, TableSource][], reason: string): Promise<Step> {
    const inputs = []
    for (const [name, source] of tables) {
      const relation = await this.#relationOf(source)
      this.#checkColumns(relation, () => true)
      inputs.push(allOf({ name, columns: relation.columns }, relation))
    }
    return wholeStep(`because ${reason}`, sql, [], inputs)
  }

  /** Completes the last step. */
  async finished(last: Step): Promise<Planned> {
    const step = withRowCounts(last, this.#action)
    if (this.#action.runsJobs) await this.#warnOf(step)
    const outline = await outlineOf(step, this.#binder)
    return { last: { ...step, ...outline }, before: this.runner.reports }
  }

  /** Listing the functions takes longer than many a small query, so it waits until RDD functions read many of its rows. */
  async #finishedSmall(step: Step, { tree, binder, clocks }: TreeWithTables): Promise<Planned> {
    const planned: Planned = { ...(await this.finished(step)), ...scanTraits(tree), isSmall: true }
    if (planned.isRowWise || !isWorthDividing(step)) return planned
    return this.#isForCaller
      ? { ...planned, forCaller: { clocks } }
      : { ...planned, ...scanTraits(tree, await Functions.of(binder)) }
  }

  /** Gives the catalog the row groups, columns and fields that the query needs of each table. */
  async #findInputs(query: TreeWithTables): Promise<Input[]> {
    const { tree, binder, schemas, sources, catalog } = query
    const needed = new NeededColumns(tree)
    const skipped = await lookUpFiles(query, this.#action, source => this.#relationOf(source))
    for (const [name, source] of sources)
      catalog.relations.set(name, skipped.get(name) ?? needed.narrowed(await this.#relationOf(source)))
    for (const table of tablesIn(tree))
      this.#checkColumns(catalog.relations.get(table.table_name), name => needed.includes(table, name))
    await pruneFields(tree, schemas, catalog, binder)
    return plainInputs(tree, catalog)
  }

  async #workers(): Promise<Workers> {
    const mesh = await this.#spec.workers(this.#action)
    const overNetwork = mesh.size > 1 && (this.#spec.tuning.network ?? mesh.overNetwork === true)
    const { taskBytes, computeOnly = new Set<string>() } = mesh
    return Object.assign(
      new Map(mesh),
      { overNetwork, computeOnly },
      taskBytes !== undefined && { taskBytes },
    )
  }

  async #store(step: Step): Promise<Exchange> {
    const { environment, settings, tuning, store } = this.#spec
    const action = this.#action
    // The nonce keeps peers from reusing the output of an earlier action.
    const runner = new StepRunner(environment, { ...settings, nonce: randomUUID() }, action, this.#hooks)
    const computed = { relation: await resultOf(step, { runner, tuning }), steps: runner.reports }
    const { relation, steps } = action.runsJobs ? await storeResult(computed, store, action) : computed
    this.runner.reports.push(...steps)
    return relation
  }

  async #warnOf(step: Step): Promise<void> {
    const { tuning } = this.#spec
    const bottlenecks = bottlenecksOf(step, tuning)
    if (bottlenecks.length === 0 || this.#isShort) return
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
    const tree = this.#tree
    const describe = fromsIn(tree).find(from => from.type === 'SHOW_REF' && from.show_type === 'DESCRIBE')
    // DESCRIBE needs no row, so it also works for types that cannot be shuffled.
    if (describe !== undefined && tablesIn(describe).length === tablesIn(tree).length)
      return emptyTable(await this.columnsOf(source))
    const { relation, steps } = await source.relation(this.#action)
    if (relation.kind === 'exchange') this.runner.expectChanges()
    // Its steps include those of its own tables, which it may have in common with other sources.
    const reported = new Set(this.runner.reports)
    this.runner.reports.push(...steps.filter(step => !reported.has(step)))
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
    return await resultOf({ ...step, sql, columns: withZones(columns) }, { runner: this.runner, tuning })
  }
}

/** @param functions Small queries are planned without them. */
function scanTraits(tree: Query, functions?: Functions): Pick<Planned, 'scan' | 'isRowWise'> {
  if (tree.type === 'SELECT_NODE' && isScanQuery(tree, functions)) return { scan: tree, isRowWise: true }
  return isRowWise(tree, functions) ? { isRowWise: true } : {}
}
