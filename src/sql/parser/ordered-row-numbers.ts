import { constant, operation } from './nodes.ts'
import { expressionsIn, replaceNode, type Query } from './tree.ts'

/**
 * DuckDB turns a bound on `row_number(ORDER BY x) OVER (ORDER BY y)` into a top-N by y alone, which keeps the wrong rows
 * (duckdb/duckdb#23678). A COALESCE that changes no value hides such a window from that rule, which peers
 * of 0.6.0 do not disable.
 */
export function protectOrderedRowNumbers(tree: Query): void {
  for (const each of expressionsIn(tree)) {
    if (each.type !== 'WINDOW_ROW_NUMBER' || !each.arg_orders?.length) continue
    const hidden = operation('OPERATOR_COALESCE', [{ ...each, alias: '' }, constant(0)])
    replaceNode(each, { ...hidden, alias: each.alias })
  }
}
