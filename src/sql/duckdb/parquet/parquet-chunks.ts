import { inParallel } from '../../../base/parallel.ts'
import type { NativePorts } from '../../../rdd/plan/task.ts'
import type { ParquetCopy } from './parquet-copy.ts'
import type { ColumnChunk, Extent } from '../../../rdd/io/formats/parquet/footer/chunk-metadata.ts'
import type {
  ByteSource,
  ParquetFooter,
  RowGroup,
} from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'

/** Reads separated by a smaller gap are coalesced, because a checksum covers 64 KiB anyway. */
const GAP_BYTES = 64 * 1024
/** Concurrent reads of one file, so that their round trips to another peer overlap. */
const READS_MAX = 4

/** The parts of a stored Parquet file that a task needs locally. */
export interface CopyRequest {
  /** See `FragmentHost`. */
  host: { native: NativePorts; free(bytes: Uint8Array): void; countRead(bytes: number): void }
  /** Usable free disk space. */
  spareBytes(): number
  signal: AbortSignal
  /** The local path that DuckDB reads. */
  path: string
  source: ByteSource
  footer: ParquetFooter
  groups: readonly RowGroup[]
  /** The chunks of the projected columns. */
  chunks: readonly ColumnChunk[]
}

/**
 * Copies column chunks and their Bloom filters to their original offsets, and marks the columns as present.
 * @param isInPlace False for chunks that have already been written elsewhere.
 */
export async function copyChunks(
  copy: ParquetCopy,
  chunks: readonly ColumnChunk[],
  { host, signal, source }: CopyRequest,
  isInPlace: (chunk: ColumnChunk) => boolean = () => true,
): Promise<void> {
  const extents = [...chunks.filter(isInPlace), ...chunks.flatMap(({ bloomFilter }) => bloomFilter ?? [])]
  await inParallel(coalesced(extents), READS_MAX, signal, async ({ start, end }, stopped) => {
    let at = start
    for await (const bytes of source.bytes(start, end)) {
      stopped.throwIfAborted()
      copy.write(bytes, at)
      at += bytes.length
      host.free(bytes)
    }
  })
  for (const column of new Set(chunks.map(chunk => chunk.column))) copy.mark(column)
}

export function bytesOf(extents: readonly Extent[]): number {
  return extents.reduce((sum, { start, end }) => sum + end - start, 0)
}

/** An upper bound on the number of top-level columns. */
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
