import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { TASK_FOLDERS_MAX, tooManyFolders } from '../../../rdd/plan/inputs/sink-chunks.ts'
import { VARCHAR, type TypedColumn } from '../../../rows/types/data-type.ts'
import type { Database } from '../../duckdb/database.ts'
import { decodedColumn, encodedColumn, isExchangeable } from '../../duckdb/exchange-types.ts'
import { identifier, nameList, reader, renamed } from '../../duckdb/sql-text.ts'
import { exchangeFormat, UNBUFFERED, writeFile, type WriteBuffers } from './written-files.ts'

/** The rows of one file, and its values of the partition columns. */
interface FileRows {
  sql: string
  values: (string | null)[]
}

/** Groups the rows of a partitioned save. @param sql Gives the stored columns, and then the partition columns as text. */
export function rowsByFolder(
  database: Database,
  sql: string,
  stored: readonly TypedColumn[],
  partitionBy: readonly string[],
  buffers: WriteBuffers | undefined,
): Promise<FileRows[]> {
  return buffers?.hasLongRows && stored.every(({ type }) => isExchangeable(type))
    ? spilledByFolder(database, sql, stored, partitionBy, buffers)
    : sortedByFolder(database, sql, stored, partitionBy)
}

/** Long rows go to temporary files, because a sort would return them in full vectors. */
async function spilledByFolder(
  database: Database,
  sql: string,
  stored: readonly TypedColumn[],
  partitionBy: readonly string[],
  buffers: WriteBuffers,
): Promise<FileRows[]> {
  const data = stored.map(({ type }, at) => ({ name: `c${at}`, type }))
  const keys = partitionBy.map((_, at) => ({ name: `k${at}`, type: VARCHAR }))
  const columns = [...data, ...keys]
  // The values themselves may be too long for a path, or differ only in case.
  const digest = `sha256(to_json([${nameList(keys)}]))`
  await database.set('partitioned_write_flush_threshold', String(buffers.flushRows))
  const { path, rows } = await writeFile(
    database,
    `SELECT ${digest} AS folder, ${columns.map(encodedColumn).join(', ')} FROM ${renamed(sql, columns)}`,
    [...exchangeFormat(columns, buffers), 'partition_by (folder)'],
    UNBUFFERED,
  )
  const folders = rows === 0 ? [] : pathsIn(path)
  if (folders.length > TASK_FOLDERS_MAX) throw tooManyFolders(partitionBy)
  const files: FileRows[] = []
  for (const folder of folders) {
    const from = reader('parquet', pathsIn(folder), [])
    const [values = []] = await database.rows<FileRows['values']>(
      `SELECT ${nameList(keys)} FROM ${from} LIMIT 1`,
    )
    files.push({
      sql: `FROM ${renamed(`SELECT ${data.map(decodedColumn).join(', ')} FROM ${from}`, stored)}`,
      values,
    })
  }
  return files
}

/** DuckDB numbers the files of a folder without leading zeros. */
function pathsIn(folder: string): string[] {
  return readdirSync(folder)
    .sort()
    .sort((a, b) => a.length - b.length)
    .map(name => join(folder, name))
}

/**
 * Buffers the rows in a sorted table, which can spill. DuckDB's partitioned COPY would buffer a row group for each of a
 * hundred open files, and start a new file whenever it reopens one.
 */
async function sortedByFolder(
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
