import { asError } from '../../base/caught-value.ts'
import { ShoalError, AdaptiveTimeout, adaptiveTimeout, type BodyClass, type Link } from '../../base/index.ts'
import { BodyStreams, type BodyBudgets } from './bodies/body-streams.ts'
import { BulkLane } from './bulk-lane.ts'
import type { ChannelLimits } from '../config.ts'
import type { RawAnswer } from './dispatcher.ts'
import {
  decodeCredit,
  decodeReply,
  decodeRequest,
  encodeFrame,
  encodeRequest,
  FRAME,
  FrameParser,
  NAME_BYTES_MAX,
} from './frame-codec.ts'
import type { FrameKind, FrameMessage } from './frame-codec.ts'
import { FrameWriter, type DuplexPort } from './frame-writer.ts'
import { InboundRequests, type ChannelRequest } from './inbound-requests.ts'
import { OutboundRequests, type ChannelCallOptions, type ChannelReply } from './outbound-requests.ts'
import { connectionLost, tooLarge, violation } from './rpc-errors.ts'
import { LivenessMonitor } from './liveness-monitor.ts'
import { decodeError, encodeError } from './wire-error.ts'

export interface ChannelOptions {
  port: DuplexPort
  /** The end that opened the stream: it numbers its requests odd. */
  dialler: boolean
  /** The remote's id, for errors. */
  remote: string
  /** Payload of our HELLO. */
  hello: Uint8Array
  /** Checks the remote's HELLO. An error that it throws is sent to the remote as the refusal. */
  onHello(payload: Uint8Array, channel: FrameChannel): void
  onRequest(request: ChannelRequest): Promise<RawAnswer>
  onNote(type: string, head: Uint8Array): Promise<void>
  /** The class of a request's body. */
  classOf(type: string, head: Uint8Array): BodyClass
  budgets: BodyBudgets
  limits: ChannelLimits
  /** True between peers, whose votes and probes must not queue behind data. @default false */
  paced?: boolean
  /** True when the remote is a client, which may be silent for longer. @default false */
  toClient?: boolean
  /** Called every second while the remote is suspect, and with false when it recovers. */
  onSuspect?(isSuspect: boolean, channel: FrameChannel): void
  /** Called once. `reason` is undefined after `close()`. */
  onClose(reason: Error | undefined, channel: FrameChannel): void
}

/**
 * A symmetric RPC channel that multiplexes requests, replies, one-way messages ("notes") and streamed bodies over one
 * byte stream. `OutboundRequests` and `InboundRequests` hold the state of each exchange.
 *
 * - A reply's head resolves the call. Its body follows under credit-based flow control.
 * - Once the whole reply is sent, the rest of the request's body is cancelled.
 * - A body unread for `bodyIdleTimeoutMs` fails and frees its credit. Leaving a `for await` cancels it at once.
 * - A closed stream or a silent remote (`LivenessMonitor`) fails everything with CONNECTION_LOST. Only an END frame
 *   ends a body cleanly.
 * - Large bodies move to a second connection if there is one (`BulkLane`). All else stays here, in order.
 * - The stream needs no inbound backpressure: credit and the limits on requests and notes bound what arrives.
 */
export class FrameChannel {
  readonly bulk: BulkLane
  readonly #options: ChannelOptions
  readonly #port: DuplexPort
  readonly #limits: ChannelLimits
  readonly #writer: FrameWriter
  readonly #liveness: LivenessMonitor
  readonly #outbound: OutboundRequests
  readonly #inbound: InboundRequests
  readonly #opened = Promise.withResolvers<void>()
  readonly #helloTimer: AdaptiveTimeout
  #greeted = false
  #closed: ShoalError | undefined
  #receivedBytes = 0
  #notesQueued = 0
  #notesHandled = 0
  /** Called when bytes of the remote arrive. */
  readonly #receiveListeners = new Set<() => void>()
  /** Notes that wait for a free handler, at most `notesMax`. Further ones are dropped. */
  readonly #notesHeld: FrameMessage[] = []

  constructor(options: ChannelOptions) {
    const { port, limits, budgets, remote } = options
    this.#options = options
    this.#port = port
    this.#limits = limits
    this.#opened.promise.catch(() => undefined)
    const parser = new FrameParser(limits, {
      onFrame: (kind, id, payload) => this.#onFrame(kind, id, payload),
      onData: (id, bytes) => this.#exchanges(id).onData(id, bytes),
    })
    port.onBytes(bytes => {
      if (this.#closed !== undefined) return
      this.#receivedBytes += bytes.byteLength
      this.#onReceived(bytes.byteLength)
      try {
        parser.push(bytes)
      } catch (error) {
        this.refuse(error)
      }
    })
    port.onClose(error => this.#lose(error))
    this.#writer = new FrameWriter({
      port,
      remote,
      outboundBytesMax: limits.outboundBytesMax,
      paced: options.paced ?? false,
      onFailure: error => this.#abort(error),
    })
    this.#liveness = new LivenessMonitor({
      limits,
      restLimitMs: options.toClient === true ? limits.clientRestLimitMs : limits.peerRestLimitMs,
      isBusy: () => this.exchanges > 0,
      ping: () => this.#writer.ping(),
      needsPing: () => this.#writer.meter.needsPing,
      slowdown: () => this.#writer.meter.rate.slowdown,
      onSuspect: isSuspect => options.onSuspect?.(isSuspect, this),
      onSilent: limitMs => this.abortSilent(limitMs),
    })
    const writer = this.#writer
    this.bulk = new BulkLane({
      writer,
      limits,
      onProgress: bytes => {
        this.#receivedBytes += bytes
        this.#onReceived(0)
      },
      onBodyFrame: (kind, id, payload) => this.#onFrame(kind, id, payload),
      onLoss: error => this.#abort(error),
    })
    const carrier = this.bulk.carrier.bind(this.bulk)
    const bodies = new BodyStreams({ writer, carrier, budgets, limits })
    const onBegin = (): void => this.#liveness.begin()
    const { requestsMax, headBytesMax } = limits
    const firstId = options.dialler ? 1 : 2
    this.#outbound = new OutboundRequests({
      writer,
      bodies,
      remote,
      firstId,
      requestsMax,
      onBegin,
      receivedBytes: () => this.receivedBytes,
    })
    this.#inbound = new InboundRequests({
      writer,
      bodies,
      remote,
      requestsMax,
      headBytesMax,
      progressIntervalMs: limits.progressIntervalMs,
      classOf: (type, head) => options.classOf(type, head),
      onRequest: request => options.onRequest(request),
      onBegin,
    })
    this.#helloTimer = adaptiveTimeout(() => {
      this.refuse(new ShoalError('TIMEOUT', { what: `hello of ${remote}`, timeoutMs: limits.helloTimeoutMs }))
    }, limits.helloTimeoutMs)
    this.#writer.write(encodeFrame(FRAME.hello, 0, options.hello))
  }

  /** Resolves on a valid hello from the remote. Rejects if either end refuses. */
  get opened(): Promise<void> {
    return this.#opened.promise
  }

  /** True when both ends have said hello and neither has closed. */
  get open(): boolean {
    return this.#greeted && this.#closed === undefined
  }

  get closed(): boolean {
    return this.#closed !== undefined
  }

  /** True once a response has been outstanding for `suspectMs`. */
  get isSuspect(): boolean {
    return this.#liveness.isSuspect
  }

  /** Time since bytes of the remote last arrived. */
  get silentMs(): number {
    return performance.now() - this.#liveness.receivedMs
  }

  /** The total of the control and bulk connections. */
  get receivedBytes(): number {
    return this.#receivedBytes
  }

  get link(): Link {
    return this.#writer.meter.link(performance.now())
  }

  /** The number of requests in flight, in both directions. */
  get exchanges(): number {
    return this.#outbound.size + this.#inbound.size
  }

  /** Rejects with CONNECTION_LOST, TIMEOUT, CANCELLED, BUSY, TOO_LARGE, or what the remote answered. */
  call(type: string, head: Uint8Array, options: ChannelCallOptions): Promise<ChannelReply> {
    const refusal = this.#closed ?? this.#validate(type, head)
    return refusal === undefined ? this.#outbound.call(type, head, options) : Promise.reject(refusal)
  }

  /**
   * Sends a one-way message.
   * @returns false when it was dropped: the remote does not keep up, or the channel is closed
   * @throws TOO_LARGE, BAD_MESSAGE
   */
  note(type: string, head: Uint8Array): boolean {
    const invalid = this.#validate(type, head)
    if (invalid !== undefined) throw invalid
    if (this.#closed !== undefined || this.#notesQueued >= this.#limits.notesMax) return false
    this.#notesQueued += 1
    this.#liveness.onNoteSent()
    this.#writer.whenWritableFirst(head.byteLength, () => {
      this.#notesQueued -= 1
      this.#writer.write(encodeRequest(FRAME.note, 0, type, head, [], false))
    })
    return true
  }

  /** Pings the remote, which becomes suspect if it stays silent. */
  check(): void {
    this.#liveness.check()
  }

  /** Pings the remote. @returns false on a timeout, or if the channel closes */
  async isAlive(timeoutMs: number): Promise<boolean> {
    const heard = Promise.withResolvers<boolean>()
    const notify = (): void => heard.resolve(true)
    // After a pause of this process, the reply may have arrived but be unread.
    const giveUp = (): void => void setImmediate(() => heard.resolve(false))
    const timer = new AdaptiveTimeout(giveUp, timeoutMs, () => this.#writer.meter.rate.slowdown)
    this.#receiveListeners.add(notify)
    if (this.#closed === undefined) this.check()
    else heard.resolve(false)
    try {
      return (await heard.promise) && this.open
    } finally {
      timer.clear()
      this.#receiveListeners.delete(notify)
    }
  }

  /** Closes the channel. Everything in flight fails with CONNECTION_LOST. */
  close(): void {
    this.#shut(connectionLost(this.#options.remote))
    this.#port.close()
  }

  #validate(type: string, head: Uint8Array): ShoalError | undefined {
    const { headBytesMax } = this.#limits
    if (head.byteLength > headBytesMax) return tooLarge(`head of ${type}`, head.byteLength, headBytesMax)
    if (Buffer.byteLength(type) <= NAME_BYTES_MAX) return undefined
    const reason = `the name is longer than ${NAME_BYTES_MAX} bytes`
    return new ShoalError('BAD_MESSAGE', { type, reason })
  }

  // ---- frames ----

  #onReceived(bytes: number): void {
    this.#liveness.onReceived(bytes)
    for (const notify of this.#receiveListeners) notify()
  }

  #isOurs(id: number): boolean {
    return (id % 2 === 1) === this.#options.dialler
  }

  /** The parity of an id shows which end started the exchange. */
  #exchanges(id: number): OutboundRequests | InboundRequests {
    return this.#isOurs(id) ? this.#outbound : this.#inbound
  }

  /** Frames of a finished exchange are ignored, since they may have been in transit when it ended. */
  #onFrame(kind: FrameKind, id: number, payload: Uint8Array): void {
    if (!this.#greeted && kind !== FRAME.hello && kind !== FRAME.refuse)
      throw violation('the first frame is not a hello')
    switch (kind) {
      case FRAME.hello:
        return this.#onHello(payload)
      case FRAME.refuse:
        return this.#onRefuse(payload)
      case FRAME.request:
        if (this.#isOurs(id) || id === 0) throw violation(`request id ${id} is not the remote's`)
        return this.#inbound.onRequest(id, decodeRequest(payload, this.#limits))
      case FRAME.reply:
        if (!this.#isOurs(id)) throw violation(`reply to request ${id}, which is not ours`)
        return this.#outbound.onReply(id, decodeReply(payload, this.#limits))
      case FRAME.note:
        return this.#onNote(decodeRequest(payload, this.#limits))
      case FRAME.end:
        return this.#exchanges(id).onEnd(id)
      case FRAME.error:
        return this.#exchanges(id).onError(id, decodeError(payload))
      case FRAME.credit:
        return this.#exchanges(id).onCredit(id, decodeCredit(payload))
      case FRAME.cancel:
        return this.#exchanges(id).onCancel(id)
      case FRAME.ping:
        this.#writer.meter.rate.onPing(id)
        return this.#writer.control(encodeFrame(FRAME.pong, this.#writer.meter.rate.pongId()))
      case FRAME.pong:
        this.#writer.meter.rate.onPong(id)
        return this.#writer.onPong()
      case FRAME.moved:
        return this.bulk.onMoved(decodeCredit(payload))
      case FRAME.wantBulk:
        return this.bulk.want()
      case FRAME.data:
        return this.#exchanges(id).onData(id, payload)
    }
  }

  #onHello(payload: Uint8Array): void {
    if (this.#greeted) throw violation('a second hello')
    // Before the callback, which may use the channel.
    this.#greeted = true
    this.#options.onHello(payload, this)
    this.#helloTimer.clear()
    this.#opened.resolve()
  }

  #onRefuse(payload: Uint8Array): void {
    const error = decodeError(payload)
    this.#opened.reject(error)
    this.#lose(error)
    this.#port.close()
  }

  #onNote(message: FrameMessage): void {
    if (message.bodyFollows || message.inline.byteLength > 0) throw violation('a one-way message with a body')
    const { notesMax } = this.#limits
    if (this.#notesHandled < notesMax) this.#handleNote(message)
    // One read may bring many notes, before the first handler is done.
    else if (this.#notesHeld.length < notesMax) this.#notesHeld.push(message)
  }

  #handleNote({ type, head }: FrameMessage): void {
    this.#notesHandled += 1
    this.#options
      .onNote(type, head)
      .catch(() => undefined)
      .finally(() => {
        this.#notesHandled -= 1
        const next = this.#closed === undefined ? this.#notesHeld.shift() : undefined
        if (next !== undefined) this.#handleNote(next)
      })
  }

  // ---- closing ----

  /** Sends a REFUSE frame with the reason, and closes the channel. */
  refuse(error: unknown): void {
    if (this.#closed !== undefined) return
    this.#writer.write(encodeFrame(FRAME.refuse, 0, encodeError(error)))
    this.#opened.reject(error)
    this.#lose(asError(error))
    this.#port.close()
  }

  /** Aborts the channel because the remote has been silent for `timeoutMs`. */
  abortSilent(timeoutMs: number): void {
    if (this.#closed !== undefined) return
    this.#abort(new ShoalError('TIMEOUT', { what: `a sign of ${this.#options.remote}`, timeoutMs }))
  }

  /** Closes the channel because the remote is gone. */
  #abort(error: Error): void {
    this.#lose(error)
    this.#port.abort(error)
  }

  #lose(cause: Error | undefined): void {
    this.#shut(connectionLost(this.#options.remote, cause), cause)
  }

  #shut(error: ShoalError, reason?: Error): void {
    if (this.#closed !== undefined) return
    this.#closed = error
    this.#helloTimer.clear()
    this.#liveness.stop()
    this.#opened.reject(error)
    this.#outbound.failAll(error)
    this.#inbound.failAll(error)
    this.#writer.close()
    this.bulk.close()
    this.#options.onClose(reason, this)
  }
}
