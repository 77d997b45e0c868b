import { toWire } from '../base/index.ts'
import type { Mesh } from '../node/index.ts'
import { shortenedText } from '../node/shorten-error.ts'

export interface ListedTable {
  name: string
  type: 'table' | 'view'
  columns: readonly { name: string; type: string }[]
  /** Why its columns cannot be read. */
  error?: string
}

const LOOKUPS_AT_ONCE = 16

/** What SHOW ALL TABLES lists, without its job: that would wait for a free worker, and fill the job history. */
export async function listStoredTables(mesh: Mesh, signal: AbortSignal): Promise<ListedTable[]> {
  const describe = async ({ name, type }: Pick<ListedTable, 'name' | 'type'>): Promise<ListedTable> => {
    try {
      return { name, type, columns: await mesh.table(name, { meshOnly: true }).columns({ signal }) }
    } catch (error) {
      signal.throwIfAborted()
      return { name, type, columns: [], error: shortenedText(toWire(error).message) }
    }
  }
  const names = await mesh.storedTables({ signal })
  const tables: ListedTable[] = []
  for (let at = 0; at < names.length; at += LOOKUPS_AT_ONCE)
    tables.push(...(await Promise.all(names.slice(at, at + LOOKUPS_AT_ONCE).map(describe))))
  return tables
}
