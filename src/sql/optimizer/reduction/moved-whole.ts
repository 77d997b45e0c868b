import type { TableOccurrence } from '../../planner/scope.ts'
import type { PartitioningEstimate } from '../joins/partitioning-estimate.ts'
import type { SelectRuleContext } from '../optimizer-rule.ts'

/**
 * Whether all rows of a large table that pass its filters would be shuffled or broadcast. Only then does grouping them
 * first save anything: a join where the table is stored costs less than that grouping.
 */
export function isMovedWhole(
  table: TableOccurrence,
  { by, partitioned, broadcast, large, parts, scanPlanner }: PartitioningEstimate,
  { analysis }: SelectRuleContext,
): boolean {
  if (!large.includes(table)) return false
  // The keys of a small table filter its scan.
  if (scanPlanner.hasReducer(table)) return false
  if (broadcast.includes(table)) return true
  // Ranges of a key are read where they are stored.
  if (by === 'range') return false
  // The right side of a LEFT join, for example, cannot stay in place: each row on the left must meet all its matches.
  if (!analysis.rows.linear.includes(table)) return true
  // It is shuffled only to meet another large table. One that a filter shrinks first may be broadcast instead.
  return partitioned.some(
    each => each !== table && large.includes(each) && !scanPlanner.isWorthPrescan(each, parts),
  )
}
