import { totalLabel } from '../../untidy/classifier.ts'
import type { CsvSyntax } from './csv-parser.ts'
import { CsvRecords } from './csv-records.ts'

/** A number of the last row, as read with one decimal separator, and the sum of the values above it. */
interface Sum {
  column: number
  decimal: '.' | ','
  total: number
  /** The total may have been rounded. */
  tolerance: number
  sum: number
  terms: number
}

/**
 * Tells a row of totals from a record about a firm called Total: most of its numbers are the sums of at least two rows
 * above. Only such a label makes it read the file.
 * @param last The values of the file's last record.
 * @param text Returns the whole file, in UTF-8.
 * @returns what is wrong with the file, if anything
 */
export async function totalFault(
  last: readonly string[],
  text: () => AsyncIterable<Uint8Array>,
  syntax: CsvSyntax,
  headLines: number,
): Promise<string | undefined> {
  const label = totalLabel(last)?.label
  const sums = label === undefined ? [] : last.flatMap(sumsFor)
  if (sums.length === 0) return undefined
  const records = new CsvRecords(syntax, { multiLine: true }, undefined)
  const add = (some: ReturnType<CsvRecords['push']>): void => {
    for (const { values, line } of some) {
      // This leaves out subtotals, and the last row itself.
      if (line <= headLines || totalLabel(values) !== undefined) continue
      for (const each of sums) {
        const value = numberIn(values[each.column] ?? '', each.decimal)
        if (!value) continue
        each.sum += value
        each.terms++
      }
    }
  }
  const decoder = new TextDecoder()
  let rest = ''
  for await (const chunk of text()) {
    const lines = rest + decoder.decode(chunk, { stream: true })
    const end = lines.lastIndexOf('\n') + 1
    add(records.push(lines.slice(0, end)))
    rest = lines.slice(end)
  }
  add(records.push(rest))
  add(records.end())
  const columnsOf = (some: readonly Sum[]): number => new Set(some.map(({ column }) => column)).size
  const equal = sums.filter(({ sum, total, tolerance }) => Math.abs(sum - total) < tolerance)
  if (!equal.some(({ terms }) => terms > 1) || 2 * columnsOf(equal) <= columnsOf(sums)) return undefined
  return `its last row, ${JSON.stringify(label)}, has the sums of the rows above, which would count twice`
}

function sumsFor(cell: string, column: number): Sum[] {
  return (['.', ','] as const).flatMap(decimal => {
    const total = numberIn(cell, decimal)
    const places = /^\d*/.exec(cell.split(decimal)[1] ?? '')![0].length
    const tolerance = (places === 0 ? 0.5 : 1.5 * 10 ** -places) + Math.abs(total) * 1e-12
    return total ? { column, decimal, total, tolerance, sum: 0, terms: 0 } : []
  })
}

/** Ignores units and the separators of thousands. NaN or 0 if there is no number. */
function numberIn(cell: string, decimal: '.' | ','): number {
  const digits = Number(cell.replaceAll(decimal === '.' ? /[^\d.]/g : /[^\d,]/g, '').replace(',', '.'))
  return /[-−(]/.test(cell) ? -digits : digits
}
