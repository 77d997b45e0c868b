import { brotliDecompressSync, gunzipSync, zstdDecompressSync } from 'node:zlib'
import type { AsyncBuffer, Compressors, DecodedArray, ParquetParsers, RowGroup } from 'hyparquet'
import { badContent } from '../../../../base/content/bad-content.ts'
import { corruptFile } from '../../../../base/content/corrupt-file.ts'
import { objectBuilder } from '../../../../rows/codec/row-builder.ts'
import type { CorruptFileOptions } from '../bad-record-options.ts'
import { skipCorrupt } from '../corrupt-files.ts'
import type { FileInput, FileReader } from '../file-input.ts'
import { folderColumns } from '../folder-columns.ts'
import { parseJsonLine } from '../json-line.ts'
import { millisecondsFor } from '../stored-values.ts'
import { converterOf, ParquetValueError, storedSchema, type ParquetValueOptions } from './parquet-values.ts'
import { fileRows, type TableRows } from './table-rows.ts'

export interface ParquetOptions extends ParquetValueOptions, CorruptFileOptions {
  /** The columns to read. @default all */
  columns?: readonly string[]
  /** Adds partition columns from folder names: `year` in `/sales/year=2025/a.parquet`. @default false */
  folderColumns?: boolean
  /** The version of a Delta table. @default the latest */
  version?: number
}

/** The offset of a row group's first page; 0 for a group without columns. */
function beginningOf({ columns }: RowGroup): number {
  const offsets = columns.flatMap(({ meta_data: meta }) =>
    // Some writers say 0 for no dictionary.
    meta === undefined ? [] : [Number(meta.dictionary_page_offset || meta.data_page_offset)],
  )
  return offsets.length === 0 ? 0 : Math.min(...offsets)
}

interface PlacedGroup {
  group: RowGroup
  rowStart: number
  rowEnd: number
}

/** The row groups that begin in the range. */
function groupsOf(all: readonly RowGroup[], { start, end, sizeBytes }: FileInput): PlacedGroup[] {
  let rows = 0
  return all.flatMap(group => {
    const rowStart = rows
    rows += Number(group.num_rows)
    if (!(rows >= rowStart && group.total_byte_size >= 0n)) throw new Error('a row group has no valid size')
    // Clamped, so that some task reports a group whose offset is outside the file.
    const at = Math.max(0, Math.min(beginningOf(group), sizeBytes - 1))
    return at < start || at >= end ? [] : [{ group, rowStart, rowEnd: rows }]
  })
}

/** Node's native codecs. */
const COMPRESSORS: Compressors = {
  GZIP: bytes => gunzipSync(bytes),
  ZSTD: bytes => zstdDecompressSync(bytes),
  BROTLI: bytes => brotliDecompressSync(bytes),
}

/** The library's parsers strip a byte-order mark from each value, and round large integers in JSON. */
const UTF8 = new TextDecoder('utf-8', { ignoreBOM: true })
const PARSERS = {
  stringFromBytes: (bytes: Uint8Array | undefined) => bytes && UTF8.decode(bytes),
  jsonFromBytes: (bytes: Uint8Array | undefined) => bytes && parseJsonLine(UTF8.decode(bytes)),
}

function parsersOf(column: string, options: ParquetOptions, input: FileInput): Partial<ParquetParsers> {
  const toMs = millisecondsFor(column, options, input)
  return {
    ...PARSERS,
    timestampFromMicroseconds: micros => new Date(toMs(micros, 1_000n)),
    timestampFromNanoseconds: nanos => new Date(toMs(nanos, 1_000_000n)),
  }
}

async function compressorsOf(groups: readonly RowGroup[]): Promise<Compressors> {
  const hasLz4 = groups.some(({ columns }) =>
    columns.some(({ meta_data: meta }) => meta?.codec.startsWith('LZ4')),
  )
  if (!hasLz4) return COMPRESSORS
  const { decompressLz4, decompressLz4Raw } = await import('hyparquet-compressors')
  return { ...COMPRESSORS, LZ4: decompressLz4, LZ4_RAW: decompressLz4Raw }
}

/** Rows are built in batches, so that most are garbage before a collection would copy them. */
const BATCH_ROWS = 2_048

/**
 * Reads rows as objects. It has one row group in memory at a time, and of that only the columns that are wanted. A
 * row group belongs to the range in which it begins.
 * @param table The Delta table that the files belong to, which then decides the columns.
 */
export function parquetReader(options: ParquetOptions, table?: TableRows): FileReader {
  const { binary = 'bytes' } = options
  return async function* (input) {
    const { path } = input
    const ofFolders = options.folderColumns === true && table === undefined ? folderColumns(path) : undefined
    const file = new ParquetFile(input)
    // Loaded lazily, because most jobs read no Parquet.
    const { parquetSchema } = await import('hyparquet')
    const { checkedMetadata, checkedSnappy, checkPages } = await import('./parquet-checks.ts')
    const { groupColumns } = await import('./group-columns.ts')
    const metadata = await file.decode(() => checkedMetadata(file, { parsers: PARSERS }))
    const { children, groups, compressors, stored } = await file.decode(async () => ({
      children: parquetSchema(metadata).children,
      groups: groupsOf(metadata.row_groups, input),
      compressors: { ...(await compressorsOf(metadata.row_groups)), SNAPPY: checkedSnappy() },
      stored: { ...metadata, schema: storedSchema(metadata.schema) },
    }))
    const names = children.map(({ element }) => element.name)
    const fitted = table && (await file.decode(async () => fileRows(table, path, names, options)))
    const columns = fitted?.columns ?? options.columns?.filter(name => !Object.hasOwn(ofFolders ?? {}, name))
    const missing = columns?.find(name => !names.includes(name))
    if (missing !== undefined && metadata.num_rows > 0n)
      throw badContent(
        path,
        `it has no column "${missing}"; without { columns }, each row has the columns of its file`,
      )
    const converters = await file.decode(async () =>
      children.flatMap(column => {
        const { name } = column.element
        const convert = columns?.includes(name) === false ? undefined : converterOf(column, options)
        return convert === undefined ? [] : [{ name, convert }]
      }),
    )
    const checksums = input.drops?.ignoresCorruptFiles === true
    const columnsOf = async ({
      group,
      rowStart,
      rowEnd,
    }: PlacedGroup): Promise<Map<string, DecodedArray>> => {
      const wanted = group.columns.flatMap(({ meta_data: meta }) =>
        meta === undefined || columns?.includes(meta.path_in_schema[0]!) === false ? [] : [meta],
      )
      file.check = (bytes, start) => checkPages(bytes, start, wanted, { checksums })
      const reading = { file, metadata: stored, rowStart, rowEnd, compressors, utf8: binary === 'string' }
      const values = await groupColumns({ ...reading, ...(columns && { columns: [...columns] }) }, name =>
        parsersOf(name, options, input),
      )
      const count = rowEnd - rowStart
      for (const { name, convert } of converters) values.set(name, Array.from(values.get(name)!, convert))
      for (const [name, value] of Object.entries(ofFolders ?? {})) values.set(name, Array(count).fill(value))
      return fitted?.fit(values, count) ?? values
    }
    for (const placed of groups) {
      const count = placed.rowEnd - placed.rowStart
      if (count === 0) continue
      input.hold(Number(placed.group.total_byte_size))
      // Other tasks read the later groups of a large file anyway, so damage costs only its own group.
      const values = await file
        .decode(() => columnsOf(placed))
        .catch((error: unknown) => skipCorrupt(input, error))
      if (values === undefined) continue
      const build = objectBuilder([...values.keys()], 'parquet')
      for (let row = 0; row < count; row += BATCH_ROWS) {
        const batch = Array.from(values.values(), column => column.slice(row, row + BATCH_ROWS))
        yield build(batch, Math.min(BATCH_ROWS, count - row))
      }
    }
  }
}

/**
 * Matches the library's errors for valid but unsupported files. An unknown code, printed as `undefined`, means
 * corruption.
 */
const UNSUPPORTED = /not supported|unsupported(?!.*undefined)/i

/** The file as the library reads it. It separates failures to get the bytes from failures to decode them. */
class ParquetFile implements AsyncBuffer {
  readonly byteLength: number
  /** Sees the bytes before the library does. */
  check: ((bytes: Uint8Array, start: number) => void) | undefined
  readonly #input: FileInput
  #readFailure: { error: unknown } | undefined

  constructor(input: FileInput) {
    this.byteLength = input.sizeBytes
    this.#input = input
  }

  readonly slice = (start: number, end = this.byteLength): Promise<ArrayBuffer> => {
    const bytes = this.#read(start, end)
    // The library fetches ahead, and may fail before it awaits this.
    bytes.catch(() => {})
    return bytes
  }

  async #read(start: number, end: number): Promise<ArrayBuffer> {
    if (!(start >= 0 && start <= this.byteLength))
      throw new Error(`it refers to byte ${start}, which it does not have`)
    const bytes = await this.#input.gather(start, end).catch((error: unknown) => {
      this.#readFailure ??= { error }
      throw error
    })
    this.check?.(bytes, start)
    return bytes.buffer
  }

  /** @throws what reading the bytes threw, else BAD_CONTENT */
  async decode<T>(work: () => Promise<T>): Promise<T> {
    const { path } = this.#input
    try {
      return await work()
    } catch (error) {
      if (this.#readFailure !== undefined) throw this.#readFailure.error
      if (error instanceof ParquetValueError) throw badContent(path, error.message, error)
      const reason = `no Parquet that can be read: ${String(error)}`
      throw UNSUPPORTED.test(reason) ? badContent(path, reason, error) : corruptFile(path, reason, error)
    }
  }
}
