import { stripVTControlCharacters } from 'node:util'
import Table from 'cli-table3'
import { asOneLine } from './own-colors.ts'
import { colors } from './terminal.ts'

const NO_LINES = {
  top: '',
  'top-mid': '',
  'top-left': '',
  'top-right': '',
  bottom: '',
  'bottom-mid': '',
  'bottom-left': '',
  'bottom-right': '',
  left: '',
  'left-mid': '',
  mid: '',
  'mid-mid': '',
  right: '',
  'right-mid': '',
  middle: '  ',
}

type Cell = string | number | undefined

/**
 * A column's title, its cell for a row, and how the cells are laid out: `right` aligns them to the right, and `cut`
 * truncates those of the last column at the terminal's width. An undefined cell is empty.
 */
export type Column<Row> = [
  title: string,
  cell: (row: Row, index: number) => Cell,
  layout?: 'left' | 'right' | 'cut',
]

/** Between two columns. */
const GAP = NO_LINES.middle.length

/**
 * A borderless table, which awk can parse. Columns that exceed the terminal's width wrap into a further table that
 * repeats the first column.
 * @param options.width in characters. @default the terminal's width, or unlimited without a terminal
 */
export function table<Row>(
  rows: readonly Row[],
  columns: readonly Column<Row>[],
  { width = process.stdout.columns ?? Infinity }: { width?: number } = {},
): string {
  const lines = rows.map((row, index) => columns.map(([, cell]) => asOneLine(String(cell(row, index) ?? ''))))
  const widths = columns.map(([title], at) =>
    Math.max(...[title, ...lines.map(line => line[at]!)].map(textWidth)),
  )
  return foldedInto(widths, width)
    .map(shown => {
      const before = shown.slice(0, -1).reduce((sum, at) => sum + widths[at]! + GAP, 0)
      const fitted = (line: readonly string[], at: number): string => {
        const [, , layout] = columns[at]!
        return layout === 'cut' ? cut(line[at]!, width - before) : line[at]!
      }
      return draw(
        shown.map(at => columns[at]!),
        lines.map(line => shown.map(at => fitted(line, at))),
      )
    })
    .join('\n\n')
}

/** A table without its empty columns. */
export function compactTable<Row>(rows: readonly Row[], columns: readonly Column<Row>[]): string {
  const filled = columns.filter(([, cell]) => rows.some((row, index) => (cell(row, index) ?? '') !== ''))
  return table(rows, filled)
}

function cut(text: string, width: number): string {
  const plain = stripVTControlCharacters(text)
  return plain.length <= width ? text : `${plain.slice(0, Math.max(0, width - 1))}…`
}

/** Groups column indexes into tables that fit the width. */
function foldedInto(widths: readonly number[], width: number): number[][] {
  const parts = [[0]]
  let taken = widths[0] ?? 0
  for (let at = 1; at < widths.length; at++) {
    const part = parts.at(-1)!
    taken += GAP + widths[at]!
    // A last column that is too long by itself, such as a path, is left to the terminal.
    if (taken > width && part.length > 1 && (widths[0] ?? 0) + GAP + widths[at]! <= width) {
      parts.push([0, at])
      taken = (widths[0] ?? 0) + GAP + widths[at]!
    } else part.push(at)
  }
  return parts
}

function textWidth(text: string): number {
  return stripVTControlCharacters(text).length
}

function draw<Row>(columns: readonly Column<Row>[], lines: readonly string[][]): string {
  const drawn = new Table({
    head: columns.map(([title]) => (title === '' ? '' : colors.dim(title))),
    colAligns: columns.map(([, , layout]) => (layout === 'right' ? 'right' : 'left')),
    chars: NO_LINES,
    style: { head: [], border: [], 'padding-left': 0, 'padding-right': 0 },
  })
  for (const line of lines) drawn.push(line)
  return drawn
    .toString()
    .split('\n')
    .map(line => line.trimEnd())
    .join('\n')
}
