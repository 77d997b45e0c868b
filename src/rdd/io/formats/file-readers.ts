import { corruptFile } from '../../../base/content/corrupt-file.ts'
import { hasCode } from '../../../base/errors.ts'
import { textBytes } from '../../../base/content/text-bytes.ts'
import { decompressStream } from '../../../base/content/decompress-stream.ts'
import { decodeBatches } from '../../../rows/index.ts'
import { BATCH_BYTES_MAX, HEADER_BYTES, MAGIC } from '../../../rows/codec/batch-format.ts'
import { csvReader } from './csv/csv-reader.ts'
import { type FileInput, type FileReader } from './file-input.ts'
import { jsonOfLine } from './json-line.ts'
import { parquetReader } from './parquet/parquet-reader.ts'
import type { ParquetOptions } from './parquet/parquet-options.ts'
import type { TableRows } from './parquet/delta/table-rows.ts'
import type { BuiltinFactory } from '../../task/stream-step.ts'

/** The builtins that a plan's `files` node names as its `read`. Each reads one range of a file (file-input.ts). */
export const FILE_READERS: Record<string, BuiltinFactory> = {
  /** Yields [path, text] for the whole file, decompressed. */
  readWholeText: (): FileReader =>
    async function* (input) {
      // Partial text would be mistaken for the whole file.
      if (input.isTruncated === true) return
      const text = new TextDecoder()
      let whole = ''
      for await (const chunk of textBytes(input.path, input.bytes(input.start, input.end))) {
        whole += text.decode(chunk, { stream: true })
        input.hold(2 * whole.length)
      }
      yield [[input.path, whole + text.decode()]]
    },
  /** Yields [path, bytes] for the whole file, as stored. */
  readWholeBytes: (): FileReader =>
    async function* (input) {
      yield [[input.path, await input.gather(input.start, input.end)]]
    },
  readRecords:
    (recordBytes: number): FileReader =>
    input =>
      fixedRecords(input, recordBytes),
  readObjects: (): FileReader => objects,
  readCsv: csvReader,
  jsonOfLine,
  readParquet: (options: ParquetOptions, table?: TableRows): FileReader => parquetReader(options, table),
}

async function* fixedRecords(
  input: FileInput,
  recordBytes: number,
): AsyncGenerator<readonly unknown[], void, undefined> {
  const { path, sizeBytes } = input
  let rest: Uint8Array = new Uint8Array(0)
  const isWhole = input.start === 0 && input.end === sizeBytes
  const bytes = input.bytes(input.start, input.end)
  for await (const chunk of isWhole ? decompressStream(path, bytes) : bytes) {
    const all = rest.length === 0 ? chunk : Buffer.concat([rest, chunk])
    const records: Uint8Array[] = []
    let at = 0
    for (; at + recordBytes <= all.length; at += recordBytes) {
      records.push(new Uint8Array(all.subarray(at, at + recordBytes)))
    }
    rest = new Uint8Array(all.subarray(at))
    yield records
  }
  if (rest.length > 0) {
    throw corruptFile(path, `${rest.length} bytes are left at its end after records of ${recordBytes} bytes`)
  }
}

/** Reads batches of the row codec, one after the other. */
async function* objects(input: FileInput): AsyncGenerator<readonly unknown[], void, undefined> {
  const { path } = input
  let held: Uint8Array = new Uint8Array(0)
  for await (const chunk of decompressStream(path, input.bytes(input.start, input.end))) {
    held = held.length === 0 ? new Uint8Array(chunk) : Buffer.concat([held, chunk])
    let at = 0
    while (held.length - at >= HEADER_BYTES) {
      const length = lengthOf(held.subarray(at), path)
      if (held.length - at < length) break
      // Copied, because numeric columns are views that need 8-byte alignment.
      yield* rowsOf(new Uint8Array(held.subarray(at, at + length)), path)
      at += length
    }
    held = held.subarray(at)
    input.hold(held.length)
  }
  if (held.length > 0) throw corruptFile(path, 'it ends in the middle of a batch of objects')
}

function rowsOf(batch: Uint8Array, path: string): unknown[][] {
  try {
    return Array.from(decodeBatches(batch), rows => Array.from(rows))
  } catch (error) {
    throw hasCode(error, 'BAD_MESSAGE') ? corruptFile(path, error.message, error) : error
  }
}

function lengthOf(batch: Uint8Array, path: string): number {
  const view = new DataView(batch.buffer, batch.byteOffset, HEADER_BYTES)
  if (view.getUint16(0, true) !== MAGIC) throw corruptFile(path, 'it was not written by saveAsObjectFile()')
  const length = view.getUint32(4, true)
  if (length < HEADER_BYTES || length > BATCH_BYTES_MAX)
    throw corruptFile(path, `a batch of objects claims to have ${length} bytes`)
  return length
}
