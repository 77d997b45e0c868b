import type { Mesh } from '../../node/index.ts'
import { listTables } from '../sql/list-tables.ts'
import { showResult } from '../sql/show-rows.ts'
import { table } from '../terminal/table.ts'
import { note, print } from '../terminal/terminal.ts'

/** `.sql` */
export async function showQuery(mesh: Mesh, text: string, signal: AbortSignal): Promise<void> {
  const show = { signal, more: 'await mesh.sql(`…`).collect() gives all' }
  await mesh.execute(text, { asText: true, signal, onResult: result => showResult(result, show) })
}

/** `.tables` */
export async function showTables(mesh: Mesh, signal: AbortSignal): Promise<void> {
  const tables = await listTables(mesh, signal)
  if (tables.length > 0)
    print(
      table(tables, [
        ['table', ({ name }) => name],
        ['of', ({ source }) => source],
        ['columns', ({ columns }) => columns],
      ]),
    )
  else
    note(
      `no table has a name yet: CREATE TABLE or mesh.registerTable('sales', '/sales') gives one, and .sql from '/sales' needs none`,
    )
}

/** A query of several lines ends with a semicolon, which a comment may follow. */
export function isQueryEnded(lines: string): boolean {
  const code = lines.replace(/'[^']*'?|"[^"]*"?|--.*|\/\*[^]*?(?:\*\/|$)/g, '')
  return code.trimEnd().endsWith(';')
}
