/**
 * The rule `narrow-results` leaves out of an inner result the columns and rows that none of its readers can use.
 *
 *   SELECT name, n FROM users JOIN (SELECT id, count(*) AS n, max(ts) AS last FROM t GROUP BY id) USING (id) WHERE n > 9
 *
 *   result: SELECT id, n FROM (SELECT id, count(*) AS n, max(ts) AS last FROM t GROUP BY id OFFSET 0)
 *           WHERE TRY(coalesce(n > 9, false)) IS NOT FALSE
 *   SELECT name, n FROM users JOIN result USING (id) WHERE n > 9
 *
 * The readers keep their conditions. A row for which one fails is written, and raises its error only if it gets that far.
 */
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { ignoreDuckError } from '../../duckdb/sql-errors.ts'
import { nameList, noRows, renamed, withUniqueNames } from '../../duckdb/sql-text.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { table } from '../../parser/nodes.ts'
import { ifDistributable } from '../../parser/not-distributable.ts'
import {
  copied,
  isFrom,
  type BaseTable,
  type DerivedTable,
  type Expression,
  type Query,
} from '../../parser/tree.ts'
import { nextJoinOf, type NextJoin } from '../keys/bucket-results.ts'
import { hasBareNull } from '../null-columns.ts'
import { QueryCatalog, type PlannerContext } from '../planner-context.ts'
import { QueryAnalysis } from '../query-analysis.ts'
import { emptyTable } from '../steps/relation.ts'
import type { Step } from '../steps/step.ts'

export interface InnerResult {
  query: Query
  /** Its derived table, or the references to its CTE. Empty for the subquery of an expression. */
  readers: readonly (BaseTable | DerivedTable)[]
}

/** What the readers of a result can use. */
export interface ResultUse {
  all: TypedColumn[]
  used: TypedColumn[]
  /** For each reader, the conditions that its rows must satisfy. */
  conditions: Expression[][]
  /** Only for a result with one reader, and with no order to keep. */
  nextJoin: NextJoin | undefined
}

/** Analyses a query as if these results were tables. Undefined for those that must be written whole. */
export async function usesOf(
  results: readonly InnerResult[],
  outer: Query,
  planning: PlannerContext,
): Promise<(ResultUse | undefined)[]> {
  const { binder, catalog, functions } = planning
  const assumed = new QueryCatalog(binder)
  const tables = new Map<object, BaseTable>()
  for (const { query, readers } of results) {
    // The query that reads an untyped NULL finds its column by position.
    for (const reader of hasBareNull(query) ? [] : readers) {
      const name = assumed.freshName('result')
      assumed.relations.set(name, emptyTable(withUniqueNames(await binder.describe(query))))
      tables.set(reader, { ...table(name), alias: reader.alias, column_name_alias: reader.column_name_alias })
    }
  }
  if (tables.size === 0) return []
  for (const [name, relation] of catalog.relations) assumed.relations.set(name, relation)
  const tree = copied(outer, node => (isFrom(node) ? tables.get(node) : undefined))
  const analysis = new QueryAnalysis(tree, { catalog: assumed, functions })
  const useOf = async ({ query, readers }: InnerResult): Promise<ResultUse | undefined> => {
    const references = analysis.occurrences.filter(each =>
      readers.some(reader => tables.get(reader) === each.table),
    )
    const [first] = references
    // A reader that was not analysed may use anything.
    if (first === undefined || references.length < readers.length) return undefined
    const all = first.relation.columns
    const isSorted = query.modifiers.some(({ type }) => type === 'ORDER_MODIFIER')
    return {
      all,
      used: all.filter(({ name }) =>
        references.some(({ columns }) => columns.some(each => each.name === name)),
      ),
      // The reader repeats its conditions, so a udf in them would be called twice.
      conditions: references.map(({ conditions }) =>
        conditions.map(condition => condition.overTable).filter(each => !binder.callsUdf(each)),
      ),
      // Buckets suit the join of one reader, and would lose an order.
      nextJoin: references.length > 1 || isSorted ? undefined : await nextJoinOf(first, analysis, planning),
    }
  }
  return await Promise.all(results.map(useOf))
}

/** @param step The last step of an inner query. */
export async function narrowed(step: Step, use: ResultUse, binder: Binder): Promise<Step> {
  const { all, used } = use
  const filter = await ifDistributable(() => filterOf(use, binder))
  if (filter === undefined && used.length === all.length) return step
  const rows = renamed(step.sql, all)
  const from = filter === undefined ? rows : `(FROM ${rows} OFFSET 0) WHERE ${filter}`
  return {
    ...step,
    sql: `SELECT ${nameList(used)} FROM ${from}`,
    columns: used,
    rules: [...new Set([...(step.rules ?? []), 'narrow-results'])],
  }
}

/** Undefined if a reader needs all rows. @throws NotDistributable */
async function filterOf({ all, conditions }: ResultUse, binder: Binder): Promise<string | undefined> {
  if (conditions.some(ofReader => ofReader.length === 0)) return undefined
  const tests = new Set<string>()
  for (const ofReader of conditions) {
    const texts = await Promise.all(ofReader.map(each => binder.printExpression(each)))
    tests.add(texts.map(text => `TRY(coalesce((${text})::BOOLEAN, false)) IS NOT FALSE`).join(' AND '))
  }
  const filter = [...tests].join(' OR ')
  // TRY refuses some expressions, such as macros with a subquery.
  const columns = await binder.describeText(`FROM (${noRows(all)}) WHERE ${filter}`).catch(ignoreDuckError)
  return columns && filter
}
