import { align, BATCH_BYTES_MAX, COLUMN, malformed, TEXT } from '../batch-format.ts'
import type { BatchReader } from '../batch-reader.ts'
import { ByteWriter, writeBatchHeader } from '../byte-writer.ts'
import { batchesOf } from '../row-decoder.ts'
import type { TextColumn } from './text-column.ts'

/**
 * Pairs of ASCII strings in encoded form. They can be sorted and copied without decoding, because byte order equals
 * string order.
 */
export interface TextPairs {
  count: number
  keys: TextColumn
  values: TextColumn
  /** The size of the batch that the columns are views of. */
  sizeBytes: number
}

/** Yields batches of ASCII pairs as views, and other batches undecoded. @throws BAD_MESSAGE */
export function* textPairBatches(
  bytes: Uint8Array,
): Generator<{ texts: TextPairs } | { batch: Uint8Array }, void, undefined> {
  for (const { reader, rows, bytes: batch } of batchesOf(bytes)) {
    const texts = readTextPairs(reader, rows, batch.length)
    yield texts === undefined ? { batch } : { texts }
  }
}

function readTextPairs(reader: BatchReader, count: number, sizeBytes: number): TextPairs | undefined {
  if (count === 0 || reader.byte() !== COLUMN.tuple || reader.byte() !== 2) return undefined
  const keys = readTexts(reader, count)
  const values = keys && readTexts(reader, count)
  return keys === undefined || values === undefined ? undefined : { count, keys, values, sizeBytes }
}

function readTexts(reader: BatchReader, count: number): TextColumn | undefined {
  if (reader.byte() !== COLUMN.string || reader.byte() !== TEXT.latin1) return undefined
  const width = reader.byte()
  const sizeBytes = reader.uint32()
  const lengths = reader.lengths(width, count)
  const ends = new Uint32Array(count)
  let end = 0
  for (let i = 0; i < count; i++) ends[i] = end += lengths[i]!
  if (end !== sizeBytes) throw malformed(`strings of ${end} units in a text of ${sizeBytes}`)
  const bytes = reader.uint8Array(sizeBytes)
  return { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, sizeBytes), ends }
}

/** The thread uses one writer for every batch, because encoding is synchronous. */
const writer = new ByteWriter(1 << 20)

/** Encodes one batch of at most 8192 rows, byte-identical to encoding the strings. */
export function encodeTextPairs({ count, keys, values }: TextPairs): Uint8Array {
  writer.reset()
  writeBatchHeader(writer, count)
  writer.byte(COLUMN.tuple)
  writer.byte(2)
  writeTexts(writer, keys, count)
  const text = writeLengths(writer, values, count)
  const sizeBytes = align(writer.length + text.length, 8)
  if (text.length >= LARGE_TEXT_BYTES && sizeBytes <= BATCH_BYTES_MAX) {
    writer.uint32At(SIZE_AT, sizeBytes)
    return writer.copyWith(text, sizeBytes)
  }
  writer.bytes(text)
  writer.pad(8)
  writer.uint32At(SIZE_AT, writer.length)
  return writer.copy()
}

/** The offset of the size field in a batch header. */
const SIZE_AT = 4

/** Values of this size go straight into their batch. */
const LARGE_TEXT_BYTES = 16 * 1024

export function writeTexts(writer: ByteWriter, column: TextColumn, count: number): void {
  writer.bytes(writeLengths(writer, column, count))
}

/** Writes a column's header and lengths, and returns the text that must follow. */
function writeLengths(writer: ByteWriter, { bytes, ends }: TextColumn, count: number): Uint8Array {
  let longest = 0
  for (let i = 0, start = 0; i < count; i++) {
    const end = ends[i]!
    if (end - start > longest) longest = end - start
    start = end
  }
  const sizeBytes = ends[count - 1]!
  writer.byte(COLUMN.string)
  writer.byte(TEXT.latin1)
  const width = longest < 256 ? 1 : longest < 65536 ? 2 : 4
  writer.byte(width)
  writer.uint32(sizeBytes)
  const lengths =
    width === 1
      ? writer.uint8Array(count)
      : width === 2
        ? writer.uint16Array(count)
        : writer.uint32Array(count)
  for (let i = 0, start = 0; i < count; i++) {
    const end = ends[i]!
    lengths[i] = end - start
    start = end
  }
  return bytes.subarray(0, sizeBytes)
}
