import type { Cells } from './csv-header.ts'
import { isEmpty } from './csv-shape.ts'

/** One of the first records of a CSV file, from which its structure is inferred. */
export interface Row {
  values: readonly string[]
  cells: Cells
  /** The numbers of its first line, and of the line after it. */
  line: number
  nextLine: number
  text: string
  isMalformed: boolean
}

/** The number of cells, without the empty ones at the end. */
export function trimmedWidth({ cells }: Row): number {
  return cells.findLastIndex(Boolean) + 1
}

/** The share of the records that have as many values as the first line, except for empty ones at the end. */
export function fittingShare([first, ...records]: readonly Row[]): number {
  const width = trimmedWidth(first!)
  const fits = ({ cells }: Row): boolean =>
    cells.length === first!.cells.length || (cells.length >= width && isEmpty(cells.slice(width)))
  return records.length === 0 ? 1 : records.filter(fits).length / records.length
}
