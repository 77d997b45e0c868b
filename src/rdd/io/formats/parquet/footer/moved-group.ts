import { CHUNK_METADATA, GROUP } from './footer-fields.ts'
import type { RowGroup } from './parquet-footer.ts'
import { integerBytes, isInteger, ThriftReader } from './thrift-reader.ts'

/** The fields of parquet.thrift that hold positions in the file. */
const POSITIONS = { group: [5], chunk: [2, 4, 6], metadata: [9, 10, 11, 14] } as const
/** Writers use smaller offsets to mean "absent". */
const POSITION_MIN = 4

/** Changes the offsets in a row group's metadata, for another file. */
export function movedGroup(group: RowGroup, positionOf: (old: number) => number): RowGroup {
  const { encoded } = group
  const reader = new ThriftReader(Buffer.from(encoded.buffer, encoded.byteOffset, encoded.length))
  const pieces: Uint8Array[] = []
  let copied = 0
  const struct = (positions: readonly number[], nested?: { field: number; read: () => unknown }): void =>
    reader.struct((field, type) => {
      if (field === nested?.field) nested.read()
      if (!positions.includes(field) || !isInteger(type)) return
      const start = reader.at
      const position = reader.integer()
      if (position < POSITION_MIN) return
      pieces.push(encoded.subarray(copied, start), integerBytes(positionOf(position)))
      copied = reader.at
    })
  const chunk = (): void =>
    struct(POSITIONS.chunk, { field: CHUNK_METADATA, read: () => struct(POSITIONS.metadata) })
  struct(POSITIONS.group, { field: GROUP.chunks, read: () => reader.list(chunk) })
  return { ...group, encoded: Buffer.concat([...pieces, encoded.subarray(copied)]) }
}
