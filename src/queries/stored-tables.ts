import { toWire } from '../base/index.ts'
import type { Mesh } from '../node/index.ts'
import { shortenedText } from '../node/shorten-error.ts'
import { printColumns } from '../rows/types/duckdb-types.ts'
import { describeTables } from '../sql/serving.ts'

export interface ListedTable {
  name: string
  type: 'table' | 'view'
  columns: readonly { name: string; type: string }[]
  /** Why its columns cannot be read. */
  error?: string
}

/** What SHOW ALL TABLES lists, without its job: that would wait for a free worker, and fill the job history. */
export async function listStoredTables(mesh: Mesh, signal: AbortSignal): Promise<ListedTable[]> {
  const tables = await describeTables(mesh, await mesh.storedTables({ signal }), { meshOnly: true }, signal)
  return tables.map(({ name, type, ...found }) =>
    'error' in found
      ? { name, type, columns: [], error: shortenedText(toWire(found.error).message) }
      : { name, type, columns: printColumns(found.columns) },
  )
}
