import type { Socket } from 'node:net'
import type { Random } from '../../../src/base/index.ts'
import type { LinkFault } from './link-table.ts'

/** The queue size at which the pipe applies backpressure to the sender. */
const QUEUE_BYTES_MAX = 1 << 20
/** The size of each write when the rate is limited. */
const PIECE_BYTES = 16 * 1024

interface Piece {
  /** Empty at the end of the stream. */
  bytes: Uint8Array
  isEnd: boolean
  dueMs: number
}

/** One direction of a proxied connection. Copies from one socket to the other, with the link's faults applied. */
export class LinkPipe {
  readonly #source: Socket
  readonly #sink: Socket
  readonly #random: Random
  readonly #queue: Piece[] = []
  #queuedBytes = 0
  #lastDueMs = 0
  /** The earliest time at which the rate limit allows the next write. */
  #freeMs = 0
  #fault: LinkFault
  #timer: NodeJS.Timeout | undefined
  #isBlocked = false
  #isClosed = false

  constructor(source: Socket, sink: Socket, fault: LinkFault, random: Random) {
    this.#source = source
    this.#sink = sink
    this.#fault = fault
    this.#random = random
    source.on('data', (bytes: Buffer) => this.#take(bytes, false))
    source.on('end', () => this.#take(new Uint8Array(0), true))
    sink.on('drain', () => {
      this.#isBlocked = false
      this.#run()
    })
    this.#flow()
  }

  setFault(fault: LinkFault): void {
    this.#fault = fault
    // Bytes that an earlier fault held back need not wait any longer.
    const nowMs = performance.now()
    const latestMs = nowMs + (fault.delayMs ?? 0) + (fault.jitterMs ?? 0)
    this.#freeMs = Math.min(this.#freeMs, nowMs)
    this.#lastDueMs = Math.min(this.#lastDueMs, latestMs)
    for (const piece of this.#queue) piece.dueMs = Math.min(piece.dueMs, latestMs)
    this.#run()
  }

  close(): void {
    this.#isClosed = true
    clearTimeout(this.#timer)
    this.#queue.length = 0
  }

  #take(bytes: Uint8Array, isEnd: boolean): void {
    if (this.#isClosed) return
    const { delayMs = 0, jitterMs = 0, bytesPerSecond } = this.#fault
    const wantedMs = performance.now() + delayMs + jitterMs * this.#random.next()
    // A stream keeps its order, whatever the jitter.
    this.#lastDueMs = Math.max(this.#lastDueMs, wantedMs)
    const step = bytesPerSecond === undefined ? bytes.length : PIECE_BYTES
    for (let at = 0; at < bytes.length; at += step) {
      this.#queue.push({ bytes: bytes.subarray(at, at + step), isEnd: false, dueMs: this.#lastDueMs })
    }
    if (isEnd) this.#queue.push({ bytes, isEnd, dueMs: this.#lastDueMs })
    this.#queuedBytes += bytes.length
    this.#run()
  }

  /** Writes the pieces that are due, and sets a timer for the next one. */
  #run(): void {
    clearTimeout(this.#timer)
    while (!this.#isClosed && !this.#isBlocked && this.#fault.stall !== true) {
      const [piece] = this.#queue
      if (piece === undefined) break
      const waitMs = Math.max(piece.dueMs, this.#freeMs) - performance.now()
      if (waitMs > 0) {
        this.#timer = setTimeout(() => this.#run(), Math.ceil(waitMs))
        break
      }
      this.#give(piece)
    }
    this.#flow()
  }

  #give({ bytes, isEnd }: Piece): void {
    this.#queue.shift()
    this.#queuedBytes -= bytes.length
    const { bytesPerSecond } = this.#fault
    if (bytesPerSecond !== undefined) {
      this.#freeMs = Math.max(this.#freeMs, performance.now()) + (bytes.length / bytesPerSecond) * 1_000
    }
    if (isEnd) this.#sink.end()
    else this.#isBlocked = !this.#sink.write(bytes)
  }

  #flow(): void {
    if (this.#isClosed) return
    if (this.#queuedBytes >= QUEUE_BYTES_MAX) this.#source.pause()
    else this.#source.resume()
  }
}
