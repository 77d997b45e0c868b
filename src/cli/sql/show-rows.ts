import type { Table } from '../../rdd/client.ts'
import { table as drawn, type Column } from '../table.ts'
import { colors, errorColors, note, printBytes } from '../terminal.ts'
import { counted, humanMs } from '../units.ts'

/** Rows that are aligned with each other, under one line of titles. A terminal gets one such page. */
const PAGE_ROWS = 100
const NUMBER_TYPE = /^(?:U?(?:TINY|SMALL|BIG|HUGE)INT|U?INTEGER|FLOAT|DOUBLE|DECIMAL\(\d+,\d+\))$/
const ESCAPES: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

interface ShowOptions {
  /** @default one page on a terminal, else all */
  maxRows?: number | undefined
  /** Tells how to get the rows that are left out. */
  more: string
  signal: AbortSignal
}

/** Prints the rows of a table that was made with `asText`, for people. */
export async function showRows(table: Table<Record<string, unknown>>, options: ShowOptions): Promise<void> {
  const { maxRows = process.stdout.isTTY ? PAGE_ROWS : Infinity, more, signal } = options
  const startMs = performance.now()
  const columns = await table.columns({ signal })
  const titles = columns.map(({ name, type }): Column => ({
    title: printable(name),
    align: NUMBER_TYPE.test(type) ? 'right' : 'left',
  }))
  const rows =
    maxRows <= PAGE_ROWS ? await table.take(maxRows + 1, { signal }) : table.toLocalIterator({ signal })
  const page: string[][] = []
  let count = 0
  for await (const row of rows) {
    signal.throwIfAborted()
    if (++count > maxRows) break
    if (page.length === PAGE_ROWS) await printBytes(Buffer.from(`${drawn(titles, page.splice(0))}\n\n`))
    page.push(columns.map(({ name }) => cellOf(row[name])))
  }
  await printBytes(Buffer.from(`${drawn(titles, page)}\n`))
  if (count > maxRows) note(`only the first ${counted(maxRows, 'row')}: ${more}`)
  else if (process.stdout.isTTY)
    note(errorColors.dim(`${counted(count, 'row')}, ${humanMs(performance.now() - startMs)}`))
}

function cellOf(value: unknown): string {
  return typeof value === 'string' ? printable(value) : colors.dim('NULL')
}

/** Control characters in data must neither break the lines of a table nor steer the terminal. */
export function printable(text: string): string {
  return text.replace(
    /\p{Cc}/gu,
    control => ESCAPES[control] ?? `\\x${control.charCodeAt(0).toString(16).padStart(2, '0')}`,
  )
}
