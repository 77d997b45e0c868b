import { BatchReader } from './batch-reader.ts'
import {
  BATCH_BYTES_MAX,
  BATCH_ROWS_MAX,
  COLUMN,
  HEADER_BYTES,
  MAGIC,
  malformed,
  TEMPORAL_VERSION,
  VERSION,
} from './batch-format.ts'
import { buildTuples, readColumn, readTupleColumns } from './decode-column.ts'

/** The key and value columns of a batch of pairs. */
export interface PairColumns {
  count: number
  keys: ArrayLike<unknown>
  values: ArrayLike<unknown>
}

/** Decodes all rows of a partition. @throws BAD_MESSAGE for malformed bytes, and never anything else */
export function decodeRows<T = unknown>(bytes: Uint8Array): T[] {
  const total = countRows(bytes)
  // V8 puts larger preallocated arrays into dictionary mode.
  const rows = total <= ROWS_AT_ONCE_MAX ? new Array<T>(total) : []
  let next = 0
  for (const batch of decodeBatches(bytes)) {
    if (batch.length === total && Array.isArray(batch)) return batch
    for (let i = 0; i < batch.length; i++) rows[next++] = batch[i] as T
  }
  return rows
}

const ROWS_AT_ONCE_MAX = 1 << 24

/** Decodes lazily, batch by batch. A batch of numbers may be a typed array, which must not be modified. */
export function* decodeBatches(bytes: Uint8Array): Generator<ArrayLike<unknown>, void, undefined> {
  for (const batch of batchesOf(bytes)) yield readColumn(batch.reader, batch.rows, 0).values
}

/** Decodes pairs batch by batch, keys and values apart. @throws BAD_MESSAGE when a row is not a pair */
export function* decodePairBatches(bytes: Uint8Array): Generator<PairColumns, void, undefined> {
  for (const { reader, rows: count, bytes: batch } of batchesOf(bytes)) {
    if (reader.byte() === COLUMN.tuple) {
      const columns = readTupleColumns(reader, count, 0)
      if (columns.length === 2) {
        yield { count, keys: columns[0]!.values, values: columns[1]!.values }
      } else {
        yield splitPairs(buildTuples(columns, count), count)
      }
    } else {
      yield splitPairs(readColumn(new BatchReader(batch, HEADER_BYTES), count, 0).values, count)
    }
  }
}

/** Counts rows from the batch headers alone. */
export function countRows(bytes: Uint8Array): number {
  let rows = 0
  for (const batch of batchesOf(bytes)) rows += batch.rows
  return rows
}

/**
 * For stream readers: the length of the complete batches, and the size of the next one as far as it is known. Malformed
 * bytes count as complete, so that decoding reports the error.
 */
export function wholeBatchBytes(bytes: Uint8Array): { whole: number; nextBytes: number } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  let start = 0
  while (bytes.length - start >= HEADER_BYTES) {
    const sizeBytes = view.getUint32(start + 4, true)
    if (view.getUint16(start, true) !== MAGIC || sizeBytes < HEADER_BYTES || sizeBytes > BATCH_BYTES_MAX) {
      return { whole: bytes.length, nextBytes: 0 }
    }
    if (sizeBytes > bytes.length - start) return { whole: start, nextBytes: sizeBytes }
    start += sizeBytes
  }
  return { whole: start, nextBytes: start === bytes.length ? 0 : HEADER_BYTES }
}

export function* batchesOf(
  bytes: Uint8Array,
): Generator<{ reader: BatchReader; rows: number; bytes: Uint8Array }> {
  // Buffer's slice() would return a view, not a copy.
  const aligned = bytes.byteOffset % 8 === 0 ? bytes : new Uint8Array(bytes)
  const view = new DataView(aligned.buffer, aligned.byteOffset, aligned.byteLength)
  for (let start = 0; start < aligned.length;) {
    if (aligned.length - start < HEADER_BYTES) throw malformed('a batch without a whole header')
    if (view.getUint16(start, true) !== MAGIC) throw malformed('these are not rows')
    const version = view.getUint8(start + 2)
    if (version < VERSION || version > TEMPORAL_VERSION)
      throw malformed(`version ${version}, this peer reads ${VERSION} to ${TEMPORAL_VERSION}`)
    const sizeBytes = view.getUint32(start + 4, true)
    const rows = view.getUint32(start + 8, true)
    if (sizeBytes < HEADER_BYTES || sizeBytes % 8 !== 0 || sizeBytes > aligned.length - start) {
      throw malformed(`a batch of ${sizeBytes} bytes where ${aligned.length - start} are left`)
    }
    if (rows > BATCH_ROWS_MAX) throw malformed(`a batch of ${rows} rows`)
    const batch = aligned.subarray(start, start + sizeBytes)
    yield { reader: new BatchReader(batch, HEADER_BYTES), rows, bytes: batch }
    start += sizeBytes
  }
}

function splitPairs(rows: ArrayLike<unknown>, count: number): PairColumns {
  const keys: unknown[] = []
  const values: unknown[] = []
  for (let i = 0; i < count; i++) {
    const row = rows[i]
    if (!Array.isArray(row)) throw malformed('a row is not a [key, value] pair')
    keys.push(row[0])
    values.push(row[1])
  }
  return { count, keys, values }
}
