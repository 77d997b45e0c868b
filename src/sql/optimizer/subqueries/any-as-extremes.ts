/**
 * MIN/MAX rewrite of a quantified comparison, so that its subquery need not be broadcast.
 *
 * Before:
 *   FROM offers WHERE price > ALL (SELECT price FROM sales)
 * After:
 *   FROM offers WHERE price > ALL (SELECT unnest([min(price), max(price)]) FROM sales GROUP BY price IS NULL)
 *
 * If any value satisfies `<`, `<=`, `>`, `>=` or `<>`, the minimum or the maximum does. A plain MIN/MAX is wrong for
 * NULLs and for empty input; the GROUP BY preserves both. The parser has already turned ALL into NOT ANY.
 */
import { isNumeric, TIMESTAMP, type DataType } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { isPlainStar } from '../../parser/nodes.ts'
import { expressionsIn, type Query } from '../../parser/tree.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { selectOf } from '../trees.ts'

/** The rule's own output has at most two extremes and two NULLs. */
const RESULT_ROWS_MAX = 4

export const anyAsExtremes: OptimizerRule = {
  name: 'any-as-extremes',
  stage: 'select',
  async apply(query, context) {
    const { binder } = context
    for (const test of expressionsIn(query)) {
      if (test.class !== 'SUBQUERY' || test.subquery_type !== 'ANY') continue
      // Any value may be the equal one, not only an extreme.
      if (test.comparison_type === 'COMPARE_EQUAL') continue
      const { subquery } = test
      const type = typeOfLargeResult(subquery.node, context)
      if (type === undefined || !(await keepsOrderInCasts(type, binder))) continue
      subquery.node = await selectOf(
        binder,
        'SELECT unnest([low, high]) FROM (SELECT min(y) AS low, max(y) AS high FROM source AS s(y) GROUP BY y IS NULL)',
        { source: subquery.node },
      )
      return query
    }
    return undefined
  },
}

/** The type of the subquery's only column. Undefined unless it has run, and its result is too large to broadcast. */
function typeOfLargeResult(subquery: Query, context: SelectRuleContext): DataType | undefined {
  // An uncorrelated subquery has become `SELECT * FROM result` by now.
  if (subquery.type !== 'SELECT_NODE' || subquery.from_table.type !== 'BASE_TABLE') return undefined
  const relation = context.catalog.relations.get(subquery.from_table.table_name)
  const readsWholeTable =
    subquery.select_list.every(isPlainStar) &&
    subquery.where_clause === null &&
    context.functions.isLinear(subquery)
  if (!readsWholeTable || relation?.kind !== 'exchange') return undefined
  if (relation.rows <= RESULT_ROWS_MAX) return undefined
  const { columns } = relation
  // The extremes of each column need not form a row of the result.
  if (columns.length > 1) return undefined
  return context.isLarge({ relation, columns }) ? columns[0]!.type : undefined
}

/** Whether the order of a type survives any implicit cast in a comparison. */
async function keepsOrderInCasts(type: DataType, { database }: Binder): Promise<boolean> {
  if (!isSameType(type, TIMESTAMP))
    return isNumeric(type) || type.kind === 'text' || type.kind === 'date' || type.kind === 'timestamptz'
  // Across a daylight saving gap, a later TIMESTAMP may cast to an earlier instant.
  const [zone] = await database.rows<[string]>(`SELECT current_setting('TimeZone')`)
  return zone![0] === 'UTC'
}
