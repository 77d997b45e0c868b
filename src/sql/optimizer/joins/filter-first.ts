/**
 * Predicate pushdown with adaptive re-planning, for a large filtered table that would otherwise be broadcast.
 *
 *   SELECT … FROM events JOIN users USING (user_id) JOIN pages p USING (page_id) WHERE p.topic = 'news'
 *
 *   SELECT … FROM events JOIN users USING (user_id) JOIN filtered p USING (page_id) WHERE p.topic = 'news'
 *
 * `filtered` is the result of `SELECT page_id, topic FROM pages WHERE topic = 'news'`. That scan would run anyway, and
 * its measured size then decides whether the join is split and by which key it is partitioned.
 */
import { resultOf } from '../../planner/inner-queries.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'
import { estimatePartitioning } from './partitioning-estimate.ts'

export const filterFirst: OptimizerRule = {
  name: 'filter-first',
  stage: 'select',
  async apply(query, context) {
    const { catalog, analysis } = context
    const estimate = await estimatePartitioning(analysis, context)
    if (estimate === undefined) return undefined
    const { scanPlanner, broadcast, parts } = estimate
    const tables = broadcast.filter(
      each => analysis.graph.isKeyed(each) && scanPlanner.isWorthPrescan(each, parts),
    )
    const scans = await Promise.all(tables.map(each => scanPlanner.scan(each, { keepsOrder: true })))
    const results = await Promise.all(scans.map(scan => resultOf(scan, context)))
    for (const [at, occurrence] of tables.entries()) {
      scanPlanner.dropPushedFilters(occurrence, scans[at]!)
      const name = await catalog.add(results[at]!)
      catalog.filtered.add(name)
      if (catalog.results.has(occurrence.name)) catalog.results.add(name)
      occurrence.table.table_name = name
    }
    return tables.length > 0 ? query : undefined
  },
}
