/**
 * Materializes a join below windows, so that each is partitioned by its own keys. The same applies to subqueries in
 * WHERE, and to keys that a derived table computes.
 *
 * Before:
 *   SELECT id, rank() OVER (PARTITION BY country ORDER BY ts) FROM events JOIN users USING (user_id)
 * After:
 *   SELECT id, rank() OVER (PARTITION BY country ORDER BY ts)
 *   FROM (SELECT id, country, ts FROM events JOIN users USING (user_id))
 */
import type { OptimizerRule } from '../optimizer-rule.ts'
import { computeFirst, isPartitionableAsIs, largeWindowsOf, readsOneTable } from './window-analysis.ts'
import { resolveSelect } from '../resolve-select.ts'

export const windowOverJoin: OptimizerRule = {
  name: 'window-over-join',
  stage: 'select',
  async apply(query, context) {
    if (largeWindowsOf(query, context).length === 0) return undefined
    // There is no join, or this is the rule's own output.
    if (readsOneTable(query, context.analysis)) return undefined
    if (await isPartitionableAsIs(query, context)) return undefined
    return await computeFirst(await resolveSelect(query, context), [], context)
  },
}
