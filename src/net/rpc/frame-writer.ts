import { asError } from '../../base/caught-value.ts'
import { encodeFrame, encodeHeader, FRAME } from './frame-codec.ts'
import { LinkMeter } from './link-meter.ts'
import { tooLarge } from './rpc-errors.ts'

/** The duplex byte stream under a channel. */
export interface DuplexPort {
  /**
   * Queues bytes without copying them.
   * @returns false when the port is full: wait for `onDrain`. May throw once the port is closed
   */
  send(bytes: Uint8Array): boolean
  /** Bytes queued here that the remote has not taken. */
  readonly queuedBytes: number
  onBytes(listener: (bytes: Uint8Array) => void): void
  onDrain(listener: () => void): void
  /** Called once, whichever end closed the port. */
  onClose(listener: (error?: Error) => void): void
  /** Writes what is queued, then closes. */
  close(): void
  abort(error: Error): void
}

export interface FrameWriterOptions {
  port: DuplexPort
  /** Names the remote in errors. */
  remote: string
  /** Bytes queued for a remote that does not read. Above it the channel is closed. */
  outboundBytesMax: number
  /** Limits the queues below the port with a send window, since notes cannot overtake bytes in them. @default false */
  paced?: boolean
  /** Called when the port cannot be written to, or the remote does not read. */
  onFailure(error: Error): void
}

/** Smaller payloads are copied to share a write with their header. Above this, two writes are cheaper (measured). */
const COPY_BYTES_MAX = 16 * 1024

/** A paced writer cuts bodies into frames of at least this size. */
const SLICE_BYTES_MIN = 32 * 1024

const clock = (): number => performance.now()

/**
 * The write side of a channel. Heads and bodies queue while the port or the send window is full. One-way messages have
 * priority, and control frames never wait. Small frames of one event-loop turn are coalesced, because each write costs
 * a TLS record, a system call, and a wake-up of the remote.
 */
export class FrameWriter {
  readonly meter = new LinkMeter()
  readonly #options: FrameWriterOptions
  readonly #port: DuplexPort
  /** Writes that wait for the port. Each call, answer, body or note has at most one. */
  #waiting: (() => void)[] = []
  readonly #notes: (() => void)[] = []
  #blocked = false
  #closed = false
  /** Frames of this turn of the event loop, at most COPY_BYTES_MAX and the last one. */
  #batch: Uint8Array[] = []
  #batchBytes = 0
  #flushing: NodeJS.Immediate | undefined
  /** Consecutive bytes of one body from this turn, which will share a frame. */
  #joined: { id: number; parts: Uint8Array[]; bytes: number; turn: NodeJS.Immediate } | undefined
  /** Above 0, a body's frames are joined up to this size, which the remote must accept. Its cost is per frame. */
  joinedBytesMax = 0

  constructor(options: FrameWriterOptions) {
    this.#options = options
    this.#port = options.port
    this.#port.onDrain(() => this.#onDrain())
  }

  /** Runs `write` now, or in turn when the port takes more. @returns false when it runs later */
  whenWritable(write: () => void): boolean {
    if (this.#closed || (this.#waiting.length + this.#notes.length === 0 && this.#isWritable())) {
      write()
      return true
    }
    this.#waiting.push(write)
    return false
  }

  /** As `whenWritable`, for a one-way message. Votes, heartbeats and probes are small, and do not wait for the window. */
  whenWritableFirst(bytes: number, write: () => void): void {
    const fits = bytes <= COPY_BYTES_MAX ? !this.#blocked : this.#isWritable()
    if (this.#closed || (this.#notes.length === 0 && fits)) write()
    else this.#notes.push(write)
  }

  /** Drops a waiting write. Else the cancelled calls of a remote that reads nothing would pile up. */
  forget(write: () => void): void {
    const at = this.#waiting.indexOf(write)
    if (at >= 0) this.#waiting.splice(at, 1)
  }

  /** Writes a whole frame. Called inside `whenWritable`. */
  write(frame: Uint8Array): void {
    this.#writeJoined()
    this.#put(frame)
    this.#wrote(frame.byteLength)
  }

  /** Called inside `whenWritable`. */
  data(id: number, bytes: Uint8Array): void {
    if (this.joinedBytesMax > 0) return this.#join(id, bytes)
    if (this.#options.paced !== true || bytes.byteLength <= SLICE_BYTES_MIN) return this.#dataFrame(id, bytes)
    const sliceBytes = Math.max(SLICE_BYTES_MIN, Math.floor(this.meter.windowBytes(clock()) / 4))
    for (let at = 0; at < bytes.byteLength && !this.#closed; at += sliceBytes) {
      if (at > 0 && !this.#isWritable()) {
        this.#waiting.unshift(() => this.data(id, bytes.subarray(at)))
        return
      }
      this.#dataFrame(id, bytes.subarray(at, at + sliceBytes))
    }
  }

  /** The remote's pong has arrived. */
  onPong(): void {
    this.meter.onPong(clock())
    this.#writeWaiting()
  }

  /** Asks the remote for a pong, which confirms all that was written before. */
  ping(): void {
    this.#writeJoined()
    const id = this.meter.ping(clock())
    if (id !== undefined) this.#put(encodeFrame(FRAME.ping, id))
  }

  /** Sends a frame that must not wait. The channel closes when a remote causes many of them and reads nothing. */
  control(frame: Uint8Array): void {
    const { remote, outboundBytesMax } = this.#options
    const { queuedBytes } = this.#port
    if (this.#closed || queuedBytes <= outboundBytesMax) return this.write(frame)
    this.#options.onFailure(tooLarge(`queue to ${remote}`, queuedBytes, outboundBytesMax))
  }

  /** Sends what was written, and drops writes that wait. */
  close(): void {
    this.#closed = true
    this.flush()
    const waiting = [...this.#notes.splice(0), ...this.#waiting]
    this.#waiting = []
    for (const write of waiting) write()
  }

  #dataFrame(id: number, bytes: Uint8Array): void {
    if (bytes.byteLength <= COPY_BYTES_MAX) return this.write(encodeFrame(FRAME.data, id, bytes))
    this.#put(encodeHeader(FRAME.data, id, bytes.byteLength))
    this.#put(bytes)
    this.#wrote(bytes.byteLength)
  }

  #join(id: number, bytes: Uint8Array): void {
    if (this.#joined?.id !== id || this.#joined.bytes + bytes.byteLength > this.joinedBytesMax)
      this.#writeJoined()
    const joined = (this.#joined ??= {
      id,
      parts: [],
      bytes: 0,
      turn: setImmediate(() => this.#writeJoined()),
    })
    const last = joined.parts.at(-1)
    if (last?.buffer === bytes.buffer && last.byteOffset + last.byteLength === bytes.byteOffset)
      joined.parts.splice(
        -1,
        1,
        new Uint8Array(last.buffer, last.byteOffset, last.byteLength + bytes.byteLength),
      )
    else joined.parts.push(bytes)
    joined.bytes += bytes.byteLength
  }

  #writeJoined(): void {
    if (this.#joined === undefined) return
    const { id, parts, bytes, turn } = this.#joined
    this.#joined = undefined
    clearImmediate(turn)
    this.#put(encodeHeader(FRAME.data, id, bytes))
    for (const part of parts) this.#put(part)
    this.#wrote(bytes)
  }

  /** If this returns false, a drain or a pong will follow. */
  #isWritable(): boolean {
    if (this.#blocked) return false
    if (this.#options.paced !== true || !this.meter.isWindowFull(clock)) return true
    if (this.meter.unpingedBytes >= COPY_BYTES_MAX) this.ping()
    return false
  }

  #wrote(bytes: number): void {
    if (!this.meter.wrote(bytes, clock)) return
    this.ping()
    // It shares the system call of the frame before it.
    this.flush()
  }

  #put(bytes: Uint8Array): void {
    if (this.#closed) return
    if (bytes.byteLength > COPY_BYTES_MAX) {
      this.flush()
      this.#send(bytes)
      return
    }
    this.#batch.push(bytes)
    this.#batchBytes += bytes.byteLength
    if (this.#batchBytes > COPY_BYTES_MAX) this.flush()
    else this.#flushing ??= setImmediate(() => this.flush())
  }

  /** Sends the small frames of this turn now. */
  flush(): void {
    clearImmediate(this.#flushing)
    this.#flushing = undefined
    const batch = this.#batch
    if (batch.length === 0) return
    this.#batch = []
    this.#batchBytes = 0
    this.#send(batch.length === 1 ? batch[0]! : Buffer.concat(batch))
  }

  #send(bytes: Uint8Array): void {
    try {
      if (!this.#port.send(bytes)) this.#blocked = true
    } catch (error) {
      // A failed write after `close` is irrelevant.
      if (!this.#closed) this.#options.onFailure(asError(error))
    }
  }

  #onDrain(): void {
    this.#blocked = false
    this.#writeWaiting()
  }

  #writeWaiting(): void {
    while (this.#notes.length + this.#waiting.length > 0 && this.#isWritable()) {
      const write = this.#notes.shift() ?? this.#waiting.shift()
      write?.()
    }
  }
}
