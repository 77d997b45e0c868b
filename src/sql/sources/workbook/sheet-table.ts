import { TOTAL_LABEL } from '../../../rdd/io/untidy/classifier.ts'
import { withUniqueNames } from '../../duckdb/sql-text.ts'
import { damaged } from './archive.ts'
import { cellsIn, lettersOf, overlap, rangeOf, WHOLE_SHEET, type Area } from './areas.ts'
import { isHeader, TITLE_ROWS_MAX, titleRows, type HeadRow } from './header-row.ts'
import type { Grid } from './sheet-grid.ts'
import type { WorkbookOptions } from './workbook-options.ts'

/** Where the table is in a sheet. */
export interface SheetTable {
  columns: { name: string; column: number }[]
  rows: number[]
}

/** Only the first warning of each topic is reported. */
export type Warn = (topic: string, message: string) => void

interface Reading {
  path: string
  grid: Grid
  options: WorkbookOptions
  warn: Warn
}

/** The number of rows used to find the header. */
const HEAD_ROWS = TITLE_ROWS_MAX + 30

/** Undefined for a sheet without values. */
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
  const titles = range === undefined && hasHeader !== false ? titleRows(head) : 0
  const top = head[titles]!.row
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
  if (titles > 0)
    warn(
      'titles',
      `row ${top} is read as the header, and the rows above it are skipped as a title; confirm or change that with range = '${lettersOf(used[0]!)}${top}:${lettersOf(used.at(-1)!)}'`,
    )
  const last = rows.at(-1) ?? top
  if (range === undefined && rows.length > 1 && isTotal(grid, last, used))
    warn(
      'total',
      `row ${last} looks like a total, and is read as data; leave it out with range = '${lettersOf(used[0]!)}${top}:${lettersOf(used.at(-1)!)}${last - 1}', or name a range that includes it`,
    )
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

function inferHeader(rows: readonly HeadRow[], warn: Warn): boolean {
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

/** An empty row may end the table, as before a total, or may only divide it. */
function dataRows(filled: number[], { options, warn }: Reading): number[] {
  const gap = filled.findIndex((row, index) => index > 0 && row > filled[index - 1]! + 1)
  if (gap < 0) return filled
  const { stopsAtEmpty, range } = options
  if (stopsAtEmpty === true) return filled.slice(0, gap)
  if (stopsAtEmpty === false || range !== undefined) return sequence(filled[0]!, filled.at(-1)!)
  warn(
    'gap',
    `row ${filled[gap - 1]! + 1} is empty and is skipped, and the rows below it are read as data; stop_at_empty = true ends the table there, and stop_at_empty = false reads empty rows as NULL`,
  )
  return filled
}

/** A total below an empty row is covered by the warning about that row. */
function isTotal(grid: Grid, row: number, columns: readonly number[]): boolean {
  const marks = (at: number): boolean[] =>
    columns
      .flatMap(column => grid.get(at, column) ?? [])
      .map(({ text, isSum }) => isSum === true || TOTAL_LABEL.test(text))
  const above = marks(row - 1)
  return above.length > 0 && !above.includes(true) && marks(row).includes(true)
}

function sequence(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, index) => first + index)
}
