import { ShoalError, type BodyClass } from '../../base/index.ts'
import { discard, inlineBody, type BodyStreams } from './bodies/body-streams.ts'
import { ECHO } from './call-timer.ts'
import type { RawAnswer } from './dispatcher.ts'
import { encodeCredit, encodeFrame, encodeReply, FRAME, type FrameMessage } from './frame-codec.ts'
import type { FrameWriter } from './frame-writer.ts'
import type { IncomingBody } from './bodies/incoming-bodies.ts'
import type { OutboundBody } from './bodies/outbound-body.ts'
import { busy, tooLarge, violation } from './rpc-errors.ts'
import { encodeError } from './wire-error.ts'

export interface ChannelRequest {
  type: string
  head: Uint8Array
  body: AsyncIterable<Uint8Array>
  readonly signal: AbortSignal
  onProgress: () => void
}

export interface InboundRequestsOptions {
  writer: FrameWriter
  bodies: BodyStreams
  /** The remote's id, for errors. */
  remote: string
  /** The limit of requests in flight and of running handlers. Further requests get BUSY. */
  requestsMax: number
  /** Bytes of an answer's head. For a longer one the caller gets an error. */
  headBytesMax: number
  /** The minimum interval between a handler's progress reports. */
  progressIntervalMs: number
  /** The class of a request's body. */
  classOf(type: string, head: Uint8Array): BodyClass
  onRequest(request: ChannelRequest): Promise<RawAnswer>
  /** Called when a request arrives. */
  onBegin: () => void
}

interface ServedRequest {
  what: string
  controller: AbortController | undefined
  /** The reason for which the request was aborted, also when no handler has asked for a signal. */
  aborted: ShoalError | undefined
  /** When the handler's progress was last reported. */
  reportedMs: number
  requestBody?: IncomingBody
  replyBody?: OutboundBody
}

/** The requests of the remote, each from its head to the end of our answer's body. */
export class InboundRequests {
  readonly #options: InboundRequestsOptions
  readonly #served = new Map<number, ServedRequest>()
  /** Number of running handlers, those included whose caller has given up. */
  #handling = 0

  constructor(options: InboundRequestsOptions) {
    this.#options = options
  }

  get size(): number {
    return this.#served.size
  }

  /** Aborts all requests, as the channel is gone. */
  failAll(error: ShoalError): void {
    for (const [id, served] of this.#served) this.#abort(id, served, error)
  }

  // ---- frames of the remote ----

  onRequest(id: number, message: FrameMessage): void {
    const { writer, bodies, remote, requestsMax, onBegin } = this.#options
    if (this.#served.has(id)) throw violation(`request id ${id} is in use`)
    if (Math.max(this.#served.size, this.#handling) >= requestsMax) {
      writer.control(encodeFrame(FRAME.error, id, encodeError(busy('requests', requestsMax))))
      return
    }
    const served: ServedRequest = {
      what: `${message.type} from ${remote}`,
      controller: undefined,
      aborted: undefined,
      reportedMs: -Infinity,
    }
    this.#served.set(id, served)
    if (message.type === ECHO) return this.#answer(id, served, { head: new Uint8Array() })
    onBegin()
    let body: AsyncIterable<Uint8Array> = inlineBody(message.inline)
    if (message.bodyFollows) {
      served.requestBody = bodies.receive(id, {
        what: `the body of ${served.what}`,
        bodyClass: this.#options.classOf(message.type, message.head),
        isReadInTurn: false,
        onCancel: () => writer.control(encodeFrame(FRAME.cancel, id)),
      })
      body = served.requestBody.body
    }
    this.#handle(id, served, {
      type: message.type,
      head: message.head,
      body,
      onProgress: () => this.#onProgress(id, served),
      // A getter, because most handlers never ask for a signal, and making one costs time.
      get signal() {
        served.controller ??= new AbortController()
        if (served.aborted !== undefined) served.controller.abort(served.aborted)
        return served.controller.signal
      },
    })
  }

  onData(id: number, bytes: Uint8Array): void {
    this.#served.get(id)?.requestBody?.push(bytes)
  }

  onEnd(id: number): void {
    this.#served.get(id)?.requestBody?.body.end()
  }

  /** The source of the request's body failed. */
  onError(id: number, error: ShoalError): void {
    this.#served.get(id)?.requestBody?.body.fail(error)
  }

  onCredit(id: number, bytes: number): void {
    this.#served.get(id)?.replyBody?.grant(bytes)
  }

  onCancel(id: number): void {
    const served = this.#served.get(id)
    if (served !== undefined) this.#abort(id, served, new ShoalError('CANCELLED', { what: served.what }))
  }

  // ---- one request ----

  #handle(id: number, served: ServedRequest, request: ChannelRequest): void {
    this.#handling += 1
    this.#options.onRequest(request).then(
      answer => {
        this.#handling -= 1
        this.#answer(id, served, answer)
      },
      (error: unknown) => {
        this.#handling -= 1
        this.#answerError(id, served, error)
      },
    )
  }

  #onProgress(id: number, served: ServedRequest): void {
    const { writer, progressIntervalMs } = this.#options
    const nowMs = performance.now()
    if (nowMs - served.reportedMs < progressIntervalMs || this.#served.get(id) !== served) return
    served.reportedMs = nowMs
    served.requestBody?.body.restartTimeout()
    writer.control(encodeCredit(id, 0))
  }

  #answer(id: number, served: ServedRequest, answer: RawAnswer): void {
    const { writer, bodies, headBytesMax } = this.#options
    const { head, body } = answer
    const what = `the reply to ${served.what}`
    if (head.byteLength > headBytesMax) {
      discard(body)
      this.#answerError(id, served, tooLarge(`head of ${what}`, head.byteLength, headBytesMax))
      return
    }
    writer.whenWritable(() => {
      if (this.#served.get(id) !== served) return discard(body)
      const inline = bodies.inlineOf(body)
      const follows = body !== undefined && inline === undefined
      writer.write(encodeReply(id, head, inline ?? [], follows))
      if (!follows) return this.#finish(id, served)
      served.replyBody = bodies.send(id, `the body of ${what}`, body, () => {
        delete served.replyBody
        this.#finish(id, served)
      })
    })
  }

  #answerError(id: number, served: ServedRequest, error: unknown): void {
    const { writer } = this.#options
    writer.whenWritable(() => {
      if (this.#served.get(id) !== served) return
      writer.write(encodeFrame(FRAME.error, id, encodeError(error)))
      this.#finish(id, served)
    })
  }

  /** Ends the exchange after the reply is sent, and cancels the rest of the request's body. */
  #finish(id: number, served: ServedRequest): void {
    if (this.#served.get(id) !== served) return
    this.#served.delete(id)
    served.requestBody?.body.cancel()
  }

  #abort(id: number, served: ServedRequest, error: ShoalError): void {
    this.#served.delete(id)
    served.aborted = error
    served.controller?.abort(error)
    served.requestBody?.body.fail(error)
    served.replyBody?.stop()
  }
}
