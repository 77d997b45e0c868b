/**
 * Predicate pushdown with adaptive re-planning, for a large filtered table that would otherwise be broadcast.
 *
 * Before:
 *   SELECT … FROM events JOIN users USING (user_id) JOIN pages p USING (page_id) WHERE p.topic = 'news'
 * After:
 *   SELECT … FROM events JOIN users USING (user_id) JOIN filtered p USING (page_id) WHERE p.topic = 'news'
 *
 * `filtered` is the result of `SELECT page_id, topic FROM pages WHERE topic = 'news'`. That scan would run anyway, and
 * its measured size then decides whether the join is split and by which key it is partitioned.
 *
 * A reducer, which is a small table whose keys filter the scan of another, runs first too. Each task of that scan would
 * otherwise filter it again.
 */
import { resultOf } from '../../planner/subqueries/inner-queries.ts'
import { largest } from '../../planner/planner-context.ts'
import { bytesRead } from '../../planner/scan-planner.ts'
import type { TableOccurrence } from '../../planner/scope.ts'
import { weightOfAll } from '../../planner/steps/relation.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { estimatePartitioning, type PartitioningEstimate } from './partitioning-estimate.ts'

export const filterFirst: OptimizerRule = {
  name: 'filter-first',
  stage: 'select',
  async apply(query, context) {
    const { catalog, analysis } = context
    const estimate = await estimatePartitioning(analysis, context)
    if (estimate === undefined) return undefined
    const { scanPlanner, broadcast, parts } = estimate
    // Without a join key, a table is broadcast whatever its size. `isWorthPrescan` also excludes the rule's own results.
    const tables = [...new Set([...broadcast, ...filteredReducers(estimate, context)])].filter(
      each => analysis.graph.isKeyed(each) && scanPlanner.isWorthPrescan(each, parts),
    )
    // A table waits for its reducers, and the rule then repeats. They are smaller than it, so there is no cycle.
    const first = tables.filter(each => !scanPlanner.reducingTablesOf(each).some(by => tables.includes(by)))
    const scans = await Promise.all(first.map(each => scanPlanner.scan(each, { keepsOrder: true })))
    // A table that is small already will be broadcast, and a single bucket takes the fewest requests.
    const results = await Promise.all(
      scans.map((scan, at) =>
        weightOfAll([first[at]!]) > context.tuning.broadcastBytes
          ? resultOf(scan, context)
          : context.runner.exchange(scan, { by: 'nothing' }),
      ),
    )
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

/**
 * The filtered tables whose keys may reduce a larger one that would be shuffled or broadcast. Tables that are joined by
 * ranges are read where they are stored, and so is the largest one that can be divided among tasks.
 */
function filteredReducers(
  { by, partitioned, parts }: PartitioningEstimate,
  { analysis, tuning }: SelectRuleContext,
): TableOccurrence[] {
  const inPlace = by === 'range' ? partitioned : [largest(analysis.rows.linear, bytesRead)]
  const moved = analysis.occurrences.filter(each => !inPlace.includes(each))
  // If all tasks together read less than `wholeBytes` of the target, another step would not pay.
  const mayReduce = (reducer: TableOccurrence, target: TableOccurrence): boolean =>
    moved.includes(target) &&
    bytesRead(target) > bytesRead(reducer) &&
    bytesRead(target) * parts >= tuning.wholeBytes
  return moved.filter(
    reducer =>
      reducer.conditions.length > 0 &&
      reducer.columns
        .flatMap(column => analysis.followersOf({ occurrence: reducer, column }))
        .some(({ occurrence }) => mayReduce(reducer, occurrence)),
  )
}
