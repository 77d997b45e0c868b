import { StringDecoder } from 'node:string_decoder'
import { hookModules, importLibrary } from '../../repl/snippet-runtime.ts'
import { bundleOf } from '../display/bundle.ts'
import { html } from '../display/markup.ts'
import { plot } from '../display/plot.ts'
import { isRows, rowsBundle } from '../display/rows-table.ts'
import { Cell } from './cell.ts'

/** Shows a value in the middle of a cell, as the cell's last value would be shown. */
async function display(value: unknown): Promise<void> {
  const cell = Cell.current()
  await cell?.display(bundleOf(value, cell.signal))
}

/** Lets the cell's next output replace all that it has shown. */
function clear(): void {
  const cell = Cell.current()
  cell?.progress.onClear()
  cell?.output.clear()
}

/** What cells have in scope beside `mesh` and the package's exports. */
export const CELL_GLOBALS = { plot, display, html, clear }

/** Defines the package's exports and `CELL_GLOBALS`, and installs the module hooks. */
export function installCellGlobals(): void {
  importLibrary()
  Object.assign(globalThis, CELL_GLOBALS)
  hookModules()
}

/** Redirects stdout and stderr to the cells. The real streams go to Jupyter's terminal. */
export function captureOutput(): void {
  for (const name of ['stdout', 'stderr'] as const) {
    const decoder = new StringDecoder()
    // Otherwise the console would emit ANSI colour codes, which end up in the saved notebook.
    process[name].isTTY = false
    process[name].write = (chunk: string | Uint8Array, ...rest: unknown[]): boolean => {
      Cell.current()?.output.write(name, decoder.write(chunk))
      const done = rest.at(-1)
      if (typeof done === 'function') Reflect.apply(done, undefined, [null])
      return true
    }
  }
  const asText = console.table.bind(console)
  console.table = (rows: unknown, columns?: string[]): void => {
    if (isRows(rows)) Cell.current()?.output.display(rowsBundle(rows, { columns }))
    else asText(rows, columns)
  }
  console.clear = clear
}
