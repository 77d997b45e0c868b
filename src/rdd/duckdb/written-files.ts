import { closeSync, existsSync, openSync, readdirSync, readSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Column, Cut, ExchangeSizes } from '../plan/fragment.ts'
import { keepingZeros, packed } from './carried-types.ts'
import type { Database } from './database.ts'
import { literal } from './sql-text.ts'

/** What fragments write: the buckets of exchanges, and saved files. */

const PIECE_BYTES = 1 << 20
/** The second version's encodings make files as small as compression would, in less time. */
const EXCHANGE_FORMAT = [
  'format parquet',
  'parquet_version v2',
  'compression uncompressed',
  'write_bloom_filter false',
]
/** DuckDB holds a row group for each bucket: so many rows of all together, within its own default for one. */
const HELD_ROWS = { all: 500_000, min: 8_192, max: 122_880 } as const

export interface WrittenExchange {
  rows: number
  files: { bucket: number; path: string }[]
}

export async function writeFile(
  database: Database,
  sql: string,
  options: readonly string[],
): Promise<{ path: string; rows: number }> {
  const path = database.newPath()
  return { path, rows: await database.run(`COPY (${sql}) TO ${literal(path)} (${options.join(', ')})`) }
}

/** @param from An item of FROM with these columns. */
export async function writeExchange(
  database: Database,
  from: string,
  columns: readonly Column[],
  cut: Cut,
  partition: number,
): Promise<WrittenExchange> {
  const items = columns.map(packed).join(', ')
  const format = [...EXCHANGE_FORMAT, ...keepingZeros(columns)]
  const uncut = async (source: string, bucket: number): Promise<WrittenExchange> => {
    const { path, rows } = await writeFile(database, `SELECT ${items} FROM ${source}`, format)
    return { rows, files: rows === 0 ? [] : [{ bucket, path }] }
  }
  if (cut.by !== 'hash') return uncut(from, cut.by === 'part' ? partition : 0)
  let source = from
  if (cut.rowsMin > 0) {
    source = '__counted'
    await database.run(`CREATE OR REPLACE TEMP TABLE ${source} AS FROM ${from}`)
    const [counted] = await database.rows<[bigint]>(`SELECT count(*) FROM ${source}`)
    if (counted![0] < cut.rowsMin) return uncut(source, cut.buckets)
  }
  const groupRows = Math.min(HELD_ROWS.max, Math.max(HELD_ROWS.min, Math.floor(HELD_ROWS.all / cut.buckets)))
  const { path, rows } = await writeFile(
    database,
    `SELECT (${cut.hash} % ${cut.buckets})::INTEGER AS __bucket, ${items} FROM ${source}`,
    [...format, 'partition_by (__bucket)', `row_group_size ${groupRows}`],
  )
  const files = Array.from({ length: cut.buckets }, (_, bucket) => {
    const folder = join(path, `__bucket=${bucket}`)
    const names = existsSync(folder) ? readdirSync(folder).sort() : []
    return names.map(name => ({ bucket, path: join(folder, name) }))
  })
  return { rows, files: files.flat() }
}

/** The pairs of the shuffle that carries the files. */
export function* exchangePairs(
  { rows, files }: WrittenExchange,
  sizesBucket: number,
): Generator<[number, Uint8Array | ExchangeSizes], void> {
  let bytes = 0
  for (const { bucket, path } of files) {
    for (const piece of takePieces(path)) {
      bytes += piece.length
      yield [bucket, piece]
    }
    yield [bucket, new Uint8Array()]
  }
  yield [sizesBucket, { rows, bytes, filled: files.map(({ bucket }) => bucket) }]
}

/** Reads a file and removes it. */
export function* takePieces(path: string): Generator<Uint8Array, void> {
  const descriptor = openSync(path, 'r')
  try {
    for (let left = statSync(path).size; left > 0;) {
      const piece = new Uint8Array(Math.min(left, PIECE_BYTES))
      const read = readSync(descriptor, piece)
      if (read === 0) throw new Error(`${path} ends ${left} bytes early`)
      left -= read
      yield piece.subarray(0, read)
    }
  } finally {
    closeSync(descriptor)
    rmSync(path, { force: true })
  }
}
