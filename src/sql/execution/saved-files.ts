import { rmSync } from 'node:fs'
import { TASK_FOLDERS_MAX, tooManyFolders } from '../../rdd/plan/inputs/sink-chunks.ts'
import type { FolderStart, FragmentOutput } from '../../rdd/plan/fragment.ts'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import type { Database } from '../duckdb/database.ts'
import { withNegativeZeros } from './negative-zeros.ts'
import { fileStatistics } from '../duckdb/parquet/file-statistics.ts'
import { identifier, renamed } from '../duckdb/sql-text.ts'
import { takePieces, writeSaved, type WriteBuffers } from './written-files.ts'

/** The rows of one file, and its values of the partition columns. */
interface FileRows {
  sql: string
  values: (string | null)[]
}

/**
 * Writes a task's rows as files, and yields their contents.
 * @param columns The data columns, followed by the partition columns as text.
 * @returns the number of rows
 */
export async function* savedFiles(
  database: Database,
  sql: string,
  columns: readonly TypedColumn[],
  { options, partitionBy = [], statistics = false }: Extract<FragmentOutput, { kind: 'file' }>,
  buffers: WriteBuffers | undefined,
): AsyncGenerator<readonly [Uint8Array | FolderStart], number> {
  const stored = columns.slice(0, columns.length - partitionBy.length)
  const write = (query: string, more: readonly string[]): ReturnType<typeof writeSaved> =>
    writeSaved(database, query, [...options, ...more], buffers)
  const files =
    partitionBy.length === 0
      ? [{ sql: `FROM ${renamed(sql, columns)}`, values: [] }]
      : await rowsByFolder(database, sql, stored, partitionBy)
  let total = 0
  for (const { sql: query, values } of files) {
    const { path, rows } = await (options.includes(`format 'parquet'`)
      ? withNegativeZeros(query, stored, write)
      : write(query, []))
    total += rows
    if (statistics && rows === 0) {
      rmSync(path)
      break
    }
    if (statistics) yield [{ values, statistics: { rows, json: await fileStatistics(path, stored) } }]
    else if (partitionBy.length > 0) yield [{ values }]
    for (const piece of takePieces(path)) yield [piece]
  }
  return total
}

/**
 * Buffers the rows in a sorted table, which can spill. DuckDB's partitioned COPY would buffer a row group for each of a
 * hundred open files, and start a new file whenever it reopens one.
 */
async function rowsByFolder(
  database: Database,
  sql: string,
  stored: readonly TypedColumn[],
  partitionBy: readonly string[],
): Promise<FileRows[]> {
  // Numbered, so that none hides `rowid`.
  const numbered = [...stored, ...partitionBy].map((_, at) => `c${at}`)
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
  return folders.map(([first, last, ...values]) => ({
    sql: `SELECT ${items} FROM __saved WHERE __saved.rowid BETWEEN ${first} AND ${last}`,
    values,
  }))
}
