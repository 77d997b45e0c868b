/**
 * SELECT id, rank() OVER (PARTITION BY country ORDER BY ts) FROM events JOIN users USING (user_id)
 *
 * SELECT id, rank() OVER (PARTITION BY country ORDER BY ts) FROM (SELECT id, country, ts FROM events JOIN users USING (user_id))
 *
 * The derived table runs first: the join is partitioned by its keys, and the windows by theirs. The same goes for subqueries in
 * WHERE, and for keys that a derived table computes.
 */
import type { Rewrite } from '../rewrite.ts'
import { computeFirst, isCutAsItIs, largeWindowsOf, readsOneTable } from './placing.ts'
import { spelledOut } from './spelled-out.ts'

export const windowOverJoin: Rewrite = {
  name: 'window-over-join',
  stage: 'settled',
  async apply(query, context) {
    if (largeWindowsOf(query, context).length === 0 || readsOneTable(query, context.facts)) return undefined
    if (await isCutAsItIs(query, context)) return undefined
    return await computeFirst(await spelledOut(query, context), [], context)
  },
}
