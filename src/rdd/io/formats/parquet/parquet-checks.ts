import { crc32 } from 'node:zlib'
import {
  parquetMetadataAsync,
  type AsyncBuffer,
  type ColumnMetaData,
  type FileMetaData,
  type MetadataOptions,
  type PageHeader,
} from 'hyparquet'
import { parquetHeader } from 'hyparquet/src/column.js'
import { decompressPage } from 'hyparquet/src/datapage.js'
import { markGeoColumns } from 'hyparquet/src/geoparquet.js'
import { readVarInt } from 'hyparquet/src/thrift.js'
import { snappyUncompressor } from 'hysnappy'

/** Reads the footer, and checks the counts that the library trusts. @throws Error for damage */
export async function checkedMetadata(file: AsyncBuffer, options: MetadataOptions): Promise<FileMetaData> {
  // Its search for geometry columns loops forever over a negative count, so that comes after the check.
  const metadata = await parquetMetadataAsync(file, { ...options, geoparquet: false })
  const { schema, row_groups: groups } = metadata
  if (schema.some(({ num_children: count = 0 }) => !(Number.isInteger(count) && count >= 0)))
    throw new Error('its schema is damaged')
  markGeoColumns(schema, metadata.key_value_metadata)
  // With a wrong number of rows the library leaves rows out, or adds empty ones.
  const repeated = new Set(schema.flatMap(each => (each.repetition_type === 'REPEATED' ? each.name : [])))
  for (const { num_rows: rows, columns } of groups) {
    const flat = columns.find(
      ({ meta_data: meta }) => meta?.path_in_schema.length === 1 && !repeated.has(meta.path_in_schema[0]!),
    )
    const values = flat?.meta_data?.num_values ?? rows
    if (values !== rows) throw new Error(`a row group claims ${rows} rows, but has ${values}`)
  }
  return metadata
}

/**
 * Validates the pages of the column chunks in a byte range. The library trusts page headers: it loops forever on one
 * without a length, and ignores checksums.
 * @param start The offset of `bytes` in the file.
 * @param options.checksums Also verifies checksums, which reads every byte.
 * @throws Error for damage
 */
export function checkPages(
  bytes: Uint8Array,
  start: number,
  chunks: readonly ColumnMetaData[],
  { checksums }: { checksums: boolean },
): void {
  for (const chunk of chunks) {
    const from = Number(chunk.dictionary_page_offset || chunk.data_page_offset) - start
    const to = from + Number(chunk.total_compressed_size)
    if (from >= 0 && from < bytes.length) checkChunk(bytes.subarray(from, to), chunk, checksums)
  }
}

function checkChunk(
  bytes: Uint8Array,
  { num_values: expected, path_in_schema: path }: ColumnMetaData,
  checksums: boolean,
): void {
  const damaged = (what: string): Error => new Error(`column "${path.join('.')}" has ${what}`)
  const reader = { view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset: 0 }
  let values = 0
  while (values < expected && reader.offset < bytes.length) {
    const header = parquetHeader(reader)
    if (!countsOf(header).every(count => Number.isSafeInteger(count) && Number(count) >= 0))
      throw damaged('a damaged page header')
    const page = bytes.subarray(reader.offset, (reader.offset += header.compressed_page_size))
    if (checksums && header.crc !== undefined && crc32(page) !== header.crc >>> 0)
      throw damaged('a page with a wrong checksum')
    values += (header.data_page_header ?? header.data_page_header_v2)?.num_values ?? 0
  }
  if (values !== Number(expected)) throw damaged(`${values} values instead of ${expected}`)
}

/** The lengths and counts that the header of such a page must have. */
function countsOf(header: PageHeader): unknown[] {
  const sizes = [header.compressed_page_size, header.uncompressed_page_size]
  if (header.type === 'DICTIONARY_PAGE') return [...sizes, header.dictionary_page_header?.num_values]
  if (header.type !== 'DATA_PAGE_V2') return [...sizes, header.data_page_header?.num_values]
  const v2 = header.data_page_header_v2
  const levels = [v2?.definition_levels_byte_length, v2?.repetition_levels_byte_length]
  return [...sizes, ...levels, v2?.num_values, v2?.num_nulls, v2?.num_rows]
}

/** WebAssembly's memory never shrinks, so larger pages are decompressed in JavaScript. */
const WASM_PAGE_BYTES_MAX = 2 ** 24

/** Snappy in WebAssembly. It trusts the length in the data, and would return stale bytes for a shorter one. */
export function checkedSnappy(): (bytes: Uint8Array, length: number) => Uint8Array {
  let uncompress: ReturnType<typeof snappyUncompressor> | undefined
  return (bytes, length) => {
    if (length === 0 || length > WASM_PAGE_BYTES_MAX) return decompressPage(bytes, length, 'SNAPPY', {})
    if (
      readVarInt({ view: new DataView(bytes.buffer, bytes.byteOffset, bytes.length), offset: 0 }) !== length
    )
      throw new Error('a page has another length than its header says')
    return (uncompress ??= snappyUncompressor())(bytes, length)
  }
}
