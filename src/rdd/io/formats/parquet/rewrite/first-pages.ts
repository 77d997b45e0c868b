import { collect } from '../../../../../base/transport/body.ts'
import type { ColumnChunk } from '../footer/chunk-metadata.ts'
import type { ByteSource, RowGroup } from '../footer/parquet-footer.ts'
import { ThriftReader } from '../footer/thrift-reader.ts'
import { pageHeader } from './page-header.ts'
import { orUndefined } from '../../../../../base/fallbacks.ts'

/** Smaller chunks are fetched faster than their pages are counted. */
const CHUNK_BYTES_MIN = 256 * 1024
const HEADER_BYTES_MAX = 16 * 1024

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
    const page = await pageAt(source, at, end)
    if (page === undefined) return end
    at = page.end
    seen += page.values
  }
  return Math.min(at, end)
}

/** Reads the header of the page at an offset. Undefined if that is damaged or very long. */
export async function pageAt(
  source: ByteSource,
  at: number,
  chunkEnd: number,
): Promise<{ end: number; values: number; uncompressedBytes: number } | undefined> {
  const head = await collect(source.bytes(at, Math.min(chunkEnd, at + HEADER_BYTES_MAX)), HEADER_BYTES_MAX)
  const stored = Buffer.from(head)
  const reader = new ThriftReader(stored)
  const page = orUndefined(() => pageHeader(reader, stored))
  return page && { ...page, end: at + reader.at + page.bytes }
}
