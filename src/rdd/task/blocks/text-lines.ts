import { utf8BomBytes } from '../../../base/content/text-bytes.ts'
import type { LineRange } from '../../plan/plan.ts'
import { ENGINE } from '../config.ts'
import type { MemoryReservation } from '../task-memory.ts'

const NEWLINE = 0x0a

/** Returns the first offset to read. The byte before the range shows whether a line begins at its start. */
export function firstByteOf(range: LineRange): number {
  return range.start === 0 ? 0 : range.start - 1
}

/**
 * Splits a stored block, which a text source pushes in chunks of any size, into pieces of whole lines of about 64 KiB.
 * As in Hadoop, a line belongs to the range in which it begins: reading starts after the first newline at or after
 * `start - 1`, and ends with the first newline at or after `end - 1`, or with the block. Every piece but a block's last
 * ends with a newline. A piece is valid until the next one, because it may be a view of the chunk.
 */
export class TextLines {
  readonly #range: LineRange
  readonly #memory: MemoryReservation
  /** The block offset of the next byte. */
  #position: number
  #skipping: boolean
  #done = false
  /** The block offset of the last piece yielded. */
  pieceAt = 0
  /** Bytes of a line that has not ended yet. */
  #open: Buffer[] = []
  #openBytes = 0
  /** The next byte is the first of a file, which may begin with a byte-order mark. */
  #beginsFile: boolean

  /**
   * Push the bytes from `firstByteOf(range)` on.
   * @param isFirstBlock The block is the first one of its file.
   */
  constructor(range: LineRange, memory: MemoryReservation, isFirstBlock = false) {
    this.#range = range
    this.#beginsFile = isFirstBlock && range.start === 0
    this.#memory = memory
    this.#position = firstByteOf(range)
    this.#skipping = range.start > 0
    this.#done = range.start >= range.end
  }

  /**
   * Splits a chunk. Pieces end where they would in a remote read, which arrives 64 KiB at a time, because batch
   * boundaries depend on them.
   */
  *push(chunk: Uint8Array): Generator<Buffer, void, undefined> {
    for (let at = 0; at < chunk.length;) {
      const freeBytes = ENGINE.textBlockBytes - (this.#position % ENGINE.textBlockBytes)
      yield* this.#push(chunk.subarray(at, at + freeBytes))
      at += freeBytes
    }
  }

  *#push(chunk: Uint8Array): Generator<Buffer, void, undefined> {
    let bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.byteLength)
    const chunkStart = this.#position
    this.#position += bytes.length
    if (this.#done) return
    let start = 0
    if (this.#beginsFile) {
      this.#beginsFile = false
      start = utf8BomBytes(bytes)
    }
    if (this.#skipping) {
      const newline = bytes.indexOf(NEWLINE)
      if (newline < 0) return
      start = newline + 1
      this.#skipping = false
      if (chunkStart + start >= this.#range.end) {
        this.#done = true
        return
      }
    }
    // The last line contains the range's last byte, which may itself be the newline.
    const last = Math.max(this.#range.end - 1 - chunkStart, start)
    if (last < bytes.length) {
      const newline = bytes.indexOf(NEWLINE, last)
      if (newline >= 0) {
        bytes = bytes.subarray(0, newline + 1)
        this.#done = true
      }
    }
    yield* this.#cut(bytes, start, chunkStart)
  }

  /** Yields the last line if the block does not end with a newline. */
  *end(): Generator<Buffer, void, undefined> {
    if (this.#openBytes === 0) return
    this.pieceAt = this.#position - this.#openBytes
    yield this.#closeWith(Buffer.alloc(0))
  }

  *#cut(bytes: Buffer, from: number, chunkStart: number): Generator<Buffer, void, undefined> {
    let start = from
    if (this.#openBytes > 0) {
      const newline = bytes.indexOf(NEWLINE, start)
      if (newline < 0) {
        this.#buffer(bytes.subarray(start))
        return
      }
      this.pieceAt = chunkStart + start - this.#openBytes
      yield this.#closeWith(bytes.subarray(start, newline + 1))
      start = newline + 1
    }
    while (start < bytes.length) {
      const end = cutAfter(bytes, start)
      if (end === 0) {
        this.#buffer(bytes.subarray(start))
        return
      }
      this.pieceAt = chunkStart + start
      yield bytes.subarray(start, end)
      start = end
    }
  }

  /** Copies a partial line, because the caller may reuse the chunk. */
  #buffer(bytes: Buffer): void {
    this.#open.push(Buffer.from(bytes))
    this.#openBytes += bytes.length
    this.#memory.resize(this.#openBytes)
  }

  #closeWith(bytes: Buffer): Buffer {
    const line = Buffer.concat([...this.#open, bytes])
    this.#open = []
    this.#openBytes = 0
    this.#memory.resize(0)
    return line
  }
}

/** Finds the end of the last line that ends within 64 KiB, else of the first line; 0 when no line ends. */
function cutAfter(bytes: Buffer, start: number): number {
  const limit = start + ENGINE.textBlockBytes
  if (limit < bytes.length) {
    const newline = bytes.lastIndexOf(NEWLINE, limit - 1)
    return newline >= start ? newline + 1 : bytes.indexOf(NEWLINE, limit) + 1
  }
  const newline = bytes.lastIndexOf(NEWLINE)
  return newline >= start ? newline + 1 : 0
}
