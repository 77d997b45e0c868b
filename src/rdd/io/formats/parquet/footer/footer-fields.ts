/** The ids of the fields of a footer's structs, from parquet.thrift. */

export const FILE = { schema: 2, rows: 3, rowGroups: 4, metadata: 5, columnOrders: 7 } as const
export const ELEMENT = {
  type: 1,
  name: 4,
  children: 5,
  convertedType: 6,
  scale: 7,
  id: 9,
  logicalType: 10,
} as const
export const GROUP = { chunks: 1, rows: 3 } as const
export const CHUNK_METADATA = 3
export const METADATA = {
  type: 1,
  encodings: 2,
  path: 3,
  codec: 4,
  values: 5,
  uncompressedBytes: 6,
  bytes: 7,
  data: 9,
  dictionary: 11,
  statistics: 12,
  bloom: 14,
  bloomBytes: 15,
  sizeStatistics: 16,
} as const
export const UNENCODED_BYTES = 1
export const STATISTICS = {
  deprecatedMax: 1,
  deprecatedMin: 2,
  nulls: 3,
  distinct: 4,
  max: 5,
  min: 6,
} as const
