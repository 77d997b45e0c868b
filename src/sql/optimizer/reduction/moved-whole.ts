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
  if (!large.includes(table) || scanPlanner.hasReducer(table)) return false
  if (broadcast.includes(table)) return true
  if (by === 'range') return false
  if (!analysis.rows.linear.includes(table)) return true
  // A partner that a prescan shrinks may be broadcast instead.
  return partitioned.some(
    each => each !== table && large.includes(each) && !scanPlanner.isWorthPrescan(each, parts),
  )
}
