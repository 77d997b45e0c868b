import { collect } from '../../../base/body.ts'
import type { ByteSource, ColumnChunk, RowGroup } from './parquet-footer.ts'
import { ThriftReader } from './thrift-reader.ts'

/** Smaller chunks are fetched faster than their pages are counted. */
const CHUNK_BYTES_MIN = 256 * 1024
const HEADER_BYTES_MAX = 16 * 1024
/** Thrift field ids of PageHeader, and of the V1 and V2 data page headers. */
const PAGE = { bytes: 3, v1: 5, v2: 8 } as const
const DATA_VALUES = 1

/**
 * Truncates each column chunk of a row group after the page that contains the given row. For lists the page is
 * estimated from their average length.
 */
export async function firstPages(source: ByteSource, group: RowGroup, rows: number): Promise<ColumnChunk[]> {
  const chunks: ColumnChunk[] = []
  for (const chunk of group.chunks)
    chunks.push({ ...chunk, end: await endAfter(source, chunk, (rows * chunk.values) / group.rows) })
  return chunks
}

async function endAfter(source: ByteSource, chunk: ColumnChunk, values: number): Promise<number> {
  const { start, end } = chunk
  if (end - start < CHUNK_BYTES_MIN || values >= chunk.values) return end
  let at = start
  for (let seen = 0; seen < values && at < end;) {
    const head = await collect(source.bytes(at, Math.min(end, at + HEADER_BYTES_MAX)), HEADER_BYTES_MAX)
    const page = pageOf(Buffer.from(head))
    if (page === undefined) return end
    at += page.bytes
    seen += page.values
  }
  return Math.min(at, end)
}

/** `bytes` includes the header. Undefined for a header that is damaged or very long. */
function pageOf(head: Buffer): { bytes: number; values: number } | undefined {
  const reader = new ThriftReader(head)
  let bytes = -1
  let values = 0
  try {
    reader.struct(field => {
      if (field === PAGE.bytes) bytes = reader.integer()
      else if (field === PAGE.v1 || field === PAGE.v2)
        reader.struct(inner => {
          if (inner === DATA_VALUES) values = reader.integer()
        })
    })
  } catch (error) {
    if (error instanceof RangeError) return undefined
    throw error
  }
  return bytes < 0 ? undefined : { bytes: reader.at + bytes, values }
}
