import { ScanPlanner } from '../../planner/scan-planner.ts'
import type { QueryAnalysis } from '../../planner/query-analysis.ts'
import { Layouts } from '../../planner/layouts.ts'
import { largeTablesOf, partitioningOf, type Partitioning } from '../../planner/partitioning.ts'
import { partsOfTables, type PlannerContext } from '../../planner/planner-context.ts'
import type { TableOccurrence } from '../../planner/scope.ts'
import { tablesIn } from '../../parser/tree.ts'

/** How a SELECT would be partitioned without further optimization. */
export interface PartitioningEstimate extends Pick<Partitioning, 'by' | 'partitioned' | 'broadcast'> {
  /** The tables that no task should read whole. Those that are not `partitioned` are in `broadcast`. */
  large: TableOccurrence[]
  /** The number of tasks. */
  parts: number
  scanPlanner: ScanPlanner
}

/** Undefined for a query that has no large table to join. */
export async function estimatePartitioning(
  analysis: QueryAnalysis,
  planning: PlannerContext,
): Promise<PartitioningEstimate | undefined> {
  const { occurrences, rows } = analysis
  if (occurrences.length < 2) return undefined
  // A subquery that aggregates the outer rows makes the whole query run in one task.
  if (analysis.hasOuterAggregate) return undefined
  const [first, second] = largeTablesOf(occurrences, planning)
  if (first === undefined) return undefined
  // The only large table can stay where it is stored, and the small ones are broadcast to it.
  if (second === undefined && rows.linear.includes(first)) return undefined
  const scanPlanner = new ScanPlanner(analysis, planning)
  await scanPlanner.pruneFiles()
  const layouts = new Layouts(analysis, scanPlanner, planning)
  const { by, partitioned, broadcast } = await partitioningOf(
    analysis,
    { scanPlanner, layouts },
    [],
    planning,
  )
  return {
    by,
    partitioned,
    broadcast,
    large: largeTablesOf(occurrences, planning),
    parts: partsOfTables(occurrences, planning),
    scanPlanner,
  }
}

/** Filters `tables` to those read by a subtree of the query, or of a copy of it. */
export function readBy(tree: unknown, tables: readonly TableOccurrence[]): TableOccurrence[] {
  const names = new Set(tablesIn(tree).map(each => each.table_name))
  return tables.filter(({ name }) => names.has(name))
}
