import type { Extent } from '../footer/chunk-metadata.ts'
import { integerBytes, TYPE, type ThriftReader } from '../footer/thrift-reader.ts'

/** Thrift field ids of PageHeader and DataPageHeaderV2. V1 shares only `values`: its field 5 is statistics. */
const PAGE = { uncompressedBytes: 2, bytes: 3, v1: 5, v2: 8 } as const
const DATA_PAGE = { values: 1, definitionBytes: 5, repetitionBytes: 6, isCompressed: 7 } as const

interface PageHeader {
  /** Rewritten for the uncompressed page. */
  header: Buffer
  bytes: number
  uncompressedBytes: number
  /** The length of the page's uncompressed prefix. */
  plainBytes: number
  /** Zero for a dictionary page. */
  values: number
}

/** Reads the header of a page at the position of `reader` in `stored`. @throws RangeError */
export function pageHeader(reader: ThriftReader, stored: Buffer): PageHeader {
  const from = reader.at
  let bytesAt: Extent = { start: from, end: from }
  let bytes = -1
  let uncompressedBytes = -1
  let values = 0
  let levelBytes = 0
  let isCompressed = true
  const visitV1 = (field: number): void => {
    if (field === DATA_PAGE.values) values = reader.integer()
  }
  const visitV2 = (field: number, type: number): void => {
    if (field === DATA_PAGE.definitionBytes || field === DATA_PAGE.repetitionBytes)
      levelBytes += reader.integer()
    else if (field === DATA_PAGE.isCompressed) isCompressed = type === TYPE.true
    else visitV1(field)
  }
  reader.struct(field => {
    const start = reader.at
    if (field === PAGE.uncompressedBytes) uncompressedBytes = reader.integer()
    else if (field === PAGE.v1) reader.struct(visitV1)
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
  return { header, bytes, uncompressedBytes, values, plainBytes: isCompressed ? levelBytes : bytes }
}
