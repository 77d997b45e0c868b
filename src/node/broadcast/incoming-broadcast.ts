import { ShoalError } from '../../base/index.ts'
import { isPieceGood, pieceCount, pieceRange, type BroadcastRef } from '../../rdd/index.ts'
import { unshared, type StoredBroadcast } from './broadcast-store.ts'

/**
 * The buffer that `BroadcastFetch` fills while a broadcast arrives. A broadcast is cut into pieces, each with its own
 * checksum. Only verified pieces can be read, and they can be served to other peers before the rest has arrived.
 */
export class IncomingBroadcast implements StoredBroadcast {
  readonly ref: BroadcastRef
  readonly session: string
  readonly bytes: Uint8Array
  generation = 0
  readonly #count: number
  #verified = 0
  #receivedBytes = 0
  #changed = Promise.withResolvers<void>()
  readonly #ended = new AbortController()

  constructor(ref: BroadcastRef, session: string) {
    this.ref = ref
    this.session = session
    this.#count = pieceCount(ref)
    this.bytes = new Uint8Array(new SharedArrayBuffer(ref.sizeBytes))
  }

  /** The first piece that is missing. */
  get nextPiece(): number {
    return this.#verified
  }

  /** The furthest byte that any source has reached, verified or not. */
  get receivedBytes(): number {
    return this.#receivedBytes
  }

  get isComplete(): boolean {
    return this.#verified === this.#count
  }

  /** Aborts when the broadcast is complete or abandoned. */
  get ended(): AbortSignal {
    return this.#ended.signal
  }

  /**
   * Consumes a body that starts at piece `first`. Several sources may call this concurrently.
   * @throws BAD_MESSAGE if the body is corrupt or truncated
   */
  async fill(body: AsyncIterable<Uint8Array>, first: number): Promise<void> {
    let piece = first
    let [at, end] = pieceRange(this.ref, piece)
    let parts: Uint8Array[] = []
    for await (let rest of body) {
      while (rest.byteLength > 0) {
        if (at === end) throw this.#badMessage('more bytes than it has')
        const part = rest.subarray(0, end - at)
        rest = rest.subarray(part.byteLength)
        parts.push(part)
        at += part.byteLength
        this.#receivedBytes = Math.max(this.#receivedBytes, at)
        if (at < end) continue
        if (piece === this.#verified) this.#add(parts)
        parts = []
        ;[at, end] = pieceRange(this.ref, ++piece)
      }
    }
    if (!this.isComplete) throw this.#badMessage(`only ${at} of ${this.ref.sizeBytes} bytes`)
  }

  /** Waits for a piece. @returns undefined if the broadcast is abandoned first */
  async piece(piece: number): Promise<Uint8Array | undefined> {
    while (piece >= this.#verified) {
      if (this.ended.aborted) return undefined
      await this.#changed.promise
    }
    return unshared(this.bytes.subarray(...pieceRange(this.ref, piece)))
  }

  end(reason: unknown): void {
    this.#ended.abort(reason)
    this.#changed.resolve()
  }

  #add(parts: readonly Uint8Array[]): void {
    const piece = this.#verified
    if (!isPieceGood(this.ref, piece, parts))
      throw this.#badMessage(`bytes that differ from the checksum of piece ${piece}`)
    let [at] = pieceRange(this.ref, piece)
    for (const part of parts) {
      this.bytes.set(part, at)
      at += part.byteLength
    }
    this.#verified += 1
    this.#changed.resolve()
    this.#changed = Promise.withResolvers()
    if (this.isComplete) this.end(COMPLETE)
  }

  #badMessage(what: string): ShoalError<'BAD_MESSAGE'> {
    const reason = `${what} of broadcast ${this.ref.id}`
    return new ShoalError('BAD_MESSAGE', { type: 'broadcast', reason }, `received ${reason}`)
  }
}

const COMPLETE = new ShoalError('CANCELLED', { what: 'the fetch of a broadcast that is complete' })
