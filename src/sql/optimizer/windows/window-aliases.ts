/**
 * Inlines lateral column aliases, because a table can be partitioned only by expressions over its own columns.
 *
 * Before:
 *   SELECT month(ts) AS m, sum(x) OVER (PARTITION BY m) AS s, s / 2 FROM t
 * After:
 *   SELECT month(ts), sum(x) OVER (PARTITION BY month(ts)), sum(x) OVER (PARTITION BY month(ts)) / 2 FROM t
 */
import { bareName } from '../../parser/nodes.ts'
import { resultsOf } from '../../parser/functions.ts'
import { ownExpressions } from '../../parser/tree.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'
import { largeWindowsOf } from './window-analysis.ts'
import { resolveSelect } from '../resolve-select.ts'

export const windowAliases: OptimizerRule = {
  name: 'window-aliases',
  stage: 'select',
  async apply(query, context) {
    if (largeWindowsOf(query, context).length === 0) return undefined
    const aliases = new Set(query.select_list.map(({ alias }) => folded(alias)))
    const names = ownExpressions(resultsOf(query)).flatMap(each => bareName(each) ?? [])
    // This cheap test may mistake a column for an alias of the same name, so `usedAliases` decides.
    if (!names.some(name => aliases.has(folded(name)))) return undefined
    const resolved = await resolveSelect(query, context)
    return resolved.usedAliases ? resolved.query : undefined
  },
}
