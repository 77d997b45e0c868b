import type { RowGroup } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'

/** The deprecated codec, with or without Hadoop's frames. DuckDB reads only its successor, LZ4_RAW. */
const LZ4 = 5
/** DuckDB decodes BYTE_STREAM_SPLIT only for the physical types FLOAT and DOUBLE. */
const SPLIT_TYPES = [4, 5]

/**
 * Whether DuckDB refuses a chunk that Shoal's page reader can decode for it.
 * @param columns Those that are read, by their index in the file. @default all
 */
export function hasUnsupportedChunk(groups: readonly RowGroup[], columns?: ReadonlySet<number>): boolean {
  return groups.some(({ chunks }) =>
    chunks.some(
      ({ column, codec, physicalType, hasSplitStreams }) =>
        (codec === LZ4 || (hasSplitStreams && !SPLIT_TYPES.includes(physicalType))) &&
        columns?.has(column) !== false,
    ),
  )
}
