import { containsKind } from '../../../rows/types/data-type.ts'
import { PART_BYTES } from './tuning.ts'
import { bytesOfSplits, hasLongRows, rowBytesOf, type InputSplit, type ReadTable } from './relation.ts'

/**
 * Divides large row groups among tasks. A task rewrites its rows of such a group before DuckDB reads them. That costs
 * little for long rows, but more than a whole scan for short ones. One row group of 1,000 rows of 100 kB thus gives each of
 * 8 tasks 125 rows.
 */

/** Each task skips the pages before its rows, and must decode them if they have lists. */
const PIECES_MAX = { flat: 16, lists: 4 } as const

/** Returns splits that suffice for this many tasks. Undefined if no row group is worth dividing. */
export function dividedSplits(table: ReadTable, parts: number): InputSplit[] | undefined {
  const { relation } = table
  if (relation.kind !== 'stored' || !hasLongRows(table)) return undefined
  const partBytes = bytesOfSplits(relation.splits) / parts
  const rowBytes = rowBytesOf(table)
  const piecesMax = piecesMaxOf(table)
  const splits = relation.splits.flatMap(split => {
    const { start, end, rows = 0, isRowGroup = false } = split
    const worthwhile = Math.floor((rows * rowBytes) / PART_BYTES.min)
    const count = Math.min(Math.round((end - start) / partBytes), worthwhile, rows, piecesMax)
    return isRowGroup && count > 1 ? piecesOf(split, rows, count) : [split]
  })
  return splits.length > relation.splits.length ? splits : undefined
}

/** The most tasks that should share one of a table's row groups. */
export function piecesMaxOf({ columns }: ReadTable): number {
  return columns.some(({ type }) => containsKind(type, 'list', 'map')) ? PIECES_MAX.lists : PIECES_MAX.flat
}

/** Splits a row group of this many rows evenly. */
export function piecesOf(group: InputSplit, rows: number, count: number): InputSplit[] {
  const rowAt = (piece: number): number => Math.floor((piece * rows) / count)
  const byteAt = (piece: number): number =>
    group.start + Math.floor((piece * (group.end - group.start)) / count)
  const spans = group.spans?.map(span => ({ ...span, bytes: span.bytes / count }))
  return Array.from({ length: count }, (_, at) => ({
    ...group,
    ...(spans && { spans }),
    start: byteAt(at),
    end: byteAt(at + 1),
    rows: rowAt(at + 1) - rowAt(at),
    isRowGroup: false,
    piece: { start: group.start, end: group.end, rows: { start: rowAt(at), end: rowAt(at + 1) } },
  }))
}
