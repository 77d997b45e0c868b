import { printable } from '../../base/printable.ts'
import { forTerminal } from '../terminal/own-colors.ts'
import { table as drawn, type Column } from '../terminal/table.ts'
import { colors, errorColors, note, print, printBytes } from '../terminal/terminal.ts'
import { counted, humanMs } from '../../base/units.ts'
import { plainPages, titleOf, type StatementResult, type Table } from '../../sql/client.ts'

const TERMINAL_ROWS = 100
/** Rows buffered to compute column widths. */
const PAGE_ROWS = 1_000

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
  const rows =
    maxRows <= PAGE_ROWS ? await table.take(maxRows + 1, { signal }) : table.toLocalIterator({ signal })
  const shown = columns
    .map(titleOf)
    .map(({ title, align }, at): Column<string[]> => [title, row => row[at], align])
  const draw = process.stdout.isTTY ? (some: string[][]) => drawn(some, shown) : plainPages(columns)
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

function cellOf(value: unknown): string {
  if (typeof value === 'string') return printable(value)
  return process.stdout.isTTY ? colors.dim('NULL') : 'NULL'
}
