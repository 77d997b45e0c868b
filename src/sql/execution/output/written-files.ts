import { closeSync, openSync, readdirSync, readSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import {
  PIECE_BYTES,
  SLICES_MAX,
  type BucketRows,
  type Cut,
  type ExchangeSizes,
} from '../../../rdd/plan/fragment.ts'
import { containsKind, containsType, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import { encodedColumn, hasVariableSize } from '../../duckdb/exchange-types.ts'
import type { Database } from '../../duckdb/database.ts'
import { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { blobLiteral, literal } from '../../duckdb/sql-text.ts'
import type { Copy } from './result-copies.ts'

/** Writes a fragment's output: exchange buckets and saved files. */

const EXCHANGE_FORMAT = ['format parquet', 'compression uncompressed', 'write_bloom_filter false']
/** DuckDB buffers one row group per bucket. `all` is divided among them, and `max` is DuckDB's default size. */
const BUFFERED_ROWS = { all: 500_000, min: 8_192, max: 122_880 } as const

/** By default, DuckDB copies up to 1 GB of values into a dictionary. */
const LONG_ROWS_DICTIONARY = `string_dictionary_page_size_limit ${2 ** 20}`

/** DuckDB fills a dictionary for each row group before it gives up. A large one saves little space for numbers. */
const NUMBERS_DICTIONARY = 'dictionary_size_limit 2048'
/** A partitioned COPY costs more for each row than this many filtered scans of a table. */
const BUCKET_SCANS_MAX = 8
/** For wider rows, those scans cost more. */
const SCANNED_COLUMNS_MAX = 4
/** A COPY of its own for a bucket has a fixed cost, which this many rows repay. */
const SCANNED_BUCKET_ROWS_MIN = 16_384

/** A row group size at which a partitioned COPY keeps the order of rows. Otherwise it writes small remainders late. */
export const UNBUFFERED = 1

/** A single-bucket file divides the buffer into this many row groups, so that its readers need little memory too. */
const SINGLE_BUCKET_GROUPS = 4
/** DuckDB's default for partitioned_write_flush_threshold. */
const FLUSH_ROWS = 524_288

/** Limits of a writer's buffers. By default DuckDB counts only rows, whatever their width. Requires a single thread. */
export interface WriteBuffers {
  /** One row group of a saved file. */
  savedBytes: number
  /** The row groups of all buckets of an exchange. */
  exchangeBytes: number
  flushRows: number
  /** The task has run out of memory before, and may have run in slices. */
  isSliced: boolean
  hasLongRows: boolean
}

export interface WrittenExchange {
  rows: number
  files: { bucket: number; path: string }[]
  /** The buckets that any attempt of this task may fill. Readers are planned once, and skip the others. */
  filled: number[]
  /** The row count per bucket, if the rows were too few to partition and went into one file. */
  unpartitionedRows?: BucketRows
}

/** @param groupBytes The maximum size of a Parquet row group. */
export async function writeFile(
  database: Database,
  sql: string,
  options: readonly string[],
  groupBytes: number | undefined,
  copy: Copy = statement => database.run(statement),
): Promise<{ path: string; rows: number }> {
  const path = database.newPath()
  const all =
    groupBytes === undefined ? options : [...options, `row_group_size_bytes ${Math.ceil(groupBytes)}`]
  const isExpanded = await database.isExpanded(sql)
  if (isExpanded) await database.run(`CREATE OR REPLACE TEMP TABLE __pivoted AS ${sql}`)
  const query = isExpanded ? 'FROM __pivoted' : sql
  try {
    // row_group_size_bytes requires this setting to be off. A single thread preserves the order anyway.
    if (groupBytes !== undefined) await database.set('preserve_insertion_order', 'false')
    return { path, rows: await copy(`COPY (${query}) TO ${literal(path)} (${all.join(', ')})`, path) }
  } catch (error) {
    rmSync(path, { recursive: true, force: true })
    throw error
  }
}

/** A row group size set by the user is never overridden. */
export async function writeSaved(
  database: Database,
  sql: string,
  options: readonly string[],
  buffers: WriteBuffers | undefined,
  copy?: Copy,
): Promise<{ path: string; rows: number }> {
  if (buffers === undefined || !options.includes(`format 'parquet'`))
    return await writeFile(database, sql, options, undefined, copy)
  const all = buffers.hasLongRows ? [...options, LONG_ROWS_DICTIONARY] : options
  return await writeFile(database, sql, all, namesGroupRows(options) ? undefined : buffers.savedBytes, copy)
}

export function namesGroupRows(options: readonly string[]): boolean {
  return options.some(each => each.startsWith('row_group_size '))
}

/**
 * @param from An item of FROM with these columns.
 * @param output.isTuned Chooses the cheapest way to write the buckets. Its files may differ from those of the default way.
 */
export async function writeExchange(
  database: Database,
  from: string,
  columns: readonly TypedColumn[],
  { cut, isTuned }: { cut: Cut; isTuned?: true },
  partition: number,
  buffers: WriteBuffers | undefined,
): Promise<WrittenExchange> {
  const items = columns.map(encodedColumn).join(', ')
  const isAggregation = cut.by === 'hash' && cut.isAggregation === true
  const format = exchangeFormat(columns, buffers, isAggregation)
  const singleBucket = async (source: string, bucket: number): Promise<WrittenExchange> => {
    const { path, rows } = await writeFile(
      database,
      `SELECT ${items} FROM ${source}`,
      format,
      buffers && buffers.exchangeBytes / SINGLE_BUCKET_GROUPS,
    )
    return rows === 0
      ? { rows, files: [], filled: [] }
      : { rows, files: [{ bucket, path }], filled: [bucket] }
  }
  if (cut.by === 'nothing' || cut.by === 'part') return singleBucket(from, cut.by === 'part' ? partition : 0)
  const buckets = cut.by === 'hash' ? cut.buckets : cut.bounds.length + 1
  const number = cut.by === 'hash' ? `${cut.hash} % ${buckets}` : rangeNumber(cut.bounds, 0)
  const bucketItem = `(${number})::INTEGER AS __bucket`
  let source = cut.by === 'range' ? `(SELECT *, ${cut.key} AS __sort_key FROM ${from})` : from
  let storesBucket = false
  let storedRows = 0
  let mayFill: number[] | undefined
  const isNarrow = isTuned === true && columns.length <= SCANNED_COLUMNS_MAX && buckets <= BUCKET_SCANS_MAX
  if (cut.by === 'hash' && (cut.rowsMin > 0 || isNarrow)) {
    const isSliced = buffers?.isSliced === true
    // A table would merge small vectors.
    if (!isSliced && buffers?.hasLongRows !== true) {
      source = '__counted'
      storesBucket = isNarrow || (isAggregation && buckets <= BUCKET_SCANS_MAX)
      const stored = storesBucket ? `*, ${bucketItem}` : '*'
      storedRows = await database.run(
        `CREATE OR REPLACE TEMP TABLE ${source} AS SELECT ${stored} FROM ${from}`,
      )
    }
    const unpartitionedRows = storedRows < cut.rowsMin ? await firstRowsByBucket(database, source, cut) : []
    const count = Math.max(
      storedRows,
      unpartitionedRows.reduce((sum, [, rows]) => sum + rows, 0),
    )
    // Each slice may repeat a partial group, so one attempt may partition rows that another writes to a single file.
    if (cut.rowsMin > 0 && (isSliced || count < cut.rowsMin) && count * SLICES_MAX >= cut.rowsMin)
      mayFill = Array.from({ length: cut.buckets + 1 }, (_, bucket) => bucket)
    if (count < cut.rowsMin) {
      const written = await singleBucket(source, cut.buckets)
      return { ...written, filled: mayFill ?? written.filled, unpartitionedRows }
    }
  }
  const groupRows = Math.min(
    BUFFERED_ROWS.max,
    Math.max(BUFFERED_ROWS.min, Math.floor(BUFFERED_ROWS.all / buckets)),
  )
  const groupBytes = buffers && buffers.exchangeBytes / Math.max(SINGLE_BUCKET_GROUPS, buckets)
  const layout: BucketLayout = {
    buckets,
    options: [...format, `row_group_size ${groupRows}`],
    groupBytes: buffers?.hasLongRows ? UNBUFFERED : groupBytes,
    flushRows: buffers?.flushRows ?? FLUSH_ROWS,
  }
  // A stored plan without `isTuned` must get the choice, and so the bytes, that its finished tasks had.
  const scansEachBucket =
    storesBucket && (isTuned !== true || storedRows >= buckets * SCANNED_BUCKET_ROWS_MIN)
  const bucket = storesBucket ? '__bucket' : bucketItem
  const { rows, files } = scansEachBucket
    ? await writeEachBucket(database, `SELECT ${items} FROM ${source}`, layout)
    : await writePartitioned(database, `SELECT ${bucket}, ${items} FROM ${source}`, layout)
  return { rows, files, filled: mayFill ?? files.map(file => file.bucket) }
}

/** Counts up to `rowsMin` rows by their buckets. */
function firstRowsByBucket(
  database: Database,
  source: string,
  { hash, buckets, rowsMin }: Cut & { by: 'hash' },
): Promise<BucketRows> {
  return database.rows<BucketRows[number]>(
    `SELECT (${hash} % ${buckets})::INTEGER, count(*)::DOUBLE FROM (FROM ${source} LIMIT ${rowsMin}) GROUP BY 1 ORDER BY 1`,
  )
}

interface BucketLayout {
  buckets: number
  options: readonly string[]
  groupBytes: number | undefined
  flushRows: number
}

type BucketFiles = Pick<WrittenExchange, 'rows' | 'files'>

/** @param select Returns the column `__bucket`. */
async function writePartitioned(
  database: Database,
  select: string,
  { buckets, options, groupBytes, flushRows }: BucketLayout,
): Promise<BucketFiles> {
  await database.set('partitioned_write_flush_threshold', String(flushRows))
  const { path, rows } = await writeFile(
    database,
    select,
    [...options, 'partition_by (__bucket)'],
    groupBytes,
  )
  const folders = new Set(rows > 0 ? readdirSync(path) : [])
  const files = Array.from({ length: buckets }, (_, bucket) => {
    const folder = `__bucket=${bucket}`
    const names = folders.has(folder) ? readdirSync(join(path, folder)).sort() : []
    return names.map(name => ({ bucket, path: join(path, folder, name) }))
  }).flat()
  return { rows, files }
}

/** @param select Ends with a table that has the column `__bucket`. */
async function writeEachBucket(
  database: Database,
  select: string,
  { buckets, options, groupBytes }: BucketLayout,
): Promise<BucketFiles> {
  const written: BucketFiles = { rows: 0, files: [] }
  for (let bucket = 0; bucket < buckets; bucket++) {
    const { path, rows } = await writeFile(
      database,
      `${select} WHERE __bucket = ${bucket}`,
      options,
      groupBytes,
    )
    written.rows += rows
    if (rows > 0) written.files.push({ bucket, path })
  }
  return written
}

/** The options of COPY for columns that `encodedColumn` has encoded. */
export function exchangeFormat(
  columns: readonly TypedColumn[],
  buffers: WriteBuffers | undefined,
  isAggregation = false,
): string[] {
  // The next step is planned from the size of the files, which a dictionary of long values would hide.
  const dictionary = buffers?.hasLongRows ? ['dictionary_size_limit 0'] : []
  if (dictionary.length === 0 && isAggregation && !columns.some(hasVariableSize))
    dictionary.push(NUMBERS_DICTIONARY)
  return [...EXCHANGE_FORMAT, `parquet_version ${encodingVersion(columns)}`, ...dictionary]
}

/** A binary search, as an expression. @param first The number of the range below these bounds. */
function rangeNumber(bounds: readonly string[], first: number): string {
  if (bounds.length === 0) return String(first)
  const middle = bounds.length >> 1
  const below = rangeNumber(bounds.slice(0, middle), first)
  const above = rangeNumber(bounds.slice(middle + 1), first + middle + 1)
  return `CASE WHEN __sort_key < ${blobLiteral(bounds[middle]!)} THEN ${below} ELSE ${above} END`
}

/** Counts the rows written to each bucket, from the Parquet footers. */
export async function bucketRowsOf({ rows, files, unpartitionedRows }: WrittenExchange): Promise<BucketRows> {
  if (unpartitionedRows !== undefined) return unpartitionedRows
  const counts: BucketRows = []
  for (const { bucket, path } of files) counts.push([bucket, files.length === 1 ? rows : await rowsIn(path)])
  return counts
}

export async function rowsIn(path: string): Promise<number> {
  const { groups } = await ParquetFooter.readLocal(path)
  return groups.reduce((sum, { rows }) => sum + rows, 0)
}

/** The pairs of the shuffle that carries the files. */
export function* exchangePairs(
  { rows, files, filled }: WrittenExchange,
  sizesBucket: number,
  bucketRows?: BucketRows,
): Generator<[number, Uint8Array | ExchangeSizes], void> {
  let bytes = 0
  for (const { bucket, path } of files) {
    for (const piece of takePieces(path)) {
      bytes += piece.length
      yield [bucket, piece]
    }
    yield [bucket, new Uint8Array()]
  }
  yield [sizesBucket, { rows, bytes, filled, ...(bucketRows && { bucketRows }) }]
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

/** V2 encodings shrink files as much as compression would, in less time. But DuckDB's fail on a constant list of texts. */
function encodingVersion(columns: readonly TypedColumn[]): 'v1' | 'v2' {
  const repeatsText = (type: DataType): boolean =>
    (type.kind === 'list' || type.kind === 'map') && containsKind(type, 'text', 'json', 'blob')
  return columns.some(({ type }) => containsType(type, repeatsText)) ? 'v1' : 'v2'
}
