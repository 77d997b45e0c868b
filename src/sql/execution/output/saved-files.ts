import { rmSync } from 'node:fs'
import type { FolderStart, FragmentOutput } from '../../../rdd/plan/fragment.ts'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import type { Database } from '../../duckdb/database.ts'
import type { FragmentHost } from '../../duckdb/fragment-host.ts'
import { limitedCopy, streamedCopy } from './result-copies.ts'
import { fileStatistics } from '../../duckdb/parquet/file-statistics.ts'
import { renamed } from '../../duckdb/sql-text.ts'
import { rowsByFolder } from './rows-by-folder.ts'
import { takePieces, writeSaved, type WriteBuffers } from './written-files.ts'
import { partName } from '../../../rdd/plan/detached-job.ts'
import { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { splitFile } from '../../../rdd/io/formats/parquet/rewrite/split-file.ts'

/** The approximate size of a table's largest file, which bounds what a change of one row rewrites. */
export const TABLE_FILE_BYTES = 128 * 2 ** 20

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
  { partition, fileBytesMax, sendFilePiece }: FragmentHost,
  buffers: WriteBuffers | undefined,
): AsyncGenerator<readonly [Uint8Array | FolderStart], number> {
  const stored = columns.slice(0, columns.length - partitionBy.length)
  const limited = fileBytesMax === undefined ? undefined : limitedCopy(database, fileBytesMax)
  const copy = sendFilePiece === undefined ? limited : streamedCopy(database, sendFilePiece)
  const files =
    partitionBy.length === 0
      ? [{ sql: `FROM ${renamed(sql, columns)}`, values: [] }]
      : await rowsByFolder(database, sql, stored, partitionBy, buffers)
  let total = 0
  for (const { sql: query, values } of files) {
    const { path, rows } = await writeSaved(database, query, options, buffers, copy)
    total += rows
    if (statistics) {
      if (rows > 0)
        yield* tableFiles(
          splitFile(path, TABLE_FILE_BYTES, () => database.newPath()),
          stored,
          values,
          partition,
        )
      rmSync(path, { force: true })
      continue
    }
    if (partitionBy.length > 0) yield [{ values }]
    for (const piece of takePieces(path)) yield [piece]
  }
  return total
}

async function* tableFiles(
  paths: AsyncIterable<string>,
  columns: readonly TypedColumn[],
  values: FolderStart['values'],
  partition: number,
): AsyncGenerator<readonly [Uint8Array | FolderStart], void> {
  let at = 0
  for await (const path of paths) {
    yield [tableFileStart(await ParquetFooter.readLocal(path), columns, values, partition, at++)]
    for (const piece of takePieces(path)) yield [piece]
  }
}

/** The names of a task's files sort in the order of their rows: `part-00003.parquet`, `part-00003_00001.parquet`. */
export function tableFileStart(
  footer: ParquetFooter,
  columns: readonly TypedColumn[],
  values: FolderStart['values'],
  partition: number,
  index: number,
): FolderStart {
  const name = partName(partition, index === 0 ? '.parquet' : `_${String(index).padStart(5, '0')}.parquet`)
  const rows = footer.groups.reduce((sum, group) => sum + group.rows, 0)
  return { name, values, statistics: { rows, json: fileStatistics(footer, columns) } }
}
