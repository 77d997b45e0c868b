import { TrafficWindow } from '../../base/process/traffic-window.ts'
import type { BulkConnection, BulkOwner } from './bulk-connection.ts'
import type { ChannelLimits } from '../config.ts'
import type { Role } from '../hello.ts'
import { encodeFrame, encodeMoved, FRAME, type FrameKind } from './frame-codec.ts'
import type { FrameWriter } from './frame-writer.ts'
import type { LinkRate } from './link-meter.ts'
import type { BodyCarrier } from './bodies/outbound-body.ts'
import { violation } from './rpc-errors.ts'
import { encodeError } from './wire-error.ts'

export interface BulkLaneOptions {
  /** Of the control connection. */
  writer: FrameWriter
  limits: ChannelLimits
  /** Bytes of bodies have arrived on the bulk connection, or were confirmed there. */
  onProgress(receivedBytes: number): void
  /** A DATA, END or ERROR frame, in its body's order. */
  onBodyFrame(kind: FrameKind, id: number, payload: Uint8Array): void
  /** Bodies were lost with the bulk connection, so the channel cannot go on. */
  onLoss(error: Error): void
}

/** Opens a bulk connection in the background. A threaded one is encrypted in TLS threads at both ends. */
type BulkDial = (isThreaded: boolean) => void

/** Frames of a body that have overtaken its beginning on the control connection. */
interface Held {
  count: number
  frames: { kind: FrameKind; payload: Uint8Array }[]
}

/** More than the total credit that a process grants. */
const HELD_BYTES_MAX = 128 << 20
/** The approximate overhead of a buffered frame. */
const HELD_FRAME_BYTES = 256

/**
 * Avoids head-of-line blocking on a channel's control connection. Every body starts there, so none waits for a dial.
 * One that grows large moves to the bulk connection once that is open. A MOVED frame on both connections marks the
 * switch, so that the reader gets the bytes in order.
 */
export class BulkLane implements BulkOwner {
  readonly #options: BulkLaneOptions
  /** The newest is last. An older one is finishing its bodies. */
  #connections: BulkConnection[] = []
  /** Undefined when the remote takes no bulk connection. */
  #ask: (() => void) | undefined
  #askedMs = -Infinity
  #dial: BulkDial | undefined
  readonly #traffic = new TrafficWindow()
  #threadedDialMs = -Infinity
  /** Bytes of large bodies that had to use the control connection. */
  #controlBodyBytes = 0
  #role: Role = 'peer'
  #movedOut = 0
  /** The number of the remote's moves seen on the control connection. */
  #movedIn = 0
  readonly #held = new Map<number, Held>()
  #heldBytes = 0
  #isClosed = false

  constructor(options: BulkLaneOptions) {
    this.#options = options
  }

  get rate(): LinkRate {
    return this.#options.writer.meter.rate
  }

  /**
   * Called when both ends support a bulk connection.
   * @param dial Set for the dialler of the control connection, which is known to get through. The other end sends it a
   * request.
   * @param role `client` if either end is one.
   */
  enable(dial: BulkDial | undefined, role: Role = 'peer'): void {
    this.#role = role
    this.#dial = dial
    this.#ask = () => (dial ? dial(false) : this.#options.writer.control(encodeFrame(FRAME.wantBulk, 0)))
  }

  /** This end, or the remote, has large bodies to send. */
  want(): void {
    const nowMs = performance.now()
    if (this.#ask === undefined || this.#usable !== undefined) return
    if (nowMs - this.#askedMs < this.#options.limits.bulkRetryMs) return
    this.#askedMs = nowMs
    this.#ask()
  }

  /** Creates the carrier of one outbound body. */
  carrier(id: number, onDone: () => void): BodyCarrier {
    let { writer } = this.#options
    let bulk: BulkConnection | undefined
    let sentBytes = 0
    return {
      whenWritable: write => writer.whenWritable(write),
      data: bytes => {
        sentBytes += bytes.byteLength
        if (bulk === undefined && sentBytes > this.#options.limits.inlineBodyBytesMax) {
          bulk = this.#move(id, bytes.byteLength, sentBytes > bytes.byteLength)
          writer = bulk?.writer ?? writer
        }
        if (bulk !== undefined) this.#onBulkBytes(bytes.byteLength)
        writer.data(id, bytes)
      },
      end: () => writer.control(encodeFrame(FRAME.end, id)),
      fail: error => writer.control(encodeFrame(FRAME.error, id, encodeError(error))),
      onDone: () => {
        bulk?.endBody()
        // The end then shares the system call of the last bytes.
        writer.flush()
        onDone()
      },
    }
  }

  /** Releases buffered frames once the control connection has caught up to the remote's `count`-th move. */
  onMoved(count: number): void {
    this.#movedIn = count
    for (const [id, held] of this.#held) {
      if (!this.#hasSeenMove(held.count)) continue
      this.#held.delete(id)
      this.#heldBytes -= HELD_FRAME_BYTES
      for (const { kind, payload } of held.frames) {
        this.#heldBytes -= payload.byteLength + HELD_FRAME_BYTES
        this.#options.onBodyFrame(kind, id, payload)
      }
    }
  }

  close(): void {
    this.#isClosed = true
    this.#held.clear()
    for (const connection of this.#connections) connection.close()
  }

  // ---- the bulk connection ----

  attach(connection: BulkConnection): void {
    if (this.#isClosed || this.#connections.length > 1) return connection.close()
    this.#connections = [...this.#connections, connection]
    this.#askedMs = -Infinity
    this.#controlBodyBytes = 0
  }

  onProgress(receivedBytes: number): void {
    this.#onBulkBytes(receivedBytes)
    this.#options.onProgress(receivedBytes)
  }

  onMovedIn(id: number, count: number): void {
    if (this.#hasSeenMove(count)) return
    this.#hold(0)
    this.#held.set(id, { count, frames: [] })
  }

  onBodyFrame(kind: FrameKind, id: number, payload: Uint8Array): void {
    const held = this.#held.get(id)
    if (held === undefined) return this.#options.onBodyFrame(kind, id, payload)
    this.#hold(payload.byteLength)
    held.frames.push({ kind, payload })
  }

  onClosed(connection: BulkConnection, loss: Error | undefined): void {
    this.#connections = this.#connections.filter(each => each !== connection)
    if (loss !== undefined) this.#options.onLoss(loss)
  }

  get #usable(): BulkConnection | undefined {
    return this.#connections.findLast(connection => connection.takesBodies)
  }

  /** Bodies delay little on a fast link. An overloaded peer measures no rate, and can least afford a handshake. */
  get #afterBytes(): number {
    const { bulkAfterBytes, bulkAfterMs, bulkAfterBytesMax, clientBulkAfterBytes } = this.#options.limits
    if (this.#role === 'client') return clientBulkAfterBytes
    const bytes = ((this.rate.bytesPerSecond(performance.now()) ?? Infinity) * bulkAfterMs) / 1_000
    return Math.max(bulkAfterBytes, Math.min(bytes, bulkAfterBytesMax))
  }

  /** Replaces a busy connection with a threaded one. The old one finishes its bodies, and closes when it is idle. */
  #onBulkBytes(bytes: number): void {
    if (this.#dial === undefined || this.#connections.length !== 1 || this.#usable?.isThreaded !== false)
      return
    const nowMs = performance.now()
    if (!this.#traffic.add(bytes, nowMs) || nowMs - this.#threadedDialMs < this.#options.limits.bulkIdleMs)
      return
    this.#threadedDialMs = nowMs
    this.#dial(true)
  }

  #move(id: number, bytes: number, hasBegun: boolean): BulkConnection | undefined {
    const bulk = this.#usable
    if (bulk === undefined) {
      this.#controlBodyBytes += bytes
      if (this.#controlBodyBytes >= this.#afterBytes) this.want()
      return undefined
    }
    bulk.beginBody()
    // Nothing can be overtaken then: the remote has given credit, so it has the head.
    if (!hasBegun) return bulk
    this.#movedOut = (this.#movedOut + 1) >>> 0
    for (const { writer } of [this.#options, bulk]) writer.write(encodeMoved(id, this.#movedOut))
    return bulk
  }

  /** Counts are u32, and wrap around. */
  #hasSeenMove(count: number): boolean {
    return ((count - this.#movedIn) | 0) <= 0
  }

  #hold(bytes: number): void {
    this.#heldBytes += bytes + HELD_FRAME_BYTES
    if (this.#heldBytes > HELD_BYTES_MAX) throw violation('more bytes of bodies than they have credit')
  }
}
