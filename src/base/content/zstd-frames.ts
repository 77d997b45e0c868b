const FRAME_MAGIC = 0xfd2fb528
/** The first of the 16 magic numbers of skippable frames. */
const SKIPPABLE_MAGIC = 0x184d2a50

export class ZstdFrameError extends RangeError {}

/** The header field that is read next. */
type Part = 'magic' | 'skippable size' | 'descriptor' | 'block'

const HEAD_BYTES: Record<Part, number> = { magic: 4, 'skippable size': 4, descriptor: 1, block: 3 }

/**
 * Splits a zstd stream at frame boundaries (RFC 8878, section 3). Node's decoder continues with the next frame only if
 * that arrives in a separate write, so it would read only the first of several concatenated files.
 */
export class ZstdFrames {
  #part: Part = 'magic'
  #head = Buffer.alloc(4)
  #headBytes = 0
  /** Bytes to skip before the next header field. */
  #skipBytes = 0
  #hasChecksum = false

  /** True where the stream may end. */
  get isAtBoundary(): boolean {
    return this.#part === 'magic' && this.#headBytes === 0 && this.#skipBytes === 0
  }

  /** Returns views of the chunk, none of which spans two frames. @throws ZstdFrameError for an invalid magic number */
  split(chunk: Uint8Array): Uint8Array[] {
    const pieces: Uint8Array[] = []
    let start = 0
    for (let at = 0; at < chunk.length;) {
      if (this.#skipBytes > 0) {
        const skipped = Math.min(this.#skipBytes, chunk.length - at)
        this.#skipBytes -= skipped
        at += skipped
      } else {
        this.#head[this.#headBytes++] = chunk[at++]!
        if (this.#headBytes < HEAD_BYTES[this.#part]) continue
        this.#headBytes = 0
        this.#readHead()
      }
      if (!this.isAtBoundary) continue
      pieces.push(chunk.subarray(start, at))
      start = at
    }
    if (start < chunk.length) pieces.push(chunk.subarray(start))
    return pieces
  }

  #readHead(): void {
    switch (this.#part) {
      case 'magic': {
        const magic = this.#head.readUInt32LE()
        const isSkippable = (magic & ~0xf) >>> 0 === SKIPPABLE_MAGIC
        if (!isSkippable && magic !== FRAME_MAGIC)
          throw new ZstdFrameError('a frame is followed by bytes that are not zstd')
        this.#part = isSkippable ? 'skippable size' : 'descriptor'
        break
      }
      case 'skippable size':
        this.#skipBytes = this.#head.readUInt32LE()
        this.#part = 'magic'
        break
      case 'descriptor': {
        const descriptor = this.#head[0]!
        const isSingle = (descriptor & 0x20) !== 0
        const dictionaryBytes = [0, 1, 2, 4][descriptor & 3]!
        const sizeBytes = [isSingle ? 1 : 0, 2, 4, 8][descriptor >> 6]!
        this.#hasChecksum = (descriptor & 4) !== 0
        this.#skipBytes = (isSingle ? 0 : 1) + dictionaryBytes + sizeBytes
        this.#part = 'block'
        break
      }
      case 'block': {
        const block = this.#head.readUIntLE(0, 3)
        const isRepeated = ((block >> 1) & 3) === 1
        this.#skipBytes = isRepeated ? 1 : block >> 3
        if ((block & 1) === 0) break
        if (this.#hasChecksum) this.#skipBytes += 4
        this.#part = 'magic'
        break
      }
    }
  }
}
