import type { Snapshot } from '../../delta/log/snapshot.ts'
import type { Commit } from '../../delta/read/commits.ts'
import { dataFilesOf } from '../../delta/read/data-files.ts'
import { liveRowCountOf } from '../../delta/read/statistics.ts'
import type { BatchLimits } from '../batch-loop.ts'
import type { TablePosition } from '../checkpoint-record.ts'

/** What a batch never splits: a commit, or a file of the initial content. */
export interface Unit extends Commit, Pick<TablePosition, 'doneFiles'> {
  isContent?: true
}

/** The files of a version as inserts, in an order that every program finds again. */
export function* contentOf(table: Snapshot, doneFiles: number): Generator<Unit> {
  const all = dataFilesOf(table)
  const empty: Unit = { table, added: [], removed: [], isContent: true }
  if (all.length === 0) yield empty
  for (let done = doneFiles + 1; done <= all.length; done++)
    yield { ...empty, added: [all[done - 1]!.add], ...(done < all.length && { doneFiles: done }) }
}

/** The consecutive units of one step. */
export class UnitGroup {
  readonly units: Unit[] = []
  #fileCount = 0
  #sizeBytes = 0

  add(unit: Unit): void {
    this.units.push(unit)
    this.#fileCount += fileCountOf(unit)
    this.#sizeBytes += sizeOf(unit)
  }

  /** Whether the unit belongs to the next step. */
  endsBefore(unit: Unit, { maxFiles, maxBytes }: BatchLimits): boolean {
    const [first] = this.units
    if (first === undefined) return false
    // A batch has one set of types, and a wider type may not hold the values that were deleted earlier.
    if (unit.widens || unit.fault !== undefined || unit.isContent !== first.isContent) return true
    return this.#fileCount + fileCountOf(unit) > maxFiles || this.#sizeBytes + sizeOf(unit) > maxBytes
  }

  /** Whether the units change rows. Undefined if the row counts in the log cannot tell. */
  hasRows(): boolean | undefined {
    if (this.units.some(({ added, removed }) => Math.abs(rowsIn(added) - rowsIn(removed)) > 0)) return true
    return this.units.every(({ added, removed }) => rowsIn(added) + rowsIn(removed) === 0) ? false : undefined
  }
}

export function fileCountOf({ added, removed }: Unit): number {
  return added.length + removed.length
}

function sizeOf({ added, removed }: Unit): number {
  return [...added, ...removed].reduce((sum, { size }) => sum + size, 0)
}

/** NaN if a file has no row count. */
function rowsIn(adds: Commit['added']): number {
  return adds.reduce((sum, add) => sum + (liveRowCountOf(add) ?? NaN), 0)
}
