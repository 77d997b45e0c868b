import { hasOnlyNames, provesHeader } from './csv-header.ts'
import { fittingShare, trimmedWidth, type Row } from './csv-sample.ts'

/**
 * Finds the *title* of a CSV file: the lines above its header, such as a heading, details of the export, or names of groups
 * of columns. In the examples, `/` separates lines.
 */

const TITLE_ROWS_MAX = 30

export interface Title {
  titleRows: number
  /** What its first line may as well be: the header of the table, or that of a single column. The user must then choose. */
  rival: 'header' | 'column' | undefined
}

/** A row that may be the header. */
interface Candidate {
  above: readonly Row[]
  header: Row
  /** The header and the records below it. */
  table: readonly Row[]
  width: number
  /** The records show that it is a header, as numbers do below a name. */
  isProven: boolean
  followsEmptyLine: boolean
}

/** Tries each row as the header, from the second on. @param rows The first of the file, without the empty ones. */
export function findTitle(rows: readonly Row[], delimiter: string): Title | undefined {
  for (let at = 1; at < Math.min(rows.length, TITLE_ROWS_MAX); at++) {
    const candidate = candidateAt(rows, at)
    if (candidate === undefined || !mayFollowTitle(candidate)) continue
    const { above, table, isProven } = candidate
    if (isProven || above.every(row => isRemark(row, candidate))) return titleAbove(candidate)
    // Without such evidence, there must be records, and all must fit the header.
    if (table.length > 1 && fittingShare(table) === 1) return unprovenTitle(candidate, delimiter)
  }
  return undefined
}

/** Undefined unless the row has names for most of its columns, and most records below fit it. */
function candidateAt(rows: readonly Row[], at: number): Candidate | undefined {
  const header = rows[at]!
  const width = trimmedWidth(header)
  if (width < 2 || isSparse(header, width) || isComment(header) || !hasOnlyNames([header.cells]))
    return undefined
  const table = rows.slice(at)
  if (fittingShare(table) <= 0.5) return undefined
  return {
    above: rows.slice(0, at),
    header,
    table,
    width,
    isProven: table.length > 1 && provesHeader(table.map(({ cells }) => cells)),
    followsEmptyLine: header.line > rows[at - 1]!.nextLine,
  }
}

/** False if the table seems to have begun above the candidate, with a row that is as wide. */
function mayFollowTitle(candidate: Candidate): boolean {
  const { above, width, isProven, followsEmptyLine } = candidate
  // A single line that stands apart may have any width: `Sales,June / / town,total / Oslo,3`.
  if (isProven && followsEmptyLine && above.length === 1) return true
  return above.every(
    row => isRemark(row, candidate) || isSparse(row, width) || (isProven && row.cells.length < width),
  )
}

function titleAbove(candidate: Candidate): Title {
  return { titleRows: candidate.above.length, rival: mayBeginWithHeader(candidate) ? 'header' : undefined }
}

/**
 * Whether the file's first row may be the header instead, and the candidate a record of only text. A header may have an
 * empty line below it (`key,value / / name,demo / size,3`), or lack names (`id,, / a,b,c / d,e,f`).
 */
function mayBeginWithHeader({ above, header, width, isProven, followsEmptyLine }: Candidate): boolean {
  const first = above[0]!
  const fitsTable = fittingShare([header, first]) === 1 && hasOnlyNames([first.cells])
  const standsApart = followsEmptyLine && (above.length > 1 || filledCells(first) === 1)
  const looksLikeTitle = first.text.startsWith('# ') || (isSparse(first, width) && (isProven || standsApart))
  return fitsTable && !looksLikeTitle
}

/** Decides by the layout alone, where the records do not show that the candidate is a header. */
function unprovenTitle(candidate: Candidate, delimiter: string): Title | undefined {
  const { above, header, table, width, followsEmptyLine } = candidate
  if (followsEmptyLine) return titleAbove(candidate)
  // Of two columns, one may lack a name, as the index of pandas does: `,town / a,Oslo / b,Rome`.
  if (above.some(({ cells }) => cells.length > 1)) return width === 2 ? undefined : titleAbove(candidate)

  // No line above has the delimiter, so the file may be a single column with the delimiter in some values. It is one if
  // most lines lack the delimiter, or if the candidate's cells recur: `tags / red,blue / blue,green`.
  const recurs = table.slice(1).some(({ cells }) => cells.some(cell => header.cells.includes(cell)))
  if (above.length > table.length || recurs) return undefined
  // These are common within values: `a|b|c`, `a;b` and `Doe, Jane`.
  const isProse = header.values.slice(1).some(value => value.startsWith(' '))
  const mayBeColumn = delimiter === '|' || (width === 2 && (isProse || delimiter === ';'))
  return { titleRows: above.length, rival: mayBeColumn ? 'column' : undefined }
}

/** A line with `#` that is as wide as the table may be its header, as in `#id,town`. */
function isRemark(row: Row, { width, isProven }: Candidate): boolean {
  return isComment(row) && (isProven || row.cells.length !== width)
}

function isComment({ text }: Row): boolean {
  return text.startsWith('#')
}

/** Whether the row fills at most half of a table's columns. */
function isSparse(row: Row, width: number): boolean {
  return 2 * filledCells(row) <= width
}

function filledCells({ cells }: Row): number {
  return cells.filter(Boolean).length
}
