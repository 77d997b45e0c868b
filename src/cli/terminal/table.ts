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

export interface Column {
  title: string
  /** @default 'left' */
  align?: 'left' | 'right'
  /** For the last column: truncate text that exceeds the terminal's width. @default false */
  mayBeCut?: boolean
}

/** Between two columns. */
const GAP = NO_LINES.middle.length

/**
 * A borderless table, which awk can parse. Columns that exceed the terminal's width wrap into a further table that
 * repeats the first column.
 * @param options.width in characters. @default the terminal's width, or unlimited without a terminal
 */
export function table(
  columns: readonly Column[],
  cells: readonly (readonly string[])[],
  { width = process.stdout.columns ?? Infinity }: { width?: number } = {},
): string {
  const rows = cells.map(row => row.map(asOneLine))
  const widths = columns.map(({ title }, at) =>
    Math.max(...[title, ...rows.map(row => row[at] ?? '')].map(textWidth)),
  )
  return foldedInto(widths, width)
    .map(shown => {
      const before = shown.slice(0, -1).reduce((sum, at) => sum + widths[at]! + GAP, 0)
      const cell = (row: readonly string[], at: number): string =>
        columns[at]!.mayBeCut === true ? cut(row[at] ?? '', width - before) : (row[at] ?? '')
      return draw(
        shown.map(at => columns[at]!),
        rows.map(row => shown.map(at => cell(row, at))),
      )
    })
    .join('\n\n')
}

/** A table without its empty columns. */
export function compactTable(columns: readonly Column[], rows: readonly (readonly string[])[]): string {
  const shown = columns.map((_, index) => rows.some(row => row[index] !== ''))
  return table(
    columns.filter((_, index) => shown[index]),
    rows.map(row => row.filter((_, index) => shown[index])),
  )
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

function draw(columns: readonly Column[], rows: readonly (readonly string[])[]): string {
  const drawn = new Table({
    head: columns.map(({ title }) => (title === '' ? '' : colors.dim(title))),
    colAligns: columns.map(({ align }) => align ?? 'left'),
    chars: NO_LINES,
    style: { head: [], border: [], 'padding-left': 0, 'padding-right': 0 },
  })
  for (const row of rows) drawn.push([...row])
  return drawn
    .toString()
    .split('\n')
    .map(line => line.trimEnd())
    .join('\n')
}
