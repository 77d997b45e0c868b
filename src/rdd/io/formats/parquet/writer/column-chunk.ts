import { ByteWriter } from 'hyparquet-writer'
import type { LeafColumn } from './leaf-column.ts'
import { dictionaryOf, statisticsOf, valueOffsets } from './leaf-summary.ts'
import { writePageHeader } from '../hyparquet-internals.ts'
import { writeHybrid, writeLevels } from './hybrid-runs.ts'
import type { ColumnMetaData, PageHeader } from './metadata.ts'

/** Readers hold a page of each column in memory. One ends at the first row boundary after this size. */
const PAGE_BYTES = 1 << 20
const RETAINED_BYTES_MAX = 4 << 20

export interface Compression {
  codec: ColumnMetaData['codec']
  compress: (page: Uint8Array) => Uint8Array
}

/** Levels and values [start, end) of a leaf. */
interface Page {
  levels: [start: number, end: number]
  values: [start: number, end: number]
}

/** A column chunk. The offset of its data pages counts from its own start, where the dictionary is. */
export interface EncodedChunk {
  meta: ColumnMetaData
  bytes: Uint8Array
}

/** All chunks pass through these, because buffers that grow anew for each would be allocated and copied several times. */
let file = new ByteWriter()
let page = new ByteWriter()

/** Encodes a leaf as one column chunk: a dictionary if that saves space, and data pages of version 1. */
export function encodeChunk(leaf: LeafColumn, compression: Compression): EncodedChunk {
  try {
    const meta = writeChunk(leaf, compression)
    return { bytes: file.getBytes().slice(), meta }
  } finally {
    file = emptied(file)
    page = emptied(page)
  }
}

/** Returns the same writer, unless its buffer has grown too large to keep. */
function emptied(writer: ByteWriter): ByteWriter {
  writer.index = writer.offset = 0
  return writer.buffer.byteLength > RETAINED_BYTES_MAX ? new ByteWriter() : writer
}

function writeChunk(leaf: LeafColumn, { codec, compress }: Compression): ColumnMetaData {
  const { element, path, definitionMax, repetitionMax } = leaf.place
  const offsets = valueOffsets(leaf)
  const dictionary = element.type === 'BOOLEAN' ? undefined : dictionaryOf(leaf, offsets, PAGE_BYTES)
  const encoding = dictionary === undefined ? 'PLAIN' : 'RLE_DICTIONARY'
  const valueBytes = (start: number, end: number): Uint8Array =>
    leaf.bytes.subarray(offsets[start], offsets[end])
  let savedBytes = 0
  const endPage = (header: Omit<PageHeader, 'uncompressed_page_size' | 'compressed_page_size'>): void => {
    const stored = compress(page.getBytes())
    writePageHeader(file, {
      ...header,
      uncompressed_page_size: page.index,
      compressed_page_size: stored.length,
    })
    file.appendBytes(stored)
    savedBytes += page.index - stored.length
    page.index = 0
  }
  if (dictionary !== undefined) {
    page.appendBytes(gathered(leaf, offsets, dictionary.entries))
    const header = { num_values: dictionary.entries.length, encoding: 'PLAIN' } as const
    endPage({ type: 'DICTIONARY_PAGE', dictionary_page_header: header })
  }
  const dataStart = file.offset
  for (const { levels, values } of pagesOf(leaf, offsets)) {
    writeLevels(page, leaf.repetitions.subarray(...levels), repetitionMax)
    writeLevels(page, leaf.definitions.subarray(...levels), definitionMax, leaf.values === leaf.levels)
    if (dictionary !== undefined) {
      const width = bitWidth(dictionary.entries.length - 1)
      page.appendUint8(width)
      writeHybrid(page, dictionary.indexes.subarray(...values), width)
    } else
      page.appendBytes(element.type === 'BOOLEAN' ? bitsOf(valueBytes(...values)) : valueBytes(...values))
    endPage({
      type: 'DATA_PAGE',
      data_page_header: {
        num_values: levels[1] - levels[0],
        encoding,
        definition_level_encoding: 'RLE',
        repetition_level_encoding: 'RLE',
      },
    })
  }
  return {
    type: element.type!,
    encodings: [...new Set(['PLAIN', 'RLE', encoding] as const)],
    path_in_schema: path,
    codec,
    num_values: BigInt(leaf.levels),
    total_compressed_size: BigInt(file.offset),
    total_uncompressed_size: BigInt(file.offset + savedBytes),
    data_page_offset: BigInt(dataStart),
    statistics: statisticsOf(leaf, offsets, dictionary?.entries),
    // The size of the values without their lengths, which a dictionary would hide from a planner.
    ...(element.type === 'BYTE_ARRAY' && {
      size_statistics: { unencoded_byte_array_data_bytes: BigInt(leaf.length - 4 * leaf.values) },
    }),
  }
}

/** The bytes of these values. Most are so short that a loop is faster than a view of each. */
function gathered({ bytes }: LeafColumn, offsets: Uint32Array, values: Uint32Array): Uint8Array {
  const all = new Uint8Array(values.reduce((sum, value) => sum + offsets[value + 1]! - offsets[value]!, 0))
  let length = 0
  for (const value of values)
    for (let at = offsets[value]!, end = offsets[value + 1]!; at < end; at++) all[length++] = bytes[at]!
  return all
}

function pagesOf(
  { place, definitions, repetitions, levels, values }: LeafColumn,
  offsets: Uint32Array,
): Page[] {
  const pages: Page[] = []
  let first = { level: 0, value: 0 }
  for (let level = 0, value = 0; offsets[values]! > PAGE_BYTES && level < levels; level++) {
    if (repetitions[level] === 0 && offsets[value]! - offsets[first.value]! >= PAGE_BYTES) {
      pages.push({ levels: [first.level, level], values: [first.value, value] })
      first = { level, value }
    }
    if (definitions[level] === place.definitionMax) value++
  }
  return [...pages, { levels: [first.level, levels], values: [first.value, values] }]
}

function bitWidth(max: number): number {
  return Math.max(1, 32 - Math.clz32(max))
}

function bitsOf(booleans: Uint8Array): Uint8Array {
  const bits = new Uint8Array(Math.ceil(booleans.length / 8))
  for (let i = 0; i < booleans.length; i++) bits[i >> 3]! |= booleans[i]! << (i & 7)
  return bits
}
