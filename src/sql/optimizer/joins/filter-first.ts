/**
 * Predicate pushdown with adaptive re-planning, for a large filtered table that would otherwise be broadcast.
 *
 *   SELECT … FROM events JOIN users USING (user_id) JOIN pages p USING (page_id) WHERE p.topic = 'news'
 *
 *   SELECT … FROM events JOIN users USING (user_id) JOIN filtered p USING (page_id) WHERE p.topic = 'news'
 *
 * `filtered` is the result of `SELECT page_id, topic FROM pages WHERE topic = 'news'`. That scan would run anyway, and
 * its measured size then decides whether the join is split and by which key it is partitioned.
 *
 * A table whose keys filter the scan of another runs first too. Each task of that scan would otherwise filter it again.
 */
import { resultOf } from '../../planner/inner-queries.ts'
import { largest } from '../../planner/planner-context.ts'
import type { QueryAnalysis } from '../../planner/query-analysis.ts'
import { sizeOf } from '../../planner/scan-planner.ts'
import type { TableOccurrence } from '../../planner/scope.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'
import { estimatePartitioning, type PartitioningEstimate } from './partitioning-estimate.ts'

export const filterFirst: OptimizerRule = {
  name: 'filter-first',
  stage: 'select',
  async apply(query, context) {
    const { catalog, analysis } = context
    const estimate = await estimatePartitioning(analysis, context)
    if (estimate === undefined) return undefined
    const { scanPlanner, broadcast, parts } = estimate
    const tables = [...new Set([...broadcast, ...filteredReducers(estimate, analysis)])].filter(
      each => analysis.graph.isKeyed(each) && scanPlanner.isWorthPrescan(each, parts),
    )
    // A reducer is smaller than the table that it filters, so there is no cycle. The rule then repeats for the others.
    const first = tables.filter(each => !scanPlanner.reducingTablesOf(each).some(by => tables.includes(by)))
    const scans = await Promise.all(first.map(each => scanPlanner.scan(each, { keepsOrder: true })))
    const results = await Promise.all(scans.map(scan => resultOf(scan, context)))
    for (const [at, occurrence] of first.entries()) {
      scanPlanner.dropPushedFilters(occurrence, scans[at]!)
      const name = await catalog.add(results[at]!)
      catalog.filtered.add(name)
      if (catalog.results.has(occurrence.name)) catalog.results.add(name)
      occurrence.table.table_name = name
    }
    return first.length > 0 ? query : undefined
  },
}

/** The filtered reducers of the tables that get a scan of their own, which the main one and those in ranges need not. */
function filteredReducers(
  { by, partitioned, scanPlanner, parts }: PartitioningEstimate,
  { occurrences, rows }: QueryAnalysis,
): TableOccurrence[] {
  const inPlace = by === 'range' ? partitioned : [largest(rows.linear, sizeOf)]
  return occurrences
    .filter(each => !inPlace.includes(each) && scanPlanner.isWorthPrescan(each, parts))
    .flatMap(each => scanPlanner.reducingTablesOf(each))
    .filter(each => !inPlace.includes(each) && each.conditions.length > 0)
}
