import type { DataPageHeader, DecodedArray, ParquetParsers, ParquetReadOptions } from 'hyparquet'
import { assembleNested } from 'hyparquet/src/assemble.js'
import { parquetHeader, readColumn, readPage } from 'hyparquet/src/column.js'
import { convertWithDictionary, DEFAULT_PARSERS } from 'hyparquet/src/convert.js'
import { decompressPage, readDataPage } from 'hyparquet/src/datapage.js'
import { readRleBitPackedHybrid } from 'hyparquet/src/encoding.js'
import { parquetPlan, prefetchAsyncBuffer } from 'hyparquet/src/plan.js'
import { getSchemaPath, getTreePath, isFlatColumn } from 'hyparquet/src/schema.js'
import { flatten } from 'hyparquet/src/utils.js'
import { textDecoderOf } from '../stored-values.ts'

type Decoder = Parameters<typeof readColumn>[2]

/** A dictionary is decoded like a data page without levels. */
const DICTIONARY = {
  encoding: 'PLAIN',
  definition_level_encoding: 'RLE',
  repetition_level_encoding: 'RLE',
} as const

/** Decodes the columns of one row group, by name and in the file's order. */
export async function groupColumns(
  options: ParquetReadOptions,
  parsersOf: (column: string) => Partial<ParquetParsers>,
): Promise<Map<string, DecodedArray>> {
  const plan = parquetPlan(options)
  const group = plan.groups[0]!
  const columns = new Map<string, DecodedArray>()
  const file = prefetchAsyncBuffer(options.file, plan)
  const root = getSchemaPath(plan.metadata.schema, [])[0]!
  const chunks = Map.groupBy(group.chunks, chunk => chunk.columnMetadata.path_in_schema[0])
  for (const tree of root.children) {
    const { name } = tree.element
    if (!chunks.has(name)) continue
    const parsers = { ...DEFAULT_PARSERS, ...parsersOf(name) }
    const leaves = new Map<string, DecodedArray>()
    // Of two columns with one name, the first counts.
    for (const { columnMetadata: meta, range } of chunks.get(name)!.toReversed()) {
      const pathInSchema = meta.path_in_schema
      const schemaPath = getTreePath(root, pathInSchema)
      const decoder = {
        ...options,
        ...meta,
        pathInSchema,
        schemaPath,
        element: schemaPath.at(-1)!.element,
        parsers,
      }
      const reader = { view: new DataView(await file.slice(range.startByte, range.endByte)), offset: 0 }
      const pages = isFlatColumn(schemaPath)
        ? flatPages(reader, decoder, group.groupRows)
        : readColumn(reader, group, decoder).data
      leaves.set(pathInSchema.join('.'), flatten(pages))
    }
    assembleNested(leaves, tree, parsers)
    columns.set(name, leaves.get(name)!)
  }
  return columns
}

/** The library would pass each value through its assembly of lists, and make a view of each string's bytes. */
function flatPages(
  reader: { view: DataView; offset: number },
  decoder: Decoder,
  rows: number,
): DecodedArray[] {
  const pages: DecodedArray[] = []
  let dictionary: DecodedArray | undefined
  for (let left = rows; left > 0;) {
    const header = parquetHeader(reader)
    const { type, data_page_header: data, dictionary_page_header: entries } = header
    if (type === 'DATA_PAGE' || type === 'DICTIONARY_PAGE') {
      const stored = new Uint8Array(reader.view.buffer, reader.offset, header.compressed_page_size)
      reader.offset += stored.length
      const page = decompressPage(stored, header.uncompressed_page_size, decoder.codec, decoder.compressors)
      if (type === 'DATA_PAGE') pages.push(valuesAndNulls(page, data!, decoder, dictionary))
      else dictionary = values(page, { ...DICTIONARY, num_values: entries!.num_values }, decoder)
    } else pages.push(readPage(reader, header, decoder, dictionary, undefined, 0).data ?? [])
    if (type !== 'DICTIONARY_PAGE') left -= pages.at(-1)!.length
  }
  return pages
}

function valuesAndNulls(
  page: Uint8Array,
  header: DataPageHeader,
  decoder: Decoder,
  dictionary?: DecodedArray,
): DecodedArray {
  if (decoder.element.repetition_type === 'REQUIRED') return values(page, header, decoder, dictionary)
  const reader = { view: new DataView(page.buffer, page.byteOffset, page.length), offset: 0 }
  const levels = new Uint8Array(header.num_values)
  readRleBitPackedHybrid(reader, 1, levels)
  let count = 0
  for (let row = 0; row < levels.length; row++) count += levels[row]!
  const present = values(page.subarray(reader.offset), { ...header, num_values: count }, decoder, dictionary)
  if (count === levels.length) return present
  const all: unknown[] = []
  for (let row = 0, next = 0; row < levels.length; row++) all.push(levels[row] === 1 ? present[next++] : null)
  return all
}

/** @param bytes A page without its levels. */
function values(
  bytes: Uint8Array,
  header: DataPageHeader,
  decoder: Decoder,
  dictionary?: DecodedArray,
): DecodedArray {
  if (
    header.encoding !== 'PLAIN' ||
    decoder.type !== 'BYTE_ARRAY' ||
    decoder.element.converted_type !== 'UTF8'
  ) {
    const { dataPage } = readDataPage(bytes, header, { ...decoder, schemaPath: [] })
    return convertWithDictionary(dataPage, dictionary, header.encoding, decoder)
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  const text = textDecoderOf(bytes)
  const strings: string[] = []
  let at = 0
  while (strings.length < header.num_values) strings.push(text(at + 4, (at += 4 + view.getUint32(at, true))))
  if (at > bytes.length) throw new Error('a string is longer than its page')
  return strings
}
