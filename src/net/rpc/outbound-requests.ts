import { ShoalError, type BodyClass } from '../../base/index.ts'
import { inlineBody, type BodyStreams } from './bodies/body-streams.ts'
import { CallTimer, ECHO, type TimedLink } from './call-timer.ts'
import { encodeFrame, encodeRequest, FRAME, type FrameMessage } from './frame-codec.ts'
import type { FrameWriter } from './frame-writer.ts'
import type { IncomingBody } from './bodies/incoming-bodies.ts'
import type { OutboundBody } from './bodies/outbound-body.ts'
import { abortReason, busy, violation } from './rpc-errors.ts'

export interface ChannelCallOptions {
  bodyClass: BodyClass
  /** How long the call may make no progress before the reply's head. */
  timeoutMs: number
  body?: AsyncIterable<Uint8Array> | undefined
  signal?: AbortSignal | undefined
  onProgress?: (() => void) | undefined
}

export interface ChannelReply {
  head: Uint8Array
  body: AsyncIterable<Uint8Array>
}

export interface OutboundRequestsOptions {
  writer: FrameWriter
  bodies: BodyStreams
  /** The remote's id, for errors. */
  remote: string
  /** 1 for the dialler and 2 for the listener, so that their ids never collide. */
  firstId: 1 | 2
  /** The limit of calls in flight. Further ones reject with BUSY. */
  requestsMax: number
  /** All bytes that have come from the remote. */
  receivedBytes: () => number
  /** Called when a call begins. */
  onBegin: () => void
}

interface PendingCall {
  what: string
  bodyClass: BodyClass
  /** False once the reply's head is here. */
  waiting: boolean
  /** When the request was made, by `performance.now()`. */
  startedMs: number
  resolve(reply: ChannelReply): void
  reject(error: Error): void
  timer: CallTimer
  onProgress: (() => void) | undefined
  unlisten: () => void
  /** Sends the request. It waits in the writer's queue while the remote takes no more. */
  write: () => void
  requestBody?: OutboundBody
  replyBody?: IncomingBody
}

/** Exchange ids are u32. */
const ID_MAX = 0xffff_fffd

/** The calls of this end of a channel, each from its request to the end of the reply's body. */
export class OutboundRequests {
  readonly #options: OutboundRequestsOptions
  readonly #calls = new Map<number, PendingCall>()
  readonly #link: TimedLink
  #nextId: number
  /** The outstanding echo, its waiters, and the waiters for the next one. */
  #echo: { id: number; waiting: (() => void)[]; next: (() => void)[] } | undefined

  constructor(options: OutboundRequestsOptions) {
    this.#options = options
    this.#nextId = options.firstId
    this.#link = {
      receivedBytes: options.receivedBytes,
      slowdown: () => options.writer.meter.rate.slowdown,
      echo: onEcho => {
        if (this.#echo === undefined) this.#sendEcho([onEcho])
        else this.#echo.next.push(onEcho)
      },
    }
  }

  get size(): number {
    return this.#calls.size
  }

  call(type: string, head: Uint8Array, options: ChannelCallOptions): Promise<ChannelReply> {
    return new Promise((resolve, reject) => {
      const { remote, requestsMax, writer, onBegin } = this.#options
      if (this.#calls.size >= requestsMax) return reject(busy(`calls to ${remote}`, requestsMax))
      const { signal, timeoutMs, onProgress } = options
      const refusal = abortReason(signal, type)
      if (refusal !== undefined) return reject(refusal)
      const id = this.#takeId()
      const what = `${type} to ${remote}`
      const giveUp = (error: Error): void => this.#giveUp(id, error)
      const onAbort = (): void => giveUp(abortReason(signal, what)!)
      signal?.addEventListener('abort', onAbort, { once: true })
      const call: PendingCall = {
        what,
        bodyClass: options.bodyClass,
        waiting: true,
        startedMs: performance.now(),
        resolve,
        reject,
        timer: new CallTimer({
          timeoutMs,
          link: this.#link,
          onQueued: () => onProgress?.(),
          onTimeout: () => {
            giveUp(new ShoalError('TIMEOUT', { what, timeoutMs }, `${what} got no reply in ${timeoutMs} ms`))
          },
        }),
        onProgress,
        unlisten: () => signal?.removeEventListener('abort', onAbort),
        write: () => {
          if (this.#calls.get(id) === call) this.#write(id, call, type, head, options.body)
        },
      }
      this.#calls.set(id, call)
      onBegin()
      writer.whenWritable(call.write)
    })
  }

  /** Fails all calls, as the channel is gone. */
  failAll(error: Error): void {
    for (const [id, call] of this.#calls) this.#fail(id, call, error)
  }

  // ---- frames of the remote ----

  onReply(id: number, message: FrameMessage): void {
    const call = this.#calls.get(id)
    if (call === undefined) return this.#onEcho(id)
    if (!call.waiting) throw violation('a second reply to one request')
    call.waiting = false
    this.#options.writer.meter.onReply(call.startedMs, performance.now())
    call.timer.stop()
    if (!message.bodyFollows) {
      this.#finish(id, call)
      call.resolve({ head: message.head, body: inlineBody(message.inline) })
      return
    }
    call.replyBody = this.#options.bodies.receive(id, {
      what: `the body of the reply to ${call.what}`,
      bodyClass: call.bodyClass,
      isReadInTurn: true,
      onCancel: () => this.#giveUp(id, new ShoalError('CANCELLED', { what: call.what })),
      onProgress: call.onProgress,
    })
    call.resolve({ head: message.head, body: call.replyBody.body })
  }

  onData(id: number, bytes: Uint8Array): void {
    this.#calls.get(id)?.replyBody?.push(bytes)
  }

  /** The reply has arrived whole. The exchange is over, also when its reader is not done. */
  onEnd(id: number): void {
    const call = this.#calls.get(id)
    if (call?.replyBody === undefined) return
    call.replyBody.body.end()
    this.#finish(id, call)
  }

  onError(id: number, error: ShoalError): void {
    const call = this.#calls.get(id)
    // An error completes an echo too, such as BUSY.
    if (call === undefined) this.#onEcho(id)
    else this.#fail(id, call, error)
  }

  /** Any credit, also of 0 bytes, says that the remote makes progress with the call. */
  onCredit(id: number, bytes: number): void {
    const call = this.#calls.get(id)
    if (call === undefined) return
    call.requestBody?.grant(bytes)
    if (call.waiting) call.timer.restart()
    else call.replyBody?.body.restartTimeout()
    call.onProgress?.()
  }

  /** The remote needs no more of the request's body. Its reply may still come. */
  onCancel(id: number): void {
    this.#calls.get(id)?.requestBody?.stop()
  }

  // ---- echoes: one at a time, for all calls that want one ----

  #sendEcho(waiting: (() => void)[]): void {
    const { writer } = this.#options
    const id = this.#takeId()
    this.#echo = { id, waiting, next: [] }
    writer.whenWritable(() =>
      writer.write(encodeRequest(FRAME.request, id, ECHO, new Uint8Array(), [], false)),
    )
  }

  #onEcho(id: number): void {
    if (this.#echo?.id !== id) return
    const { waiting, next } = this.#echo
    this.#echo = undefined
    if (next.length > 0) this.#sendEcho(next)
    for (const onEcho of waiting) onEcho()
  }

  // ---- one request ----

  #takeId(): number {
    // Ids wrap around, skipping those still in use.
    do {
      if (this.#nextId > ID_MAX) this.#nextId = this.#options.firstId
      this.#nextId += 2
    } while (this.#calls.has(this.#nextId - 2))
    return this.#nextId - 2
  }

  #write(
    id: number,
    call: PendingCall,
    type: string,
    head: Uint8Array,
    body: AsyncIterable<Uint8Array> | undefined,
  ): void {
    const { writer, bodies } = this.#options
    const inline = bodies.inlineOf(body)
    const follows = body !== undefined && inline === undefined
    writer.write(encodeRequest(FRAME.request, id, type, head, inline ?? [], follows))
    if (!follows) return
    call.requestBody = bodies.send(id, `the body of ${call.what}`, body, () => delete call.requestBody)
  }

  /** Fails the call and sends CANCEL to the remote. */
  #giveUp(id: number, error: Error): void {
    const call = this.#calls.get(id)
    if (call === undefined) return
    this.#fail(id, call, error)
    this.#options.writer.control(encodeFrame(FRAME.cancel, id))
  }

  #fail(id: number, call: PendingCall, error: Error): void {
    this.#finish(id, call)
    call.reject(error)
    call.replyBody?.body.fail(error)
  }

  #finish(id: number, call: PendingCall): void {
    this.#calls.delete(id)
    call.timer.stop()
    call.unlisten()
    this.#options.writer.forget(call.write)
    call.requestBody?.stop()
  }
}
