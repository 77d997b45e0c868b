import { inspect } from 'node:util'
import { maxOf } from '../../../base/arrays.ts'
import { truncate } from '../../../base/printable.ts'
import { isTemporal } from '../../../base/values/temporal.ts'
import { counted } from '../../../base/units.ts'
import { NOTEBOOK } from '../config.ts'
import { element, NO_FORMULAS, remark, type Markup } from './markup.ts'
import { type Bundle } from './showable.ts'

type Row = Record<string, unknown>

interface TableOptions {
  /** @default the keys of the rows that are shown */
  columns?: readonly string[] | undefined
  /** Numeric columns that arrive as strings to preserve their precision. */
  numeric?: readonly string[]
  /** The type of each column, for a second line of the head. */
  types?: readonly string[] | undefined
  /** The note for omitted rows. @default their count */
  moreRows?: string
}

export function isRow(value: unknown): value is Row {
  if (typeof value !== 'object' || value === null) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === Object.prototype || prototype === null
}

/** True for an array that begins with plain objects, as far as a table shows it. */
export function isRows(value: unknown): value is Row[] {
  if (!Array.isArray(value)) return false
  const first: unknown[] = Array.from(value.slice(0, NOTEBOOK.tableRowsMax))
  return first.every(isRow) && first.some(row => Object.keys(row).length > 0)
}

/** The first rows as a table, in HTML and as text, with a note of what is left out. */
export function rowsBundle(all: readonly Row[], options: TableOptions = {}): Bundle {
  const rows = all.slice(0, NOTEBOOK.tableRowsMax)
  const names = options.columns ?? [...new Set(rows.flatMap(row => Object.keys(row)))]
  const columns = names
    .slice(0, NOTEBOOK.tableColumnsMax)
    .map((name, at) => columnOf(name, options.types?.[at], rows, options))
  const head = options.types === undefined ? [0] : [0, 1]
  const notes = [
    ...(rows.length === 0 ? ['no rows'] : []),
    ...(all.length > rows.length ? [options.moreRows ?? counted(all.length - rows.length, 'more row')] : []),
    ...(names.length > columns.length ? [counted(names.length - columns.length, 'more column')] : []),
  ]
  const htmlLine = (tag: string, line: number): Markup =>
    element(
      'tr',
      {},
      columns.map(({ texts, side }) => element(tag, { style: `text-align:${side}` }, texts[line])),
    )
  const textLine = (line: number): string =>
    columns
      .map(({ texts, side, width }) => texts[line]?.[side === 'right' ? 'padStart' : 'padEnd'](width))
      .join('  ')
      .trimEnd()
  const table = element(
    'table',
    {},
    element(
      'thead',
      {},
      head.map(line => htmlLine('th', line)),
    ),
    element(
      'tbody',
      {},
      rows.map((_, i) => htmlLine('td', i + head.length)),
    ),
  )
  return {
    'text/html': element('div', { class: NO_FORMULAS }, table, notes.map(remark)).text,
    'text/plain': [...head.map(textLine), ...rows.map((_, i) => textLine(i + head.length)), ...notes].join(
      '\n',
    ),
  }
}

/** The texts begin with the column's name, and its type if it has one. */
function columnOf(
  name: string,
  type: string | undefined,
  rows: readonly Row[],
  { numeric = [] }: TableOptions,
): { texts: string[]; side: 'left' | 'right'; width: number } {
  const values = rows.map(row => (Object.hasOwn(row, name) ? row[name] : undefined))
  const isNumeric =
    numeric.includes(name) ||
    values.every(value => value == null || typeof value === 'number' || typeof value === 'bigint')
  const texts = [name, ...(type === undefined ? [] : [type]), ...values].map(value =>
    truncate(textOf(value), NOTEBOOK.tableCharsMax).replaceAll(/\r?\n/g, '↵'),
  )
  return { texts, side: isNumeric ? 'right' : 'left', width: maxOf(texts.map(text => text.length)) }
}

/** Formats a value for a table cell or a label. */
export function textOf(value: unknown): string {
  if (value === undefined) return ''
  if (typeof value === 'string' || typeof value === 'bigint') return String(value)
  if (value instanceof Date) return inspect(value).replace('T00:00:00.000Z', '')
  if (isTemporal(value)) return value.toJSON()
  return inspect(value, { breakLength: Infinity, compact: true })
}
