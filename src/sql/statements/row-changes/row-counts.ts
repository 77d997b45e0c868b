import { ShoalError } from '../../../base/errors.ts'
import type { Add } from '../../delta/log/actions.ts'
import { rowCountOf } from '../../delta/read/statistics.ts'
import type { TouchedFile } from '../../delta/write/transaction.ts'

export type RowCounts = Record<'updated' | 'deleted' | 'inserted', number>

export interface CountedFile extends TouchedFile {
  /** Its live rows before the change. */
  rows: number
}

interface ChangedFiles {
  touched: readonly CountedFile[]
  /** Those of the touched files that stay, with their changed rows in a deletion vector. */
  marked: readonly CountedFile[]
  added: readonly Add[]
}

export function sumOf<Item>(items: readonly Item[], valueOf: (item: Item) => number): number {
  return items.reduce((sum, item) => sum + valueOf(item), 0)
}

/** Keeps a change that would lose or double rows from being committed. @throws INTERNAL */
export function checkRowCounts(
  table: string,
  { touched, marked, added }: ChangedFiles,
  { deleted, inserted }: RowCounts,
): void {
  const before = sumOf(touched, ({ rows }) => rows)
  const after = sumOf(marked, ({ rows, changed }) => rows - changed) + sumOf(added, add => rowCountOf(add)!)
  if (after === before - deleted + inserted) return
  const reason =
    `the changed files of ${table} had ${before} rows, of which ${deleted} were deleted, and ${inserted} were inserted, ` +
    `but ${after} would remain`
  throw new ShoalError(
    'INTERNAL',
    { reason },
    `nothing was committed, because the rows do not add up: ${reason}. If another program has written a wrong numRecords ` +
      `to the log, write the table again with CREATE OR REPLACE TABLE … AS FROM …; otherwise report this as a bug`,
  )
}
