import {
  maskedCount,
  maskedRows,
  readDeletedRows,
  type DeletedRows,
} from '../../../rdd/io/formats/parquet/delta/deleted-rows.ts'
import type { ScannedFile, ScannedRange } from '../../../rdd/plan/fragment.ts'
import type { FragmentHost } from '../../duckdb/fragment-host.ts'
import { blobLiteral, folded, literal } from '../../duckdb/sql-text.ts'
import type { Staged } from './joined-files.ts'
import { footerOf } from './staged-files.ts'

/** Applies deletion vectors in SQL, by filters that keep the order of rows. An anti join would not. */

/** Up to these limits, looking a row up in a hash table is faster than `get_bit`, and takes little memory. */
const LISTED = { share: 0.02, rowsMax: 100_000 } as const

/** Whether a file's columns hide those by which DuckDB numbers files and rows. It then needs a reader of its own. */
export function shadowsVirtualColumns(names: readonly string[]): boolean {
  return names.some(name => folded(name) === 'file_index' || folded(name) === 'file_row_number')
}

/** The rows of a file that a scan leaves out. Undefined if it reads all. */
export async function skippedRowsOf(
  { path, deletionVector, onlyRows }: ScannedFile,
  host: FragmentHost,
): Promise<DeletedRows | undefined> {
  const deleted = deletionVector && (await readDeletedRows(path, deletionVector, host))
  if (onlyRows === undefined) return deleted
  const selected = await readDeletedRows(path, onlyRows, host)
  return (first, count) => {
    const mask = selected(first, count)
    const others = deleted?.(first, count)
    for (let at = 0; at < mask.length; at++) mask[at] = ~mask[at]! | (others?.[at] ?? 0)
    return mask
  }
}

/** The parts of a range whose row groups have any of the file's `onlyRows`. */
export async function rangesWithRows(
  range: ScannedRange,
  file: ScannedFile,
  host: FragmentHost,
): Promise<ScannedRange[]> {
  if (file.onlyRows === undefined) return [range]
  const skipped = (await skippedRowsOf(file, host))!
  const footer = await footerOf({ host, file })
  const groups = footer.groupsIn(range)
  if (groups.some(({ start }, at) => start <= (groups[at - 1]?.start ?? -1))) return [range]
  const parts: ScannedRange[] = []
  for (const [at, { start, rows }] of groups.entries()) {
    if (skipped(footer.rowsBefore(start), rows).every(byte => byte === 0xff)) continue
    const end = groups[at + 1]?.start ?? range.end
    const last = parts.at(-1)
    if (last?.end === start) last.end = end
    else parts.push({ ...range, start, end })
  }
  return parts
}

/** Adds the mask of the rows to leave out. */
export function withDeletedRows(staged: Staged, skipped: DeletedRows | undefined): Staged {
  const { footer, range, rows } = staged
  if (skipped === undefined || footer === undefined) return staged
  const first = firstRowOf(staged)
  const deleted = skipped(first, (rows?.end ?? footer.rowsBefore(range.end)) - first)
  return deleted.some(byte => byte !== 0) ? { ...staged, deleted } : staged
}

/** DuckDB numbers rows from the first row group that was staged. */
function firstRowOf({ rows, footer, range }: Staged): number {
  return rows?.start ?? footer?.rowsBefore(range.start) ?? 0
}

/** SQL for the number of a row in its stored file, over the reader of these files. */
export function rowNumberIn(files: readonly Staged[]): string {
  return rowFrom(files, files.map(firstRowOf))
}

/** @param starts The number of each file's first row. */
function rowFrom(files: readonly Staged[], starts: readonly (number | 'NULL')[]): string {
  const row = hasOwnNumbers(files) ? 'row_number() OVER () - 1' : 'file_row_number'
  if (files.length > 1) return `([${starts.join(', ')}][file_index::BIGINT + 1] + ${row})`
  return starts[0] === 0 ? `(${row})` : `(${starts[0]} + ${row})`
}

function hasOwnNumbers(files: readonly Staged[]): boolean {
  return shadowsVirtualColumns(files[0]!.footer?.names() ?? [])
}

/** The clause that follows the reader of these files. Empty if they have no deleted rows. */
export function withoutDeletedRows(files: readonly Staged[]): string {
  const mask = Buffer.concat(files.flatMap(({ deleted }) => deleted ?? []))
  if (mask.length === 0) return ''
  let end = 0
  const starts = files.map(({ deleted }) =>
    deleted ? 8 * ((end += deleted.length) - deleted.length) : 'NULL',
  )
  const row = rowFrom(files, starts)
  const isDeleted =
    maskedCount(mask) <= Math.min(LISTED.share * 8 * mask.length, LISTED.rowsMax)
      ? `${row} IN (SELECT unnest(string_split(list, ','))::BIGINT FROM (VALUES (${literal(maskedRows(mask).join())})) AS __deleted(list))`
      : `get_bit(${blobLiteral(mask.toString('hex'))}::BIT, ${row}::INTEGER) = 1`
  return ` ${hasOwnNumbers(files) ? 'QUALIFY' : 'WHERE'} (${isDeleted}) IS NOT TRUE`
}
