import { TASK_FOLDERS_MAX, tooManyFolders } from '../plan/inputs/file-pieces.ts'
import type { Column, FolderStart } from '../plan/fragment.ts'
import type { Database } from './database.ts'
import { identifier } from './sql-text.ts'
import { takePieces, writeSaved, type Buffers } from './written-files.ts'

/**
 * Writes one file for each value of the partition columns. The rows wait in a sorted table, which DuckDB spills to disk. Its own
 * partitioned COPY would hold a row group for each of a hundred open files, and begin a new file whenever it reopens one.
 * @param columns Those of the files, followed by the partition columns as text.
 */
export async function* folderFiles(
  database: Database,
  sql: string,
  columns: readonly Column[],
  { options, partitionBy }: { options: readonly string[]; partitionBy: readonly string[] },
  buffers: Buffers | undefined,
): AsyncGenerator<readonly [Uint8Array | FolderStart], void> {
  // Numbered, so that none hides `rowid`.
  const numbered = columns.map((_, at) => `c${at}`)
  const stored = columns.slice(0, -partitionBy.length)
  // As bytes, keys are compared without a collation.
  const keys = numbered.slice(stored.length).map(name => `encode(${name})`)
  await database.run(
    `CREATE OR REPLACE TEMP TABLE __saved AS SELECT ${numbered.join(', ')} ` +
      `FROM (SELECT *, row_number() OVER () AS n FROM (${sql}) AS __q(${numbered.join(', ')})) ORDER BY ${keys.join(', ')}, n`,
  )
  const folders = await database.rows<[bigint, bigint, ...(string | null)[]]>(
    `SELECT min(rowid), max(rowid), ${keys.map(key => `decode(${key})`).join(', ')} FROM __saved ` +
      `GROUP BY ${keys.join(', ')} ORDER BY 1 LIMIT ${TASK_FOLDERS_MAX + 1}`,
  )
  if (folders.length > TASK_FOLDERS_MAX) throw tooManyFolders(partitionBy)
  const items = stored.map(({ name }, at) => `c${at} AS ${identifier(name)}`).join(', ')
  for (const [first, last, ...values] of folders) {
    const rows = `SELECT ${items} FROM __saved WHERE __saved.rowid BETWEEN ${first} AND ${last}`
    const path = await writeSaved(database, rows, options, buffers)
    yield [{ values }]
    for (const piece of takePieces(path)) yield [piece]
  }
}
