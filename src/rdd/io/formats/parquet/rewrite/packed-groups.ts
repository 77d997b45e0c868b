import type { Extent } from '../footer/chunk-metadata.ts'
import { PARQUET_MAGIC, TAIL_BYTES } from '../footer/file-tail.ts'
import { movedGroup } from '../footer/moved-group.ts'
import { ParquetFooter, type ByteSource, type RowGroup } from '../footer/parquet-footer.ts'

/** Packs row groups that DuckDB has written into other files, without decoding them. */

/** A file that is only this much too large stays whole. */
export const SIZE_TOLERANCE = 1.1

export interface SourcedGroup {
  source: Pick<ByteSource, 'bytes'>
  /** With all its Bloom filters. */
  footer: ParquetFooter
  group: RowGroup
}

export interface PackedFile {
  /** For its statistics. Only the content has the Bloom filters. */
  footer: ParquetFooter
  content(): AsyncGenerator<Uint8Array, void>
}

/** @param groups Of files with one schema. @returns files of about equal size, with the groups in their order */
export function packedFiles(groups: readonly SourcedGroup[], bytesMax: number): PackedFile[] {
  const totalBytes = groups.reduce((sum, { group }) => sum + sizeOf(group), 0)
  const count = totalBytes <= SIZE_TOLERANCE * bytesMax ? 1 : Math.ceil(totalBytes / bytesMax)
  let end = 0
  const files = Map.groupBy(groups, ({ group }) => {
    end += sizeOf(group)
    return Math.floor((count * (end - sizeOf(group) / 2)) / totalBytes)
  })
  return Array.from(files.values(), packedFile)
}

/** As in DuckDB's files, the Bloom filters follow all row groups. */
function packedFile(groups: readonly SourcedGroup[]): PackedFile {
  const data = groups.map(({ source, group }) => ({ source, extent: group }))
  const filters = groups.map(({ source, group }) => ({ source, extent: filtersOf(group) }))
  let dataAt = PARQUET_MAGIC.length
  let filtersAt = groups.reduce((sum, { group }) => sum + sizeOf(group), dataAt)
  const moved = groups.map(({ group }, at) => {
    const { extent } = filters[at]!
    const [dataShift, filtersShift] = [dataAt - group.start, filtersAt - extent.start]
    dataAt += sizeOf(group)
    filtersAt += sizeOf(extent)
    return movedGroup(
      group,
      old => old + (old < extent.start || sizeOf(extent) === 0 ? dataShift : filtersShift),
    )
  })
  const tail = groups[0]!.footer.tailFor(moved)
  return {
    footer: ParquetFooter.withoutBloomFilters(tail.subarray(0, -TAIL_BYTES)),
    async *content() {
      // A consumer may take over the memory of what it gets.
      yield Uint8Array.from(PARQUET_MAGIC)
      for (const { source, extent } of [...data, ...filters])
        if (sizeOf(extent) > 0) yield* source.bytes(extent.start, extent.end)
      yield new Uint8Array(tail)
    },
  }
}

/** DuckDB writes the Bloom filters of a row group together, in the order of its columns. */
function filtersOf({ chunks }: RowGroup): Extent {
  const filters = chunks.flatMap(chunk => chunk.bloomFilter ?? [])
  return { start: filters[0]?.start ?? 0, end: filters.at(-1)?.end ?? 0 }
}

function sizeOf({ start, end }: Extent): number {
  return end - start
}
