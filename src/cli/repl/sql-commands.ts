import type { Mesh } from '../../node/index.ts'
import { listTables } from '../sql/list-tables.ts'
import { printable, showRows } from '../sql/show-rows.ts'
import { table } from '../terminal/table.ts'
import { note, print } from '../terminal/terminal.ts'

/** `.sql` */
export async function showQuery(mesh: Mesh, text: string, signal: AbortSignal): Promise<void> {
  await showRows(mesh.sql(text, { asText: true }), {
    signal,
    more: 'await mesh.sql(`…`).collect() gives all',
  })
}

/** `.tables` */
export async function showTables(mesh: Mesh, signal: AbortSignal): Promise<void> {
  const rows = (await listTables(mesh, signal)).map(({ name, source, columns }) =>
    [name, source, columns].map(printable),
  )
  if (rows.length > 0) print(table([{ title: 'table' }, { title: 'of' }, { title: 'columns' }], rows))
  else
    note(
      `no table has a name yet: mesh.registerTable('sales', '/sales') gives one, and .sql from '/sales' needs none`,
    )
}

/** A query of several lines ends with a semicolon, which a comment may follow. */
export function isQueryEnded(lines: string): boolean {
  const code = lines.replace(/'[^']*'?|"[^"]*"?|--.*|\/\*[^]*?(?:\*\/|$)/g, '')
  return code.trimEnd().endsWith(';')
}
