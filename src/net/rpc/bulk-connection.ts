import { asError } from '../../base/caught-value.ts'
import { ShoalError, slowdown } from '../../base/index.ts'
import type { ChannelLimits } from '../config.ts'
import { decodeCredit, encodeFrame, FRAME, FrameParser, type FrameKind } from './frame-codec.ts'
import { FrameWriter, type DuplexPort } from './frame-writer.ts'
import type { LinkRate } from './link-meter.ts'
import { violation } from './rpc-errors.ts'
import { LivenessMonitor } from './liveness-monitor.ts'

/** What a bulk connection needs of the channel that it serves. */
export interface BulkOwner {
  readonly rate: LinkRate
  attach(connection: BulkConnection): void
  /** Bytes of bodies have arrived, or were confirmed. */
  onProgress(receivedBytes: number): void
  /** The remote's `count`-th move: the rest of this body follows here. */
  onMovedIn(id: number, count: number): void
  /** A DATA, END or ERROR frame. */
  onBodyFrame(kind: FrameKind, id: number, payload: Uint8Array): void
  /** @param loss set when bodies of this end may not have arrived whole */
  onClosed(connection: BulkConnection, loss: Error | undefined): void
}

export interface BulkConnectionOptions {
  port: DuplexPort
  remote: string
  limits: ChannelLimits
  /** Set by the dialler: the token from the listener's hello on the control connection. */
  token?: string | undefined
  /** Set by a dialler that asked for TLS threads. @default false */
  isThreaded?: boolean
  /** The channel of a token; undefined when it has closed. */
  ownerOf(token: string): BulkOwner | undefined
}

/** An END frame with this id starts a graceful shutdown, like HTTP/2's GOAWAY. Exchange ids start at 1. */
const GOODBYE = 0
/** The largest DATA payload of a threaded connection. Its hellos offer this in their ids. */
const LARGE_DATA_BYTES = 2 ** 20

/**
 * The second connection of a pair. It carries nothing but the bytes of large bodies, in both directions. When it is idle the
 * dialler says goodbye, and closes it after the listener has finished its bodies and said the same.
 */
export class BulkConnection {
  readonly #options: BulkConnectionOptions
  /** First the hello timeout, and then the dialler's idle check. */
  #timer: NodeJS.Timeout
  #open: { owner: BulkOwner; watch: LivenessMonitor } | undefined
  readonly writer: FrameWriter
  /** Bodies that this end is sending here. */
  #bodies = 0
  /** Bytes written up to the end of the last body. */
  #lastBodyEnd = 0
  #wasUsed = true
  #state: 'open' | 'leaving' | 'closed' = 'open'

  constructor(options: BulkConnectionOptions) {
    const { port, remote, limits, token } = options
    this.#options = options
    const onFailure = (error: Error): void => this.#abort(error)
    this.writer = new FrameWriter({ port, remote, outboundBytesMax: limits.outboundBytesMax, onFailure })
    this.#timer = setTimeout(
      () => this.#onSilent(limits.helloTimeoutMs),
      limits.helloTimeoutMs * slowdown(),
    ).unref()
    const dataBytesMax = Math.max(limits.dataBytesMax, LARGE_DATA_BYTES)
    const parser = new FrameParser(
      { ...limits, dataBytesMax },
      {
        onFrame: (kind, id, payload) => this.#onFrame(kind, id, payload),
        onData: (id, bytes) => this.#onFrame(FRAME.data, id, bytes),
      },
    )
    port.onBytes(bytes => {
      if (this.#state === 'closed') return
      this.#open?.watch.onReceived(bytes.byteLength)
      try {
        parser.push(bytes)
      } catch (error) {
        this.#abort(asError(error), true)
      }
    })
    port.onClose(error => this.#shut(error ?? new Error('the bulk connection closed')))
    if (token !== undefined)
      this.writer.write(encodeFrame(FRAME.hello, this.isThreaded ? LARGE_DATA_BYTES : 0, Buffer.from(token)))
  }

  /** True while further bodies may move here. */
  get takesBodies(): boolean {
    return this.#state === 'open'
  }

  get isThreaded(): boolean {
    return this.#options.isThreaded ?? false
  }

  beginBody(): void {
    this.#bodies += 1
    this.#open?.watch.begin()
  }

  endBody(): void {
    this.#bodies -= 1
    this.#wasUsed = true
    this.#lastBodyEnd = this.writer.meter.writtenBytes
    this.writer.ping()
    this.#answerGoodbye()
  }

  close(): void {
    this.#shut(undefined)
    this.#options.port.close()
  }

  get #isDialler(): boolean {
    return this.#options.token !== undefined
  }

  get #hasUnconfirmedBodies(): boolean {
    return this.#bodies > 0 || this.writer.meter.confirmedBytes < this.#lastBodyEnd
  }

  #onFrame(kind: FrameKind, id: number, payload: Uint8Array): void {
    if (this.#state === 'closed') return
    if (this.#open === undefined) return this.#onHello(kind, id, payload)
    const { owner } = this.#open
    const { meter } = this.writer
    if (kind === FRAME.ping) {
      meter.rate.onPing(id)
      this.writer.control(encodeFrame(FRAME.pong, meter.rate.pongId()))
    } else if (kind === FRAME.pong) {
      meter.rate.onPong(id)
      // Mere pings do not count, or they would keep a dead control connection alive.
      if (meter.onPong(performance.now())) owner.onProgress(0)
    } else if (kind === FRAME.moved) {
      owner.onMovedIn(id, decodeCredit(payload))
    } else if (kind === FRAME.end && id === GOODBYE) {
      if (this.#isDialler) return this.close()
      this.#state = 'leaving'
      this.#answerGoodbye()
    } else if (kind === FRAME.data || kind === FRAME.end || kind === FRAME.error) {
      this.#wasUsed = true
      owner.onProgress(payload.byteLength)
      owner.onBodyFrame(kind, id, payload)
    } else throw violation(`a frame of kind ${kind} on the bulk connection`)
  }

  #onHello(kind: FrameKind, offeredBytes: number, payload: Uint8Array): void {
    if (kind !== FRAME.hello) throw violation('the first frame is not a hello')
    const { limits, token } = this.#options
    const owner = this.#options.ownerOf(token ?? Buffer.from(payload).toString())
    if (owner === undefined) return this.close()
    clearTimeout(this.#timer)
    this.writer.joinedBytesMax = Math.min(offeredBytes, LARGE_DATA_BYTES)
    if (this.#isDialler) this.#timer = setInterval(() => this.#leaveIfIdle(), limits.bulkIdleMs).unref()
    else this.writer.write(encodeFrame(FRAME.hello, this.writer.joinedBytesMax))
    const watch = new LivenessMonitor({
      limits: { ...limits, idleLimitMs: limits.bulkSilenceLimitMs },
      restLimitMs: limits.bulkSilenceLimitMs,
      isBusy: () => this.#hasUnconfirmedBodies,
      ping: () => this.writer.ping(),
      slowdown: () => owner.rate.slowdown,
      onSilent: limitMs => this.#onSilent(limitMs),
    })
    this.#open = { owner, watch }
    this.writer.meter.rate = owner.rate
    // Measure the round-trip time before bodies fill the connection.
    watch.check()
    owner.attach(this)
  }

  #leaveIfIdle(): void {
    const isIdle = !this.#wasUsed && !this.#hasUnconfirmedBodies
    this.#wasUsed = false
    if (!isIdle || this.#state !== 'open') return
    this.#state = 'leaving'
    this.writer.write(encodeFrame(FRAME.end, GOODBYE))
  }

  #answerGoodbye(): void {
    if (this.#state === 'leaving' && !this.#isDialler && this.#bodies === 0)
      this.writer.write(encodeFrame(FRAME.end, GOODBYE))
  }

  #onSilent(timeoutMs: number): void {
    const what = `a sign of ${this.#options.remote} on the bulk connection`
    this.#abort(new ShoalError('TIMEOUT', { what, timeoutMs }))
  }

  #abort(error: Error, isLoss = this.#hasUnconfirmedBodies): void {
    this.#shut(error, isLoss)
    this.#options.port.abort(error)
  }

  #shut(error: Error | undefined, isLoss = this.#hasUnconfirmedBodies): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    clearTimeout(this.#timer)
    this.#open?.watch.stop()
    // Notify the owner first, so that no body mistakes a dropped write for success.
    this.#open?.owner.onClosed(this, isLoss ? error : undefined)
    this.writer.close()
  }
}
