import { collect } from '../../../base/body.ts'
import type { ByteSource, ColumnChunk, RowGroup } from './parquet-footer.ts'
import { ThriftReader } from './thrift-reader.ts'

/** Smaller chunks are fetched faster than their pages are counted. */
const CHUNK_BYTES_MIN = 256 * 1024
const HEADER_BYTES_MAX = 16 * 1024
/** Numbers of fields in the header of a page, and in those of both versions' data pages. */
const PAGE = { bytes: 3, v1: 5, v2: 8 } as const
const DATA_VALUES = 1

/**
 * The column chunks of a row group, each cut behind the page that has its value of the given row. Of lists that is an estimate,
 * from their average length.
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
