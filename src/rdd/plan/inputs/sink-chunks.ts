import { ShoalError } from '../../../base/errors.ts'
import type { FileStatistics } from '../fragment.ts'

/**
 * In the byte stream of a sink, begins a new file: the bytes up to the next marker are its content, which may be empty.
 * A stream has either no markers, and is the partition's one part file, or a marker before each of its files (`Sink.isNamed`).
 */
export interface FileStart {
  /** The whole name, relative to the output directory, such as `day=2025-01-31/part-00003.parquet`. It has passed `FileNames`. */
  file: string
}

/** An element of the stream that a sink makes of a partition. */
export type SinkChunk = Uint8Array | FileStart

/** The folder in which each task of a write to a table lists its files, as JSON. */
export const MANIFESTS = 'manifests'

export interface WrittenFile {
  /** Relative to the folder of the write. */
  path: string
  /** The values of the partition columns. */
  values: (string | null)[]
  bytes: number
  statistics: FileStatistics
}

/** A byte for the kind of a chunk, and four for its length. */
const HEAD_BYTES = 5
const START = 1

/** Encodes chunks for a task to send to its peer. Results of several calls can be concatenated. */
export function encodeSinkChunks(chunks: readonly SinkChunk[]): Uint8Array {
  return Buffer.concat(
    chunks.flatMap(chunk => {
      const content = chunk instanceof Uint8Array ? chunk : Buffer.from(chunk.file)
      const head = Buffer.alloc(HEAD_BYTES)
      if (content !== chunk) head[0] = START
      head.writeUInt32LE(content.length, 1)
      return [head, content]
    }),
  )
}

/** The yielded bytes are views of `encoded`. */
export function* decodeSinkChunks(encoded: Uint8Array): Generator<SinkChunk, void> {
  const bytes = Buffer.from(encoded.buffer, encoded.byteOffset, encoded.length)
  for (let at = 0; at < bytes.length;) {
    const end = at + HEAD_BYTES + bytes.readUInt32LE(at + 1)
    if (end > bytes.length) throw new RangeError('a chunk of a saved file is cut off')
    const content = bytes.subarray(at + HEAD_BYTES, end)
    yield bytes[at] === START ? { file: content.toString() } : content
    at = end
  }
}

/** Folders that one task of a partitioned save writes to. More are nearly always a mistake, such as an id for a column. */
export const TASK_FOLDERS_MAX = 10_000

export function tooManyFolders(partitionBy: readonly string[]): ShoalError<'PLAN_INVALID'> {
  const limit = TASK_FOLDERS_MAX.toLocaleString('en-US')
  const reason = `one partition has more than ${limit} distinct values of ${partitionBy.join(', ')}`
  const text = `partitionBy: ${reason}, and each would be a folder: choose columns with fewer values`
  return new ShoalError('PLAN_INVALID', { reason }, text)
}
