import { randomUUID } from 'node:crypto'
import { appendFileSync, writeFileSync } from 'node:fs'
import { badContent } from '../../base/content/bad-content.ts'
import { readDeletedRows } from '../../rdd/io/formats/parquet/deleted-rows.ts'
import { encodeVector, VECTOR_FILE_VERSION } from '../../rdd/io/formats/parquet/vector-encoding.ts'
import type { FolderStart, MarkedFile } from '../../rdd/plan/fragment.ts'
import type { WrittenVectors } from '../delta/write/written-vectors.ts'
import { vectorFileName } from '../delta/log/deletion-vectors.ts'
import type { Database } from '../duckdb/database.ts'
import type { FragmentHost } from '../duckdb/fragment-host.ts'
import { takePieces } from './written-files.ts'

/** A word's number takes 4 bytes, and its bits 8. */
const WORD_BYTES = 12
/** The words that are fetched from DuckDB at once, unless one file has more. */
const FETCHED_WORDS = 100_000

/**
 * Writes one file with the new deletion vectors of a task's data files, and yields its content.
 * @param sql Gives each data file's path, and the rows to delete as a list of `{ word, bits }`. A word has 64 rows, of
 * which the first is its highest bit.
 */
export async function* savedVectors(
  database: Database,
  sql: string,
  files: readonly MarkedFile[],
  host: FragmentHost,
): AsyncGenerator<readonly [Uint8Array | FolderStart], void> {
  const byPath = new Map(files.map(file => [file.path, file]))
  const written: WrittenVectors = { id: randomUUID(), vectors: [] }
  const local = database.newPath()
  writeFileSync(local, Uint8Array.of(VECTOR_FILE_VERSION), { flag: 'wx' })
  let offset = 1
  for await (const [path, words] of wordsByFile(database, sql)) {
    const { stored, sizeBytes, cardinality } = encodeVector(await maskOf(byPath.get(path)!, words, host))
    appendFileSync(local, stored)
    written.vectors.push({ path, offset, sizeBytes, cardinality })
    offset += stored.length
  }
  if (written.vectors.length === 0) return
  yield [
    { name: vectorFileName(written.id), values: [], statistics: { rows: 0, json: JSON.stringify(written) } },
  ]
  for (const piece of takePieces(local)) yield [piece]
}

/** A table can spill, so the task holds the words of only a few files. */
async function* wordsByFile(
  database: Database,
  sql: string,
): AsyncGenerator<[path: string, words: Buffer], void> {
  const hex = `array_to_string(list_transform(words, lambda w: printf('%08x', w.word) || lpad(hex(w.bits), 16, '0')), '')`
  await database.run(
    `CREATE OR REPLACE TEMP TABLE __words AS SELECT file, len(words) AS count, ${hex} AS hex FROM (${sql}) AS __q(file, words)`,
  )
  const batches = await database.rows<[bigint, bigint]>(
    `SELECT min(id), max(id) FROM (SELECT rowid AS id, sum(count) OVER (ORDER BY rowid) AS total FROM __words) GROUP BY total // ${FETCHED_WORDS}`,
  )
  for (const [first, last] of batches) {
    const rows = await database.rows<[string, string]>(
      `SELECT file, hex FROM __words WHERE rowid BETWEEN ${first} AND ${last}`,
    )
    for (const [path, words] of rows) yield [path, Buffer.from(words, 'hex')]
  }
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
