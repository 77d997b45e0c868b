import { gunzipSync, zstdDecompressSync } from 'node:zlib'
import { compressors } from 'hyparquet-compressors'
import { CODEC } from './decompressed-layout.ts'
import type { ColumnChunk, Extent } from './parquet-footer.ts'
import { integerBytes, ThriftReader, TYPE } from './thrift-reader.ts'

/** Rewrites column chunks without their compression. Encodings, pages and statistics stay, so DuckDB reads the same vectors. */

type Decompress = (bytes: Uint8Array, length: number) => Uint8Array

const CODECS: Record<number, Decompress> = {
  [CODEC.snappy]: unsnappy,
  [CODEC.gzip]: (bytes, length) => gunzipSync(bytes, { maxOutputLength: length }),
  [CODEC.zstd]: (bytes, length) => zstdDecompressSync(bytes, { maxOutputLength: length }),
}
/** Thrift field ids of PageHeader and DataPageHeaderV2. */
const PAGE = { uncompressedBytes: 2, bytes: 3, v2: 8 } as const
const PAGE_V2 = { definitionBytes: 5, repetitionBytes: 6, isCompressed: 7 } as const

/** A chunk does not match its footer. DuckDB then gets the original bytes, and reads them or reports the error. */
export class MalformedChunk extends Error {}

/**
 * The pages of a chunk without compression, each as its header with the levels, and its values.
 * @throws MalformedChunk
 */
export function* decompressedPages(
  stored: Buffer,
  { codec }: ColumnChunk,
  slotBytes: number,
): Generator<{ head: Uint8Array; values: Uint8Array }, void> {
  try {
    const reader = new ThriftReader(stored)
    for (let left = slotBytes; reader.at < stored.length;) {
      const { header, bytes, uncompressedBytes, plainBytes } = pageHeader(reader, stored)
      const body = stored.subarray(reader.at, (reader.at += bytes))
      const valueBytes = uncompressedBytes - plainBytes
      left -= header.length + uncompressedBytes
      if (left < 0 || body.length !== bytes || plainBytes < 0 || plainBytes > bytes || valueBytes < 0)
        throw new RangeError('a page does not fit')
      const values =
        valueBytes === 0 ? new Uint8Array() : CODECS[codec]!(body.subarray(plainBytes), valueBytes)
      if (values.length !== valueBytes) throw new RangeError('a page has another length')
      yield { head: Buffer.concat([header, body.subarray(0, plainBytes)]), values }
    }
  } catch (cause) {
    throw new MalformedChunk('a column chunk cannot be decompressed', { cause })
  }
}

interface PageHeader {
  /** Rewritten for the uncompressed page. */
  header: Buffer
  bytes: number
  uncompressedBytes: number
  /** The length of the page's uncompressed prefix. */
  plainBytes: number
}

function pageHeader(reader: ThriftReader, stored: Buffer): PageHeader {
  const from = reader.at
  let bytesAt: Extent = { start: from, end: from }
  let bytes = -1
  let uncompressedBytes = -1
  let levelBytes = 0
  let isCompressed = true
  const visitV2 = (field: number, type: number): void => {
    if (field === PAGE_V2.definitionBytes || field === PAGE_V2.repetitionBytes) levelBytes += reader.integer()
    else if (field === PAGE_V2.isCompressed) isCompressed = type === TYPE.true
  }
  reader.struct(field => {
    const start = reader.at
    if (field === PAGE.uncompressedBytes) uncompressedBytes = reader.integer()
    else if (field === PAGE.v2) reader.struct(visitV2)
    else if (field === PAGE.bytes) {
      bytes = reader.integer()
      bytesAt = { start, end: reader.at }
    }
  })
  if (bytes < 0 || uncompressedBytes < 0) throw new RangeError('a page has no length')
  const header = Buffer.concat([
    stored.subarray(from, bytesAt.start),
    integerBytes(uncompressedBytes),
    stored.subarray(bytesAt.end, reader.at),
  ])
  return { header, bytes, uncompressedBytes, plainBytes: isCompressed ? levelBytes : bytes }
}

/** The library validates against the length prefix but returns `length` bytes, so the two must be compared here. */
function unsnappy(bytes: Uint8Array, length: number): Uint8Array {
  if (new ThriftReader(Buffer.from(bytes.subarray(0, 5))).unsigned() !== length)
    throw new RangeError('a page has another length')
  return compressors.SNAPPY!(bytes, length)
}
