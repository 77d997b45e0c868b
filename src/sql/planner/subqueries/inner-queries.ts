import type { Exchange } from '../steps/relation.ts'
import { checkExchangeable } from '../steps/step-runner.ts'
import { reading, type Step } from '../steps/step.ts'
import { constant, derivedTable, limit, select, signature } from '../../parser/nodes.ts'
import {
  replaceNode,
  copied,
  isExpression,
  isFrom,
  isQuery,
  ownExpressions,
  tablesIn,
  walk,
  type BaseTable,
  type DerivedTable,
  type Modifier,
  type Query,
} from '../../parser/tree.ts'
import { ifDistributable } from '../../parser/not-distributable.ts'
import { inBranches, type PlanBranch } from './branches.ts'
import { inBuckets } from '../keys/bucket-results.ts'
import { narrowed, usesOf, type InnerResult, type ResultUse } from './narrow-results.ts'
import { plainInputs } from '../needed-columns.ts'
import { hasBareNull, standInFor } from '../null-columns.ts'
import { bytesOfAll, type PlannerContext } from '../planner-context.ts'
import { pushRankBounds } from '../rank-bounds.ts'

/**
 * Runs uncorrelated subqueries and CTEs before the query around them, whose tasks would otherwise each repeat them.
 *
 *   SELECT id FROM t WHERE x > (SELECT avg(y) FROM u)
 *
 *   result:    SELECT avg(y) FROM u, planned as a query of its own
 *   each task: SELECT id FROM t WHERE x > (SELECT * FROM result)
 *
 * A derived table that only filters, projects and joins is called linear. It stays, since it works on any part of its rows.
 */

/** A small result with more buckets is coalesced, because every reader would fetch every bucket. */
const SCATTERED_BUCKETS = 8

/** An uncorrelated subquery or derived table that runs before the query around it. */
export interface InnerQuery extends InnerResult {
  /** Its place in the tree. */
  holder: { node: Query }
}

type Cte = Query['cte_map']['map'][number]

/** Materializes uncorrelated subqueries and CTEs, and substitutes their results. Independent ones run concurrently. */
export class InnerQueries {
  readonly #planning: PlannerContext
  readonly #plan: PlanBranch
  readonly #runAll: typeof inBranches

  constructor(planning: PlannerContext, plan: PlanBranch, runAll = inBranches) {
    this.#runAll = runAll
    this.#planning = planning
    this.#plan = plan
  }

  /**
   * Replaces the CTEs, and lists the other inner queries without running them. Mutates the tree. The sides of a set
   * operation are left to the caller.
   */
  async find(query: Query): Promise<InnerQuery[]> {
    const { binder, functions } = this.#planning
    await this.#materializeCtes(query)
    if (query.type === 'SELECT_NODE') await pushRankBounds(query, this.#planning)
    const candidates: InnerQuery[] = []
    walk(Object.values(query), node => {
      if (isExpression(node) && node.class === 'SUBQUERY') {
        const { subquery: holder } = node
        const asked = node.subquery_type === 'EXISTS' ? anyRowOf(holder.node) : holder.node
        candidates.push({ holder, query: asked, readers: [] })
      }
      if (isFrom(node) && node.type === 'SUBQUERY')
        candidates.push({ holder: node.subquery, query: node.subquery.node, readers: [node] })
      return !isQuery(node)
    })
    const found: InnerQuery[] = []
    for (const candidate of candidates) {
      const { node } = candidate.holder
      if (this.#isResult(node)) continue
      const isCheapToRepeat = tablesIn(node).length === 0 && !binder.callsUdf(node)
      const isLinearTable = candidate.readers.length > 0 && functions.isLinear(node)
      // A correlated subquery does not bind by itself.
      const runsFirst = !isCheapToRepeat && !isLinearTable && (await binder.binds(candidate.query))
      if (runsFirst) found.push(candidate)
      else found.push(...(await this.find(node)))
    }
    return found
  }

  /** Mutates the tree. @param inner What `find` has returned for it. */
  async materialize(query: Query, inner: readonly InnerQuery[]): Promise<void> {
    const results = await this.#results(inner, query)
    for (const [at, { holder, query: asked }] of inner.entries()) {
      const result = results[at]
      if (result === undefined) await this.materialize(holder.node, await this.find(holder.node))
      else holder.node = await this.#reading(result, asked)
    }
  }

  /**
   * Stores the CTEs and derived tables that call volatile udfs, so that the rest of the query need not share their single
   * task. Mutates the tree, in which such calls may remain.
   *
   *   SELECT k, count(*) FROM t JOIN (SELECT id, draw() AS k FROM u) USING (id) GROUP BY k
   *
   *   stored, with replicas: SELECT id, draw() AS k FROM u
   *   SELECT k, count(*) FROM t JOIN (SELECT * FROM stored) USING (id) GROUP BY k
   */
  async storeVolatile(query: Query): Promise<void> {
    const { binder, catalog } = this.#planning
    await this.#materializeCtes(query)
    const holders: DerivedTable['subquery'][] = []
    walk(query, node => {
      if (!isFrom(node) || node.type !== 'SUBQUERY') return !isExpression(node)
      const isCaller = ownExpressions(Object.values(node.subquery.node)).some(each =>
        binder.isVolatileUdf(each),
      )
      if (isCaller) holders.push(node.subquery)
      return !isCaller
    })
    const bytesOf = (part: Query): number => bytesOfAll(plainInputs(part, catalog))
    const volatileBytes = holders.reduce((sum, { node }) => sum + bytesOf(node), 0)
    // A single task would read most of the input anyway, and can stop at a LIMIT.
    if (volatileBytes > bytesOf(query) / 2) return
    for (const holder of holders) {
      const result = (await binder.binds(holder.node))
        ? await this.#result(holder.node, this.#planning)
        : undefined
      if (result !== undefined) holder.node = await this.#reading(result, holder.node)
    }
  }

  /** The query that reads the result of a subquery in its place. */
  async #reading(result: Exchange, subquery: Query): Promise<Query> {
    const name = await this.#planning.catalog.add(result)
    this.#planning.catalog.results.add(name)
    return await standInFor(subquery, name, this.#planning)
  }

  /** Whether the subquery was already materialized, before an optimizer rule applied. */
  #isResult(query: Query): boolean {
    if (query.type !== 'SELECT_NODE' || query.from_table.type !== 'BASE_TABLE') return false
    const { catalog, functions } = this.#planning
    const isPlain = query.where_clause === null && tablesIn(query).length === 1 && functions.isLinear(query)
    return isPlain && catalog.results.has(query.from_table.table_name)
  }

  /**
   * Inlines a CTE with one reference, and materializes one with several, together with all that do not read it. A
   * recursive or correlated CTE stays, because it cannot run by itself.
   *
   *   WITH a AS (FROM t), b AS (SELECT DISTINCT k FROM u) FROM a, b b1, b b2
   *
   *   result: SELECT DISTINCT k FROM u
   *   FROM (FROM t) a, result b1, result b2
   */
  async #materializeCtes(query: Query): Promise<void> {
    let entries = query.cte_map.map
    while (entries.length > 0) {
      const shared: (InnerResult & { entry: Cte; readers: BaseTable[] })[] = []
      const postponed: Cte[] = []
      const notYetRun = new Set<string>()
      for (const entry of entries) {
        const { node } = entry.value.query
        if (tablesIn(node).some(each => notYetRun.has(each.table_name))) {
          postponed.push(entry)
          notYetRun.add(entry.key)
        } else if (node.type !== 'RECURSIVE_CTE_NODE' && (await this.#planning.binder.binds(node))) {
          const readers = await this.#readersOf(entry, query)
          if (readers.length > 1) {
            shared.push({ entry, query: node, readers })
            notYetRun.add(entry.key)
          } else await this.#replaceCte(entry, readers, query, undefined)
        }
      }
      const others = query.cte_map.map.filter(each => !shared.some(({ entry }) => entry === each))
      const results = await this.#results(shared, { ...query, cte_map: { map: others } })
      for (const [at, { entry, readers }] of shared.entries())
        if (results[at] !== undefined) await this.#replaceCte(entry, readers, query, results[at])
      entries = postponed
    }
  }

  /** The references to a CTE. They get its column aliases. */
  async #readersOf({ key, value }: Cte, query: Query): Promise<BaseTable[]> {
    const readers = tablesIn(query).filter(each => each.table_name === key)
    const { length } = await this.#planning.binder.describe(value.query.node)
    for (const { column_name_alias: names } of readers)
      names.push(...value.aliases.slice(names.length, length))
    return readers
  }

  /** @param result Undefined to inline it. */
  async #replaceCte(
    entry: Cte,
    readers: readonly BaseTable[],
    query: Query,
    result: Exchange | undefined,
  ): Promise<void> {
    const { node } = entry.value.query
    for (const reader of readers) {
      const name = result && (await this.#planning.catalog.add(result))
      // Only a derived table can restore an untyped NULL, which the result holds as an INTEGER.
      if (name !== undefined && !hasBareNull(node)) reader.table_name = name
      else {
        const rows = name === undefined ? node : await standInFor(node, name, this.#planning)
        replaceNode(reader, {
          ...derivedTable(rows, reader.alias, reader.column_name_alias),
          sample: reader.sample,
        })
      }
    }
    query.cte_map.map = query.cte_map.map.filter(each => each !== entry)
  }

  /** @param outer The query that reads them. */
  async #results(inner: readonly InnerResult[], outer: Query): Promise<(Exchange | undefined)[]> {
    const uses = await usesOf(inner, outer, this.#planning)
    return await this.#runAll(
      inner.map(({ query }, at) => ({ query, use: uses[at] })),
      this.#planning,
      ({ query, use }, branch) => this.#result(query, branch, use),
    )
  }

  /** Undefined if the query cannot be materialized. */
  async #result(query: Query, planning: PlannerContext, use?: ResultUse): Promise<Exchange | undefined> {
    const { binder } = planning
    return await ifDistributable(async () => {
      const last = await this.#plan(unfenced(query), planning)
      // A lost partition could not be recomputed with the same values.
      if (binder.volatileUdfIn(query) !== undefined) return await planning.store(last)
      // All other steps have run. How this one is written may still depend on its readers.
      const step = use === undefined ? last : await narrowed(last, use, binder)
      return await (use?.nextJoin ? inBuckets(step, use.nextJoin, planning) : resultOf(step, planning))
    })
  }
}

/** OFFSET 0, an optimization fence. It makes a derived table non-linear, so that it is materialized first. */
export function fence(): Modifier {
  return { type: 'LIMIT_MODIFIER', limit: null, offset: constant(0) }
}

export function isFenced({ modifiers }: Query): boolean {
  return modifiers.length > 0 && signature(modifiers.at(-1)) === signature(fence())
}

export function unfenced(query: Query): Query {
  return copied(isFenced(query) ? { ...query, modifiers: query.modifiers.slice(0, -1) } : query)
}

/** @throws NotDistributable if the subquery cannot be materialized */
export async function checkRunsFirst(query: Query, { binder }: PlannerContext): Promise<void> {
  checkExchangeable(await binder.describe(query))
}

/** Materializes a step for other queries to read, preserving its row order. */
export async function resultOf(
  step: Step,
  { runner, tuning }: Pick<PlannerContext, 'runner' | 'tuning'>,
): Promise<Exchange> {
  const result = await runner.exchange(step, { by: 'part' })
  const isSmall = result.bytes < tuning.wholeBytes && result.rows <= tuning.mergeRows
  if (step.parts <= SCATTERED_BUCKETS || !isSmall) return result
  return await runner.exchange(reading(result, 'a small result'), { by: 'nothing' }, 'coalesce')
}

/** All that EXISTS needs: `SELECT 1 FROM (query) LIMIT 1`. */
function anyRowOf(query: Query): Query {
  return {
    ...select([constant(1)], derivedTable(query)),
    modifiers: [limit(1)],
  }
}
