import { inspect } from 'node:util'
import { printable } from '../../base/printable.ts'
import type { Column } from '../../rdd/plan/fragment.ts'
import { cut } from '../../rdd/plan/traces/query-trace.ts'
import { isNumeric, type DataType } from '../../rows/types/data-type.ts'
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

/** The values that are short anyway, and that would mislead without their last digits, exponent or offset. */
const UNCUT: readonly DataType['kind'][] = [
  'integer',
  'float',
  'decimal',
  'date',
  'time',
  'timetz',
  'timestamp',
  'timestamptz',
  'interval',
]

/** Formats rows of text. Only a stored result with types that Parquet lacks has other values. */
export function textTable(
  columns: readonly Column[],
  rows: Record<string, unknown>[],
  charsMax: number,
): string {
  const limits = columns.map(({ type }) => (UNCUT.includes(parseSqlType(type).kind) ? Infinity : charsMax))
  const cellOf = (value: unknown, at: number): string => {
    if (value === null) return 'NULL'
    return printable(
      cut(typeof value === 'string' ? value : inspect(value, { breakLength: Infinity }), limits[at]),
    )
  }
  return plainPages(columns)(rows.map(row => columns.map(({ name }, at) => cellOf(row[name], at))))
}
