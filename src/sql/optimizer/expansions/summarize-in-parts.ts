/**
 * Two-phase aggregation for SUMMARIZE: each task emits one partial row per column, and one task merges them.
 *
 * Before:
 *   SUMMARIZE SELECT a, b FROM t
 * After:
 *   each task: SELECT unnest([1, 2]) AS place, unnest([min(a), min(b)]) AS min, … FROM (SELECT a, b FROM t)
 *   merge:     SELECT ['a', 'b'][place] AS column_name, min(min)::VARCHAR AS min, … FROM partial GROUP BY place ORDER BY place
 */
import { renamed } from '../../duckdb/sql-text.ts'
import { knowsDistinctCount } from '../../planner/aggregates/sketches.ts'
import { resultOf } from '../../planner/subqueries/inner-queries.ts'
import { hasNullColumn, standInFor } from '../../planner/null-columns.ts'
import { checkExchangeable } from '../../planner/steps/step-runner.ts'
import { allOf } from '../../planner/steps/step.ts'
import { derivedTable } from '../../parser/nodes.ts'
import { fromsIn, replaceNode } from '../../parser/tree.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'
import { summaryOf } from './summary-sql.ts'

export const summarizeInParts: OptimizerRule = {
  name: 'summarize-in-parts',
  stage: 'inlined',
  async apply(query, context) {
    const { binder, catalog, runner } = context
    const from = fromsIn(query).find(each => each.type === 'SHOW_REF' && each.show_type === 'SUMMARY')
    if (from?.type !== 'SHOW_REF' || from.query === null) return undefined
    // The merge imitates DuckDB's estimate of distinct values, which another version may compute differently.
    if (!(await knowsDistinctCount(binder))) return undefined
    // DuckDB's summary shows the type of an untyped NULL, which no shuffle keeps.
    if (await hasNullColumn(from.query, binder)) return undefined
    const columns = await binder.describe(from.query)
    checkExchangeable(columns)
    const { values, partial, merge } = summaryOf(columns)
    const passed = await binder.describeText(partial(await catalog.declare(values)))
    const view = { name: await catalog.declare(passed), columns: passed }
    const sql = merge(view.name)
    const source = await context.plan(from.query)
    const parts = await runner.exchange(
      {
        ...source,
        what: `partial summaries of ${source.what}`,
        sql: partial(renamed(source.sql, values)),
        columns: passed,
      },
      { by: 'nothing' },
    )
    const merged = await binder.describeText(sql)
    const result = await resultOf(
      { how: 'merge', what: 'SUMMARIZE', parts: 1, sql, columns: merged, inputs: [allOf(view, parts)] },
      context,
    )
    const rows = await standInFor((await binder.parse(sql))!, await catalog.add(result), context)
    replaceNode(from, derivedTable(rows, from.alias))
    return query
  },
}
