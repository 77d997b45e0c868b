import { brotliDecompressSync, gunzipSync, zstdDecompressSync } from 'node:zlib'
import type { AsyncBuffer, Compressors, RowGroup } from 'hyparquet'
import { badContent } from '../../../base/bad-content.ts'
import { type FileReader } from './file-input.ts'
import { folderColumns } from './folder-columns.ts'
import { parseJsonLine } from './json-line.ts'
import { converterOf, ParquetValueError, storedSchema, type ParquetValueOptions } from './parquet-values.ts'

export interface ParquetOptions extends ParquetValueOptions {
  /** Only these. @default all */
  columns?: readonly string[]
  /** Rows have the columns that folders name, too: `year` in `/sales/year=2025/a.parquet`. @default false */
  folderColumns?: boolean
}

/** Gives the offset of the first page of a row group; 0 for a group without columns. */
function beginningOf({ columns }: RowGroup): number {
  const offsets = columns.flatMap(({ meta_data: meta }) =>
    // Some writers say 0 for no dictionary.
    meta === undefined ? [] : [Number(meta.dictionary_page_offset || meta.data_page_offset)],
  )
  return offsets.length === 0 ? 0 : Math.min(...offsets)
}

/** What Node has, it does in native code. */
const COMPRESSORS: Compressors = {
  GZIP: bytes => gunzipSync(bytes),
  ZSTD: bytes => zstdDecompressSync(bytes),
  BROTLI: bytes => brotliDecompressSync(bytes),
}

/** The library's own take a byte-order mark out of each value, and round long integers of JSON. */
const UTF8 = new TextDecoder('utf-8', { ignoreBOM: true })
const PARSERS = {
  stringFromBytes: (bytes: Uint8Array | undefined) => bytes && UTF8.decode(bytes),
  jsonFromBytes: (bytes: Uint8Array | undefined) => bytes && parseJsonLine(UTF8.decode(bytes)),
}

async function compressorsOf(groups: readonly RowGroup[]): Promise<Compressors> {
  const hasLz4 = groups.some(({ columns }) =>
    columns.some(({ meta_data: meta }) => meta?.codec.startsWith('LZ4')),
  )
  if (!hasLz4) return COMPRESSORS
  const { decompressLz4, decompressLz4Raw } = await import('hyparquet-compressors')
  return { ...COMPRESSORS, LZ4: decompressLz4, LZ4_RAW: decompressLz4Raw }
}

/**
 * Reads rows as objects. It has one row group in memory at a time, and of that only the columns that are wanted. A
 * row group belongs to the range in which it begins.
 */
export function parquetReader(options: ParquetOptions): FileReader {
  const { columns, binary = 'bytes' } = options
  return async function* (input) {
    const { path, sizeBytes } = input
    const file: AsyncBuffer = {
      byteLength: sizeBytes,
      slice: async (start, end = sizeBytes) => (await input.gather(start, end)).buffer,
    }
    // Loaded by those who need it: most jobs read no Parquet.
    const { parquetMetadataAsync, parquetReadObjects, parquetSchema } = await import('hyparquet')
    try {
      const metadata = await parquetMetadataAsync(file, { parsers: PARSERS })
      const { children } = parquetSchema(metadata)
      const missing = columns?.find(name => !children.some(({ element }) => element.name === name))
      if (missing !== undefined && metadata.num_rows > 0n)
        throw badContent(
          path,
          `it has no column "${missing}"; without { columns }, each row has the columns of its file`,
        )
      const converters = children.flatMap(column => {
        const { name } = column.element
        const convert = columns?.includes(name) === false ? undefined : converterOf(column, options)
        return convert === undefined ? [] : [{ name, convert }]
      })
      const compressors = await compressorsOf(metadata.row_groups)
      const stored = { ...metadata, schema: storedSchema(metadata.schema) }
      let rowStart = 0
      for (const group of metadata.row_groups) {
        const rowEnd = rowStart + Number(group.num_rows)
        const at = beginningOf(group)
        if (at < input.start || at >= input.end) {
          rowStart = rowEnd
          continue
        }
        input.hold(Number(group.total_byte_size))
        const rows = await parquetReadObjects({
          file,
          metadata: stored,
          rowStart,
          rowEnd,
          compressors,
          parsers: PARSERS,
          utf8: binary === 'string',
          ...(columns !== undefined && { columns: [...columns] }),
        })
        for (const { name, convert } of converters) for (const row of rows) row[name] = convert(row[name])
        if (options.folderColumns === true) {
          const ofFolders = folderColumns(path)
          for (const row of rows) Object.assign(row, ofFolders)
        }
        yield rows
        rowStart = rowEnd
      }
    } catch (error) {
      if (error instanceof Error && 'code' in error) throw error
      if (error instanceof ParquetValueError) throw badContent(path, error.message, error)
      throw badContent(path, `no Parquet that can be read: ${String(error)}`, error)
    }
  }
}
