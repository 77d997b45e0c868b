/**
 * MIN/MAX rewrite of a quantified comparison, so that its subquery need not be broadcast.
 *
 *   FROM offers WHERE price > ALL (SELECT price FROM sales)
 *
 *   FROM offers WHERE price > ALL (SELECT unnest([min(price), max(price)]) FROM sales GROUP BY price IS NULL)
 *
 * If any value satisfies `<`, `<=`, `>`, `>=` or `<>`, the minimum or the maximum does. A plain MIN/MAX is wrong for
 * NULLs and for empty input; the GROUP BY preserves both. The parser has already turned ALL into NOT ANY.
 */
import { isNumeric, TIMESTAMP, type DataType } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import type { Binder } from '../../parser/binder.ts'
import { isPlainStar } from '../../parser/nodes.ts'
import { expressionsIn } from '../../parser/tree.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'
import { selectOf } from '../trees.ts'

/** Two extremes and two NULLs. */
const RESULT_ROWS_MAX = 4

export const anyAsExtremes: OptimizerRule = {
  name: 'any-as-extremes',
  stage: 'select',
  async apply(query, context) {
    const { binder, catalog } = context
    for (const test of expressionsIn(query)) {
      if (test.class !== 'SUBQUERY') continue
      const { subquery, subquery_type: kind, comparison_type: comparison } = test
      if (kind !== 'ANY' || comparison === 'COMPARE_EQUAL') continue
      // A subquery that is not correlated has run by now, and reads its result.
      const { node } = subquery
      if (node.type !== 'SELECT_NODE' || node.from_table.type !== 'BASE_TABLE') continue
      const relation = catalog.relations.get(node.from_table.table_name)
      const isResult =
        node.select_list.every(isPlainStar) && node.where_clause === null && context.functions.isLinear(node)
      if (!isResult || relation?.kind !== 'exchange' || relation.rows <= RESULT_ROWS_MAX) continue
      const { columns } = relation
      if (columns.length > 1 || !context.isLarge({ relation, columns })) continue
      if (!(await isOrdered(columns[0]!.type, binder))) continue
      subquery.node = await selectOf(
        binder,
        'SELECT unnest([low, high]) FROM (SELECT min(y) AS low, max(y) AS high FROM source AS s(y) GROUP BY y IS NULL)',
        { source: node },
      )
      return query
    }
    return undefined
  },
}

/** Whether the order of a type survives any implicit cast in a comparison. */
async function isOrdered(type: DataType, { database }: Binder): Promise<boolean> {
  if (!isSameType(type, TIMESTAMP))
    return isNumeric(type) || type.kind === 'text' || type.kind === 'date' || type.kind === 'timestamptz'
  // Across a daylight saving gap, a later TIMESTAMP may cast to an earlier instant.
  const [zone] = await database.rows<[string]>(`SELECT current_setting('TimeZone')`)
  return zone![0] === 'UTC'
}
