import { withUniqueNames } from '../../duckdb/sql-text.ts'
import { damaged } from './archive.ts'
import { cellsIn, lettersOf, overlap, rangeOf, WHOLE_SHEET, type Area } from './areas.ts'
import type { Cell } from './cells.ts'
import { isHeader, TITLE_ROWS_MAX, titleRows, type HeadRow } from './header-row.ts'
import type { Grid } from './sheet-grid.ts'
import { totalRow } from './total-row.ts'
import type { WorkbookOptions } from './workbook-options.ts'

/** Where the table is in a sheet. */
export interface SheetTable {
  columns: { name: string; column: number }[]
  rows: number[]
}

/** Reports on one sheet. */
export interface SheetReport {
  /** Only the first warning of each topic is reported. */
  warn: (topic: string, message: string) => void
  /** The error for a sheet that needs an option, which the reason names. */
  refusal: (reason: string) => Error
}

interface Reading extends SheetReport {
  path: string
  grid: Grid
  options: WorkbookOptions
}

/** The number of rows used to find the header. */
const HEAD_ROWS = TITLE_ROWS_MAX + 30

/** Undefined for a sheet without values. @throws BAD_CONTENT */
export function sheetTable(reading: Reading): SheetTable | undefined {
  const { grid, options, warn } = reading
  const { area } = grid
  if (area === undefined) return undefined
  const { range, hasHeader } = options
  const all = columnsOf(grid, area, range)
  const filled = (): number[] =>
    sequence(area.top, area.bottom).filter(row => all.some(column => grid.get(row, column) !== undefined))
  const head = filled()
    .slice(0, HEAD_ROWS)
    .map(row => ({ row, cells: all.map(column => grid.get(row, column)) }))
  const { titles, rival } = range === undefined && hasHeader !== false ? titleRows(head) : { titles: 0 }
  const top = head[titles]!.row
  if (rival !== undefined) {
    const from = (row: number): string => `range = '${lettersOf(area.left)}${row}:${lettersOf(area.right)}'`
    throw reading.refusal(
      `row ${rival.row} is either a title or the header; ${from(top)} leaves the title out, and ${from(rival.row)} reads it as the header`,
    )
  }
  const isNamed = hasHeader ?? inferHeader(head.slice(titles), warn)
  const merged = fillMerged(reading, { ...area, top })
  const rows = dataRows(
    filled().filter(row => row > top || (row === top && !isNamed)),
    reading,
  )
  const used = all.filter(
    column => range !== undefined || [top, ...rows].some(row => grid.get(row, column) !== undefined),
  )
  const named = used.map(column => ({
    name: (isNamed && grid.get(top, column)?.text.replaceAll('\0', '').trim()) || lettersOf(column),
  }))
  const columns = withUniqueNames(named).map(({ name }, index) => ({ name, column: used[index]! }))
  if (options.footerRows === undefined && (range ?? WHOLE_SHEET).bottom === WHOLE_SHEET.bottom)
    checkFooter(reading, rows, used)
  const last = rows.at(-1) ?? top
  const merge = merged.find(each => each.top <= last)
  if (merge !== undefined && options.fillsMerged === undefined) {
    const name = columns.find(({ column }) => column >= merge.left)?.name ?? lettersOf(merge.left)
    warn(
      'merged',
      `column "${name}" has merged cells (${rangeOf(merge)}), of which only the first has the value; fill_merged = true repeats it in the others, and fill_merged = false leaves them empty`,
    )
  }
  return { columns, rows }
}

/** A range that names its last column has all of its columns, also the empty ones. */
function columnsOf(grid: Grid, area: Area, range: Area | undefined): number[] {
  if (range === undefined || range.right === WHOLE_SHEET.right) return grid.columns()
  grid.cover(area.top, range.left)
  grid.cover(area.top, range.right)
  return sequence(range.left, range.right)
}

function inferHeader(rows: readonly HeadRow[], warn: SheetReport['warn']): boolean {
  const verdict = isHeader(rows)
  const isNamed = verdict === 'yes' || verdict === 'likely'
  if (verdict === 'likely' || verdict === 'unlikely')
    warn(
      'header',
      `row ${rows[0]!.row} may be a header or data, and is read as ${isNamed ? 'a header' : 'data'}; say which with header = true or header = false`,
    )
  return isNamed
}

/** @returns the merged areas in the table that have a value */
function fillMerged({ path, grid, options }: Reading, table: Area): Area[] {
  const merged = grid.merges
    .flatMap(merge => overlap(merge, table) ?? [])
    .filter(merge => cellsIn(merge) > 1 && grid.get(merge.top, merge.left) !== undefined)
  if (options.fillsMerged !== true) return merged
  if (merged.reduce((sum, merge) => sum + cellsIn(merge), 0) > cellsIn(table))
    throw damaged(path, 'merged cells overlap')
  for (const { top, left, bottom, right } of merged) {
    const cell = grid.get(top, left)!
    for (const row of sequence(top, bottom))
      for (const column of sequence(left, right)) grid.set(row, column, cell)
  }
  return merged
}

/** Empty rows are skipped, unless an option says otherwise. */
function dataRows(filled: number[], { options }: Reading): number[] {
  const { stopsAtEmpty, range, footerRows = 0 } = options
  const gap = filled.findIndex((_, index) => followsGap(filled, index))
  const table = stopsAtEmpty === true && gap >= 0 ? filled.slice(0, gap) : filled
  const rows = table.slice(0, Math.max(0, table.length - footerRows))
  const keepsEmpty = stopsAtEmpty === false || range !== undefined
  return keepsEmpty && rows.length > 0 ? sequence(rows[0]!, rows.at(-1)!) : rows
}

function followsGap(rows: readonly number[], index: number): boolean {
  return index > 0 && rows[index]! > rows[index - 1]! + 1
}

/** Refuses a total. Single texts below an empty row may be notes or incomplete records, so they get a warning. */
function checkFooter(
  { grid, warn, refusal }: Reading,
  all: readonly number[],
  columns: readonly number[],
): void {
  const remedy = (row: number): string => {
    const count = all.filter(each => each >= row && cellsOf(each).length > 0).length
    return `skip_footer = ${count} ends the table above it, and skip_footer = 0 reads it as data`
  }
  const cellsOf = (row: number): Cell[] => columns.flatMap(column => grid.get(row, column) ?? [])
  const total = totalRow(grid, all, columns)
  if (total !== undefined)
    throw refusal(`row ${total} has the sums of the rows above, which would count twice; ${remedy(total)}`)
  const isRecord = (row: number): boolean => cellsOf(row).some(({ kind }, at) => at > 0 || kind !== 'text')
  const end = all.findLastIndex(isRecord) + 1
  if (columns.length > 1 && end < all.length && followsGap(all, end))
    warn('notes', `row ${all[end]} may be a note below the table; ${remedy(all[end]!)}`)
}

function sequence(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index)
}
