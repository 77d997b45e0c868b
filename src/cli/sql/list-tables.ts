import { toWire } from '../../base/errors.ts'
import type { Mesh } from '../../node/index.ts'

export interface ListedTable {
  name: string
  source: string
  /** Names and types, or why the table cannot be read. */
  columns: string
}

/** The tables that a session has registered. */
export async function listTables(mesh: Mesh, signal: AbortSignal): Promise<ListedTable[]> {
  const listed: ListedTable[] = []
  for (const { name, source } of mesh.tables())
    listed.push({ name, source, columns: await columnsOf(mesh, name, signal) })
  return listed
}

async function columnsOf(mesh: Mesh, table: string, signal: AbortSignal): Promise<string> {
  try {
    const columns = await mesh.sql(`from "${table.replaceAll('"', '""')}"`).columns({ signal })
    return columns.map(({ name, type }) => `${name} ${type}`).join(', ')
  } catch (error) {
    signal.throwIfAborted()
    return toWire(error).message
  }
}
