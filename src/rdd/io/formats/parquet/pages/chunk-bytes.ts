import type { AsyncBuffer } from 'hyparquet'

/** The columns of a row group share this in proportion to their sizes, so that their reads cover about the same rows. */
const GROUP_READ_BYTES = 8 << 20
export const READ_BYTES = { min: 64 << 10, max: 4 << 20 } as const
/** Ranges that are at most this far apart are read together, up to a size beyond which concurrent reads are faster. */
const JOINED = { gapBytes: 8 << 10, bytesMax: 2 << 20 } as const

export interface ByteRange {
  start: number
  end: number
}

/** Begins to read these column chunks, all at once. Small neighbours share a request. */
export function openChunks(file: AsyncBuffer, chunks: readonly ByteRange[]): ChunkBytes[] {
  const totalBytes = chunks.reduce((sum, { start, end }) => sum + end - start, 0)
  const requests: (ByteRange & { parts: { chunk: ByteRange; readBytes: number }[] })[] = []
  for (const chunk of chunks) {
    const { start } = chunk
    const share = Math.ceil((GROUP_READ_BYTES * (chunk.end - start)) / totalBytes)
    const readBytes = Math.min(Math.max(share, READ_BYTES.min), READ_BYTES.max, chunk.end - start)
    const range = { start, end: start + readBytes }
    const last = requests.at(-1)
    if (last !== undefined && canJoin(last, range)) last.end = range.end
    else requests.push({ ...range, parts: [] })
    requests.at(-1)!.parts.push({ chunk, readBytes })
  }
  return requests.flatMap(({ start, end, parts }) => {
    const buffer = file.slice(start, end)
    return parts.map(
      ({ chunk, readBytes }) =>
        new ChunkBytes(file, chunk, readBytes, { buffer, offset: chunk.start - start }),
    )
  })
}

function canJoin(first: ByteRange, second: ByteRange): boolean {
  const gap = second.start - first.end
  return gap >= 0 && gap <= JOINED.gapBytes && second.end - first.start <= JOINED.bytesMax
}

/** A request in flight, and where a chunk's next bytes are in its answer. */
interface PendingRead {
  buffer: ReturnType<AsyncBuffer['slice']>
  offset: number
}

/** Reads a column chunk from start to end, at most one request ahead of its consumer. */
export class ChunkBytes {
  /** Fetched, and not yet consumed. */
  available: Uint8Array = new Uint8Array()
  /** An estimate of the most memory that the requests for this chunk take. */
  readonly heldBytes: number
  readonly #file: AsyncBuffer
  readonly #readBytes: number
  readonly #end: number
  /** The offset in the file at which `available` ends. */
  #at: number
  #pending: PendingRead | undefined
  /** While pages are skipped, requests are just large enough for their headers. */
  #isSkipping = false

  constructor(file: AsyncBuffer, { start, end }: ByteRange, readBytes: number, first: PendingRead) {
    this.heldBytes = Math.min(2 * readBytes, end - start)
    this.#file = file
    this.#readBytes = readBytes
    this.#at = start
    this.#end = end
    this.#pending = first
  }

  get leftBytes(): number {
    return this.available.length + this.#end - this.#at
  }

  /** Consumes bytes of `available`. */
  take(length: number): Uint8Array {
    const taken = this.available.subarray(0, length)
    this.available = this.available.subarray(length)
    if (!this.#isSkipping && this.available.length < this.#readBytes / 2 && this.#at < this.#end)
      this.#pending ??= this.#request()
    return taken
  }

  /** Consumes bytes without fetching them. */
  skip(length: number): void {
    this.#isSkipping = true
    const unfetchedBytes = length - this.available.length
    this.available = this.available.subarray(length)
    if (unfetchedBytes <= 0) return
    this.#pending = undefined
    this.#at = Math.min(this.#at + unfetchedBytes, this.#end)
  }

  /** Consumes bytes, and returns them in a buffer of their own. */
  async read(length: number): Promise<Uint8Array> {
    const bytes = Buffer.allocUnsafeSlow(length)
    let at = 0
    await this.feed(length, piece => {
      bytes.set(piece, at)
      at += piece.length
      return piece.length
    })
    return bytes
  }

  /** Consumes bytes as they arrive. @param consume Returns how many it has used, which is all of the last piece. */
  async feed(length: number, consume: (piece: Uint8Array, isLast: boolean) => number): Promise<void> {
    this.#isSkipping = false
    for (let left = length; left > 0;) {
      const piece = this.available.subarray(0, left)
      left -= this.take(consume(piece, piece.length === left)).length
      if (left > 0) await this.fetchMore()
    }
  }

  /** Makes more bytes available. @throws Error if there are none */
  async fetchMore(): Promise<void> {
    const { buffer, offset } = this.#pending ?? this.#request()
    this.#pending = undefined
    const more = new Uint8Array(await buffer).subarray(offset, offset + this.#readBytes)
    if (more.length === 0) throw new Error('a column ends early')
    this.#at += more.length
    this.available = this.available.length === 0 ? more : Buffer.concat([this.available, more])
  }

  #request(): PendingRead {
    const length = this.#isSkipping ? READ_BYTES.min : this.#readBytes
    return { buffer: this.#file.slice(this.#at, Math.min(this.#at + length, this.#end)), offset: 0 }
  }
}
