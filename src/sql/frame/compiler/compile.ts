import { folded } from '../../duckdb/sql-text.ts'
import { print, type PrintedQuery } from '../tree/print.ts'
import { asTable, columnsOf, selectAll, STAGE } from '../tree/query.ts'
import type { From, Schema, Select, SharedQuery, TableSource } from '../tree/query.ts'
import { callsUdf, sizeOf, type Sql } from '../tree/sql.ts'
import { applyJoin } from './joins.ts'
import { applyOperation } from './operations.ts'
import { applySetOperation } from './set-operations.ts'
import { readerCounts, sourceOf } from './step-graph.ts'
import { hasUdf, StepScope } from './step-scope.ts'
import type { FrameSource, FrameStep } from './step.ts'
import { hoistVolatileCalls, type IsVolatile } from './volatile-calls.ts'

/**
 * Compiles the steps of a DataFrame to one query. Each step turns the `Select` of its input into another, and the last one
 * is printed. The planner then optimizes and distributes that SQL.
 *
 *   .withColumns(e => ({ euros: e.cents.div(100) }))    SELECT cents, cents / $p1 AS euros FROM sales
 *   .where(e => e.euros.gt(5))                          … WHERE cents / $p1 > $p2
 *   .limit(10)                                          … LIMIT 10
 *   .agg(e => ({ total: e.euros.sum() }))               SELECT sum(euros) AS total FROM (…)
 */

/** A source whose columns are known. */
export interface ResolvedSource extends Schema {
  /** An item of FROM without an alias: a name, or a query in parentheses. */
  from: string
  /** The name of its table, by which `explain()` then calls it. */
  name?: string
}

export interface CompiledFrame extends PrintedQuery, Required<Schema> {}

interface CompileOptions {
  sources: ReadonlyMap<FrameSource, ResolvedSource>
  /** The sort keys become hidden columns, so that a reader of the result can restore its order. */
  keepsOrder: boolean
  /** The query's time zone is not UTC. */
  isZoned: boolean
  isVolatile: IsVolatile
  /** Unions leave their conversions to DuckDB. Such a query is only analyzed, never run. */
  hasPlainUnions?: boolean
}

/** A step that several others read is repeated for each, unless it has more SQL than this. */
const REPEATED_CHARS_MAX = 4_000
/** About what a table or subquery adds to the text of a query. */
const TABLE_CHARS = 60

/** @throws SQL_INVALID naming the step */
export function compile(last: FrameStep, options: CompileOptions): CompiledFrame {
  const builder = new QueryBuilder(last, options)
  const select = builder.build(last)
  const { inner, schema } = asTable(select)
  if (options.keepsOrder) return { ...print(inner, builder.sharedQueries), ...schema }
  return { ...print(select, builder.sharedQueries), columns: columnsOf(select), order: [] }
}

class QueryBuilder {
  readonly #options: CompileOptions
  readonly #readerCounts: ReadonlyMap<FrameStep, number>
  readonly #shared = new Map<FrameStep, { source: SharedQuery; schema: Schema }>()
  readonly #aliases = new Set<string>()

  constructor(last: FrameStep, options: CompileOptions) {
    this.#options = options
    this.#readerCounts = readerCounts(last)
  }

  get sharedQueries(): SharedQuery[] {
    return Array.from(this.#shared.values(), ({ source }) => source)
  }

  /** It follows the first inputs in a loop, because a chain of steps may be deeper than the stack. */
  build(last: FrameStep): Select {
    const chain: FrameStep[] = []
    let first = last
    while (sourceOf(first) === undefined && !this.#shared.has(first)) {
      chain.push(first)
      first = first.inputs[0]!
    }
    let select = this.#read(first)
    for (const step of chain.reverse()) {
      select = this.#apply(step, select)
      const isReadOnce = this.#readerCounts.get(step) === 1
      if (!isReadOnce && repetitionCost(select) > REPEATED_CHARS_MAX) select = this.#share(step, select)
    }
    return select
  }

  /** Reads a source, or a step that is in WITH. */
  #read(step: FrameStep): Select {
    const shared = this.#shared.get(step)
    if (shared !== undefined) return selectAll(shared.source, this.#newAlias(), shared.schema)
    const resolved = this.#options.sources.get(sourceOf(step)!)!
    return selectAll({ kind: 'external', text: resolved.from }, this.#newAlias(resolved.name), resolved)
  }

  #apply(step: FrameStep, input: Select): Select {
    const scope = new StepScope(step, () => this.#newAlias(), this.#options)
    if (step.op === 'source') return input
    if (step.op === 'join') return applyJoin(step, input, this.build(step.inputs[1]!), scope)
    if (step.op === 'set') return applySetOperation(step, [input, this.build(step.inputs[1]!)], scope)
    const operations = hoistVolatileCalls(step, input, this.#options.isVolatile)
    return operations.reduce((select, operation) => applyOperation(operation, select, scope), input)
  }

  /** Moves a step into WITH, so that it runs once and all its readers see the same rows. */
  #share(step: FrameStep, select: Select): Select {
    const { inner, schema } = asTable(select)
    const name = `__shared${this.#shared.size + 1}`
    this.#shared.set(step, { source: { kind: 'shared', name, query: inner }, schema })
    return this.#read(step)
  }

  #newAlias(name = `t${this.#aliases.size + 1}`): string {
    let alias = name
    while (this.#aliases.has(folded(alias))) alias = `${alias}_${this.#aliases.size + 1}`
    this.#aliases.add(folded(alias))
    return alias
  }
}

/**
 * About the characters that a copy of a query adds. Copies of scans, filters and joins let the planner narrow each one.
 * Anything else must not be copied, and costs Infinity.
 */
function repetitionCost(node: TableSource | From): number {
  switch (node.kind) {
    case 'external':
    case 'shared':
      return 0
    case 'table':
      return TABLE_CHARS + repetitionCost(node.source)
    case 'join':
      return conditionsCost(node.on) + repetitionCost(node.left) + repetitionCost(node.right)
    case 'set':
      if (node.operator !== 'UNION ALL') return Infinity
      return node.branches.reduce((sum, branch) => sum + repetitionCost(branch), 0)
    case 'select':
      if (node.stage !== STAGE.ROWS || node.limit !== undefined || hasUdf(node)) return Infinity
      return conditionsCost(node.where) + repetitionCost(node.from)
  }
}

function conditionsCost(conditions: readonly Sql[]): number {
  return conditions.some(callsUdf) ? Infinity : conditions.reduce((sum, each) => sum + sizeOf(each), 0)
}
