import { printable } from '../../base/printable.ts'
import { forTerminal } from '../terminal/own-colors.ts'
import { table as drawn, type Column } from '../terminal/table.ts'
import { colors, errorColors, note, print, printBytes } from '../terminal/terminal.ts'
import { counted, humanMs } from '../terminal/units.ts'
import type { StatementResult, Table } from '../../sql/client.ts'

const TERMINAL_ROWS = 100
/** Rows buffered to compute column widths. */
const PAGE_ROWS = 1_000
/** One long value must not make all later rows as long. */
const PADDED_CHARS_MAX = 120
const NUMBER_TYPE = /^(?:U?(?:TINY|SMALL|BIG|HUGE)INT|U?INTEGER|FLOAT|DOUBLE|DECIMAL\(\d+,\d+\))$/

interface ShowOptions {
  /** @default 100 on a terminal, else all */
  maxRows?: number | undefined
  /** A hint on how to get the omitted rows. */
  more: string
  /** Prints to stderr, because stdout is for other rows. Then the default of `maxRows` is 100. */
  isAside?: boolean
  signal: AbortSignal
}

/** Prints the result of a statement that ran with `asText`, in human-readable form. */
export async function showResult(
  { command, table, message }: StatementResult,
  options: ShowOptions,
): Promise<void> {
  if (table === undefined) note(printable(message))
  else if (command !== 'EXPLAIN') await showRows(table, options)
  else if (options.isAside === true) note(message)
  else print(message)
}

async function showRows(table: Table, options: ShowOptions): Promise<void> {
  const {
    isAside = false,
    maxRows = process.stdout.isTTY || isAside ? TERMINAL_ROWS : Infinity,
    more,
    signal,
  } = options
  const write = async (text: string): Promise<void> =>
    isAside ? note(text) : await printBytes(Buffer.from(`${forTerminal(text)}\n`))
  const startMs = performance.now()
  const columns = await table.columns({ signal })
  const titles = columns.map(({ name, type }): Column => ({
    title: printable(name),
    align: NUMBER_TYPE.test(type) ? 'right' : 'left',
  }))
  const rows =
    maxRows <= PAGE_ROWS ? await table.take(maxRows + 1, { signal }) : table.toLocalIterator({ signal })
  const draw = process.stdout.isTTY ? (some: string[][]) => drawn(titles, some) : plainPages(titles)
  const page: string[][] = []
  let count = 0
  for await (const row of rows) {
    signal.throwIfAborted()
    if (++count > maxRows) break
    if (page.length === PAGE_ROWS) await write(draw(page.splice(0)))
    page.push(columns.map(({ name }) => cellOf(row[name])))
  }
  await write(draw(page))
  if (count > maxRows) note(`only the first ${counted(maxRows, 'row')}${isAside ? '' : `: ${more}`}`)
  else if (process.stdout.isTTY)
    note(errorColors.dim(`${counted(count, 'row')}, ${humanMs(performance.now() - startMs)}`))
}

/**
 * Formats pages for a pipe, with one header. The terminal's table measures each character, which is too slow for many
 * rows.
 */
function plainPages(columns: readonly Column[]): (rows: string[][]) => string {
  let widths: number[] = []
  const padded = (cell: string, at: number): string =>
    columns[at]!.align === 'right' ? cell.padStart(widths[at]!) : cell.padEnd(widths[at]!)
  return rows => {
    const lines = widths.length === 0 ? [columns.map(({ title }) => title), ...rows] : rows
    widths = columns.map((_, at) =>
      Math.min(PADDED_CHARS_MAX, Math.max(widths[at] ?? 0, ...lines.map(line => line[at]!.length))),
    )
    return lines.map(line => line.map(padded).join('  ').trimEnd()).join('\n')
  }
}

function cellOf(value: unknown): string {
  if (typeof value === 'string') return printable(value)
  return process.stdout.isTTY ? colors.dim('NULL') : 'NULL'
}
