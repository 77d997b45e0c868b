import { printable } from '../../base/printable.ts'
import type { Column } from '../../rdd/plan/fragment.ts'
import { cut } from '../../rdd/plan/query-trace.ts'
import { isNumeric } from '../../rows/types/data-type.ts'
import { parseSqlType } from '../../rows/types/duckdb-types.ts'

/** One long value must not make all later rows as long. */
const PADDED_CHARS_MAX = 120

export function titleOf({ name, type }: Column): { title: string; align: 'left' | 'right' } {
  return { title: printable(name), align: isNumeric(parseSqlType(type)) ? 'right' : 'left' }
}

/** Formats pages of rows, with one header. It does not measure each character, which is too slow for many rows. */
export function plainPages(given: readonly Column[]): (rows: string[][]) => string {
  const columns = given.map(titleOf)
  let widths: number[] = []
  const padded = (cell: string, at: number): string =>
    columns[at]!.align === 'right' ? cell.padStart(widths[at]!) : cell.padEnd(widths[at]!)
  return rows => {
    const lines = widths.length === 0 ? [columns.map(({ title }) => title), ...rows] : rows
    widths = columns.map((_, at) =>
      Math.min(
        PADDED_CHARS_MAX,
        lines.reduce((max, line) => Math.max(max, line[at]!.length), widths[at] ?? 0),
      ),
    )
    return lines.map(line => line.map(padded).join('  ').trimEnd()).join('\n')
  }
}

/** Formats the rows of a query that ran with `asText`. */
export function textTable(
  columns: readonly Column[],
  rows: Record<string, unknown>[],
  charsMax: number,
): string {
  const cellOf = (value: unknown): string =>
    typeof value === 'string' ? printable(cut(value, charsMax)) : 'NULL'
  return plainPages(columns)(rows.map(row => columns.map(({ name }) => cellOf(row[name]))))
}
