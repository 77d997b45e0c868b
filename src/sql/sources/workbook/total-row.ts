import { TOTAL_LABEL } from '../../../rdd/io/untidy/classifier.ts'
import type { Cell } from './cells.ts'
import type { Grid } from './sheet-grid.ts'

const NUMBERS: readonly (Cell['kind'] | undefined)[] = ['whole', 'long', 'double']

/**
 * The last row with numbers, if it sums up those above. A label alone proves nothing, since a firm may be called Total:
 * most of the row's numbers must be the sums of at least two rows, or it must be the only row with a formula for that.
 */
export function totalRow(
  grid: Grid,
  rows: readonly number[],
  columns: readonly number[],
): number | undefined {
  const cellsOf = (row: number): Cell[] => columns.flatMap(column => grid.get(row, column) ?? [])
  const isLabelled = (row: number): boolean => cellsOf(row).some(({ text }) => TOTAL_LABEL.test(text))
  const hasFormula = (row: number): boolean => cellsOf(row).some(({ isSum }) => isSum)
  const at = rows.findLastIndex(row => cellsOf(row).some(numberIn))
  if (at < 2) return undefined
  const last = rows[at]!
  const above = rows.slice(0, at)
  // A running total has a formula in each row.
  if (hasFormula(last) && !hasFormula(above.at(-1)!)) return last
  if (!isLabelled(last)) return undefined
  const records = above.filter(row => !isLabelled(row))
  const totals = columns.filter(column => numberIn(grid.get(last, column)) !== 0)
  const sums = totals.filter(column => {
    const terms = records.map(row => numberIn(grid.get(row, column))).filter(Boolean)
    const { text } = grid.get(last, column)!
    // The total may have been rounded.
    const tolerance = 0.5 * 10 ** -(text.split('.')[1]?.length ?? 0) + Math.abs(Number(text)) * 1e-9
    return terms.length > 1 && Math.abs(terms.reduce((sum, term) => sum + term) - Number(text)) < tolerance
  })
  return 2 * sums.length > totals.length ? last : undefined
}

function numberIn(cell: Cell | undefined): number {
  return NUMBERS.includes(cell?.kind) ? Number(cell!.text) : 0
}
