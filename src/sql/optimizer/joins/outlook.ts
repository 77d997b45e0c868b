import { Extractor } from '../../planner/extractor.ts'
import type { Facts } from '../../planner/facts.ts'
import { Layouts } from '../../planner/layouts.ts'
import { partitioningOf, type Partitioning } from '../../planner/partitioning.ts'
import { isLargeInput, partsOfTables, type Planning } from '../../planner/planning.ts'
import type { Occurrence } from '../../planner/scope.ts'
import { tablesIn } from '../../parser/tree.ts'

/** How a SELECT would be partitioned as it stands. */
export interface Outlook extends Pick<Partitioning, 'by' | 'cut' | 'uncut'> {
  large: Occurrence[]
  parts: number
  extractor: Extractor
}

/** Undefined for a query that has no large table to join. */
export async function outlookOf(facts: Facts, planning: Planning): Promise<Outlook | undefined> {
  const { occurrences, rows } = facts
  const largeOnes = (): Occurrence[] =>
    occurrences.filter(each => isLargeInput(each, partsOfTables(occurrences, planning), planning))
  if (occurrences.length < 2 || facts.hasOuterAggregate) return undefined
  const [first, second] = largeOnes()
  if (first === undefined || (second === undefined && rows.linear.includes(first))) return undefined
  const extractor = new Extractor(facts, planning)
  await extractor.pruneFiles()
  const layouts = new Layouts(facts, extractor, planning)
  const { by, cut, uncut } = await partitioningOf(facts, { extractor, layouts }, [], planning)
  return { by, cut, uncut, large: largeOnes(), parts: partsOfTables(occurrences, planning), extractor }
}

/** Those of the tables that a part of the query, or of a copy of it, reads. */
export function readBy(tree: unknown, tables: readonly Occurrence[]): Occurrence[] {
  const names = new Set(tablesIn(tree).map(each => each.table_name))
  return tables.filter(({ name }) => names.has(name))
}
