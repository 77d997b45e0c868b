import type { ParquetCopy } from './parquet-copy.ts'
import type { ByteSource, ColumnChunk, Extent, ParquetFooter, RowGroup } from './parquet-footer.ts'

/** Extents with less between them are read as one: checksums cover 64 KiB each anyway. */
const GAP_BYTES = 64 * 1024

/** What a task wants of a stored Parquet file. */
export interface CopyRequest {
  /** As of `FragmentHost`. */
  host: { free(bytes: Uint8Array): void; countRead(bytes: number): void }
  /** What the disk has room for. */
  spareBytes(): number
  signal: AbortSignal
  /** Where DuckDB is to find it. */
  path: string
  source: ByteSource
  footer: ParquetFooter
  groups: readonly RowGroup[]
  /** Those of the wanted columns. */
  chunks: readonly ColumnChunk[]
}

/**
 * Copies all chunks of some columns and their Bloom filters to their old places, and marks the columns.
 * @param isInPlace Other chunks have been written already.
 */
export async function copyChunks(
  copy: ParquetCopy,
  chunks: readonly ColumnChunk[],
  { host, signal, source }: CopyRequest,
  isInPlace: (chunk: ColumnChunk) => boolean = () => true,
): Promise<void> {
  const extents = [...chunks.filter(isInPlace), ...chunks.flatMap(({ bloomFilter }) => bloomFilter ?? [])]
  for (const { start, end } of coalesced(extents)) {
    let at = start
    for await (const bytes of source.bytes(start, end)) {
      signal.throwIfAborted()
      copy.write(bytes, at)
      at += bytes.length
      host.free(bytes)
    }
  }
  for (const column of new Set(chunks.map(chunk => chunk.column))) copy.mark(column)
}

export function bytesOf(extents: readonly Extent[]): number {
  return extents.reduce((sum, { start, end }) => sum + end - start, 0)
}

/** At least as many as the row groups have. */
export function columnCount(groups: readonly RowGroup[]): number {
  return groups.reduce((most, { chunks }) => Math.max(most, chunks.length), 0)
}

function coalesced(extents: readonly Extent[]): Extent[] {
  const all: Extent[] = []
  for (const { start, end } of extents.toSorted((a, b) => a.start - b.start)) {
    const last = all.at(-1)
    if (last !== undefined && start <= last.end + GAP_BYTES) last.end = Math.max(last.end, end)
    else all.push({ start, end })
  }
  return all
}
