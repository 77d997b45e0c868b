import { crc32 } from 'node:zlib'
import { ARRAY_VALUES_MAX, CONTAINER_ROWS, COOKIE, MAGIC, maskedRows } from './deleted-rows.ts'

/** Writes the deletion vectors of Delta Lake, which `deleted-rows.ts` reads. */

/** The first byte of a file of vectors. */
export const VECTOR_FILE_VERSION = 1

const CONTAINER_BYTES = CONTAINER_ROWS / 8

interface Container {
  /** The upper half of its row numbers. */
  key: number
  cardinality: number
  content: Buffer
}

export interface EncodedVector {
  /** As in a file: the vector between its size and its checksum. */
  stored: Buffer
  sizeBytes: number
  cardinality: number
}

/** @param mask As `DeletedRows` gives it for a whole file of fewer than 2^32 rows. */
export function encodeVector(mask: Buffer): EncodedVector {
  const containers: Container[] = []
  for (let key = 0; key * CONTAINER_BYTES < mask.length; key++) {
    const values = maskedRows(mask.subarray(key * CONTAINER_BYTES, (key + 1) * CONTAINER_BYTES))
    if (values.length > 0) containers.push({ key, cardinality: values.length, content: contentOf(values) })
  }
  // One 32-bit bitmap, whose key is 0.
  const head = Buffer.alloc(16)
  head.writeUInt32LE(MAGIC)
  head.writeBigUInt64LE(1n, 4)
  const vector = Buffer.concat([head, headerOf(containers), ...containers.map(({ content }) => content)])
  const stored = Buffer.alloc(vector.length + 8)
  stored.writeUInt32BE(vector.length)
  vector.copy(stored, 4)
  stored.writeUInt32BE(crc32(vector), vector.length + 4)
  return {
    stored,
    sizeBytes: vector.length,
    cardinality: containers.reduce((sum, each) => sum + each.cardinality, 0),
  }
}

/** The cookie, the number of containers, the key and cardinality of each, and then the offset of each. */
function headerOf(containers: readonly Container[]): Buffer {
  const header = Buffer.alloc(8 + 8 * containers.length)
  header.writeUInt32LE(COOKIE.withoutRuns)
  header.writeUInt32LE(containers.length, 4)
  let offset = header.length
  for (const [at, { key, cardinality, content }] of containers.entries()) {
    header.writeUInt16LE(key, 8 + 4 * at)
    header.writeUInt16LE(cardinality - 1, 10 + 4 * at)
    header.writeUInt32LE(offset, 8 + 4 * (containers.length + at))
    offset += content.length
  }
  return header
}

function contentOf(values: readonly number[]): Buffer {
  const isArray = values.length <= ARRAY_VALUES_MAX
  const content = Buffer.alloc(isArray ? 2 * values.length : CONTAINER_BYTES)
  for (const [at, value] of values.entries()) {
    if (isArray) content.writeUInt16LE(value, 2 * at)
    else content[value >>> 3]! |= 1 << (value & 7)
  }
  return content
}
