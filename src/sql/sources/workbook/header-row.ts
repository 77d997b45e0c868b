import type { Cell } from './cells.ts'

/** Finds the header among the first rows of a sheet. */

/** The cells of all columns of the table, in a row that is not empty. */
export interface HeadRow {
  row: number
  cells: (Cell | undefined)[]
}

/** The maximum number of rows above a header. */
export const TITLE_ROWS_MAX = 20
const YEAR = /^(?:19|20)\d\d$/

/**
 * How many of the rows are titles: they are narrower than a header below them, by half or with an empty row between.
 * `rival` is set if a title may as well be the header, and that header a record.
 */
export function titleRows(rows: readonly HeadRow[]): { titles: number; rival?: HeadRow } {
  let titles = 0
  let widest = 0
  for (const [index, { row, cells }] of rows.slice(0, TITLE_ROWS_MAX + 1).entries()) {
    const width = cells.filter(Boolean).length
    const above = rows[index - 1]
    if (above !== undefined && width > widest) {
      // A header may lack the name of the first column, as pandas writes an index.
      const lacksCorner = above.cells[0] === undefined && above.cells.filter(Boolean).length === width - 1
      const isApart = above.row < row - 1 || (2 * widest <= width && !lacksCorner)
      if (isApart && isHeader(rows.slice(index)) === 'yes') {
        const role = roleOf(rows.slice(titles, index), rows.slice(index))
        if (role === 'either') return { titles: index, rival: rows[titles]! }
        if (role === 'title') titles = index
      }
    }
    widest = Math.max(widest, width)
    // Below a header that has data of another kind under it, wider rows are data too.
    if (
      index === titles &&
      width > 1 &&
      rows[index + 1]?.row === row + 1 &&
      hasTextAboveValues(rows.slice(index))
    )
      break
  }
  return { titles }
}

/** What the first of some narrow rows is. A wide row of text below them may be a header, or a record with notes beside it. */
function roleOf(narrow: readonly HeadRow[], table: readonly HeadRow[]): 'title' | 'header' | 'either' {
  if (isHeader(narrow) !== 'yes') return 'title'
  const [wide, ...records] = table
  const names = narrow[0]!.cells
  const fitting = records.filter(({ cells }) => cells.every((cell, at) => !cell || names[at])).length
  const allFit = fitting > 0 && fitting === records.length
  const isProven = hasTextAboveValues(table) || !wide!.cells.every(cell => !cell || isText(cell))
  const isAdjacent = narrow.at(-1)!.row === wide!.row - 1
  // A single text is the usual title, also of a list whose other columns are mostly empty.
  if (names.filter(Boolean).length === 1) return allFit && isAdjacent && !isProven ? 'either' : 'title'
  if (allFit && !isProven) return 'header'
  return 2 * fitting > records.length || (isAdjacent && !isProven) ? 'either' : 'title'
}

/** Whether the first row is a header. 'likely' and 'unlikely' are uncertain, and need a warning. */
export function isHeader(rows: readonly HeadRow[]): 'yes' | 'likely' | 'unlikely' | 'no' {
  const values = columnsOf(rows).filter(({ first }) => !isText(first))
  if (values.length === 0) return 'yes'
  // Dates above numbers, for example.
  const isUnlike = ({ first, below }: HeadColumn): boolean =>
    below.length > 0 && below.every(cell => familyOf(cell) !== familyOf(first))
  if (values.every(isUnlike)) return 'yes'
  const years = values.map(({ first }) => (isYear(first) ? Number(first.text) : Number.NaN))
  const isSeries = (series: readonly number[]): boolean =>
    series.every((year, index) => year > (series[index - 1] ?? 0))
  const hasText = hasTextAboveValues(rows)
  if (isSeries(years) || isSeries(years.toReversed())) {
    const areDataYears = values.every(({ below }) => below.length > 0 && below.every(isYear))
    if (hasText || (years.length > 1 && !areDataYears)) return 'yes'
    return areDataYears ? 'unlikely' : 'likely'
  }
  if (hasText) return 'likely'
  // `size, 10, 20` may be names. A row that begins with a value hardly is.
  const [corner] = rows[0]!.cells
  return corner === undefined || isText(corner) ? 'unlikely' : 'no'
}

interface HeadColumn {
  first: Cell
  below: Cell[]
}

/** The columns that have a cell in the first row. */
function columnsOf([head, ...rest]: readonly HeadRow[]): HeadColumn[] {
  return head!.cells.flatMap((first, index) => {
    if (first === undefined) return []
    const below = rest.flatMap(({ cells }) => cells[index] ?? [])
    return [{ first, below: below.filter(({ kind }) => kind !== 'error' && kind !== 'uncomputed') }]
  })
}

function hasTextAboveValues(rows: readonly HeadRow[]): boolean {
  return columnsOf(rows).some(({ first, below }) => isText(first) && below.length > 0 && !below.some(isText))
}

function isText({ kind }: Cell): boolean {
  return kind === 'text'
}

function isYear({ kind, text }: Cell): boolean {
  return kind === 'whole' && YEAR.test(text)
}

function familyOf({ kind }: Cell): string {
  if (kind === 'whole' || kind === 'long' || kind === 'huge') return 'double'
  return kind === 'timestamp' ? 'date' : kind.endsWith('duration') ? 'time' : kind
}
