import { createRequire } from 'node:module'
import { stripVTControlCharacters } from 'node:util'
import type * as StringWidth from 'string-width'
import { truncateToFit } from '../../base/printable.ts'
import { asOneLine } from './own-colors.ts'
import { colors } from './terminal.ts'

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
const GAP = 2
/** Characters of one column each, such as those of the `×3` in each line of a listing. */
const LATIN = /^[ -~À-ÿ]*$/

let stringWidth: typeof StringWidth | undefined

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
    lines.reduce((most, line) => Math.max(most, widthOf(line[at]!)), widthOf(title)),
  )
  return foldedInto(widths, width)
    .map(shown => {
      const before = shown.slice(0, -1).reduce((sum, at) => sum + widths[at]! + GAP, 0)
      const fitted = (line: readonly string[], at: number): string => {
        const [, , layout] = columns[at]!
        return layout === 'cut' ? cut(line[at]!, width - before) : line[at]!
      }
      const drawn = (cellOf: (at: number) => string): string =>
        shown
          .map(at => padded(cellOf(at), widths[at]!, columns[at]![2] === 'right'))
          .join(' '.repeat(GAP))
          .trimEnd()
      const titles = drawn(at => columns[at]![0] && colors.dim(columns[at]![0]))
      return [titles, ...lines.map(line => drawn(at => fitted(line, at)))].join('\n')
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
  return plain.length <= width ? text : truncateToFit(plain, width)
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

function padded(text: string, width: number, isRight: boolean): string {
  const spaces = ' '.repeat(Math.max(0, width - widthOf(text)))
  return isRight ? spaces + text : text + spaces
}

/** string-width is slow to load and to segment a text, so only other characters need it. */
function widthOf(text: string): number {
  if (LATIN.test(text)) return text.length
  const plain = stripVTControlCharacters(text)
  if (LATIN.test(plain)) return plain.length
  stringWidth ??= loadStringWidth()
  return stringWidth.default(text)
}

function loadStringWidth(): typeof StringWidth {
  return createRequire(import.meta.url)('string-width')
}
