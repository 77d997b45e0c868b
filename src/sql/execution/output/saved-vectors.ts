import { randomUUID } from 'node:crypto'
import { appendFileSync, writeFileSync } from 'node:fs'
import { badContent } from '../../../base/content/bad-content.ts'
import { readDeletedRows } from '../../../rdd/io/formats/parquet/delta/deleted-rows.ts'
import { encodeVector, VECTOR_FILE_VERSION } from '../../../rdd/io/formats/parquet/delta/vector-encoding.ts'
import type { FolderStart, MarkedFile } from '../../../rdd/plan/fragment.ts'
import type { WrittenVectors } from '../../delta/write/written-vectors.ts'
import { vectorFileName } from '../../delta/log/deletion-vectors.ts'
import type { Database } from '../../duckdb/database.ts'
import type { FragmentHost } from '../../duckdb/fragment-host.ts'
import { takePieces } from './written-files.ts'

/** A word's number takes 4 bytes, and its bits 8. */
const WORD_BYTES = 12
/** The words that are fetched from DuckDB at once. */
const FETCHED_WORDS = 100_000

/**
 * Writes one file with the new deletion vectors of a task's data files, and yields its content.
 * @param sql Gives each data file's index in `files`, and the rows to delete as a list of `{ word, bits }`. A word has 64
 * rows, of which the first is its highest bit.
 */
export async function* savedVectors(
  database: Database,
  sql: string,
  files: readonly MarkedFile[],
  host: FragmentHost,
): AsyncGenerator<readonly [Uint8Array | FolderStart], void> {
  const written: WrittenVectors = { id: randomUUID(), vectors: [] }
  const local = database.newPath()
  writeFileSync(local, Uint8Array.of(VECTOR_FILE_VERSION), { flag: 'wx' })
  let offset = 1
  let markedRows = 0
  for await (const [index, words] of wordsByFile(database, sql)) {
    const file = files[index]!
    const { stored, sizeBytes, cardinality } = encodeVector(await maskOf(file, words, host))
    appendFileSync(local, stored)
    written.vectors.push({ path: file.path, offset, sizeBytes, cardinality })
    offset += stored.length
    markedRows += cardinality - (file.deletionVector?.cardinality ?? 0)
  }
  host.countSaved?.(markedRows)
  if (written.vectors.length === 0) return
  yield [
    { name: vectorFileName(written.id), values: [], statistics: { rows: 0, json: JSON.stringify(written) } },
  ]
  for (const piece of takePieces(local)) yield [piece]
}

/** A table can spill, so the task holds the words of only one file. */
async function* wordsByFile(
  database: Database,
  sql: string,
): AsyncGenerator<[index: number, words: Buffer], void> {
  await database.run(
    `CREATE OR REPLACE TEMP TABLE __words AS SELECT file::INTEGER AS file, unnest(words, recursive := true)
      FROM (${sql}) AS __q(file, words) ORDER BY file`,
  )
  let current: { index: number; pieces: Buffer[] } | undefined
  for (let first = 0; ; first += FETCHED_WORDS) {
    const rows = await database.rows<[number, string]>(
      `SELECT file, string_agg(printf('%08x%016x', word, bits), '') FROM __words
        WHERE rowid >= ${first} AND rowid < ${first + FETCHED_WORDS} GROUP BY file ORDER BY file`,
    )
    if (rows.length === 0) break
    for (const [index, hex] of rows) {
      if (current?.index !== index) {
        if (current !== undefined) yield [current.index, Buffer.concat(current.pieces)]
        current = { index, pieces: [] }
      }
      current.pieces.push(Buffer.from(hex, 'hex'))
    }
  }
  if (current !== undefined) yield [current.index, Buffer.concat(current.pieces)]
}

/** The rows that were deleted before, and the new ones. @throws BAD_CONTENT */
async function maskOf(
  { path, rows, deletionVector }: MarkedFile,
  words: Buffer,
  host: FragmentHost,
): Promise<Buffer> {
  const count = 64 * Math.ceil(rows / 64)
  const mask =
    deletionVector === undefined
      ? Buffer.alloc(count / 8)
      : (await readDeletedRows(path, deletionVector, host))(0, count)
  for (let at = 0; at < words.length; at += WORD_BYTES) {
    const start = 8 * words.readUInt32BE(at)
    if (start >= mask.length)
      throw badContent(path, `it has more than the ${rows} rows that the Delta log says`)
    for (let byte = 0; byte < 8; byte++) mask[start + byte]! |= words[at + 4 + byte]!
  }
  return mask
}
