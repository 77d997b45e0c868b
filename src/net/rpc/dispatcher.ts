import { z } from 'zod'
import { bodyOf, pack, raceAbort, ShoalError, unpack, withDeadline } from '../../base/index.ts'
import type { BodyClass, Handler, Incoming, MessageType, PeerId, Reply } from '../../base/index.ts'
import { discard } from './bodies/body-streams.ts'
import type { ChannelReply } from './outbound-requests.ts'
import { watchedBody, type RequestWatch, type RequestWatcher } from './request-watch.ts'

/** A request as it came from the wire: nothing of it has been checked but the sender's identity. */
export interface RawRequest {
  type: string
  head: Uint8Array
  from: PeerId
  fromClient: boolean
  body: AsyncIterable<Uint8Array>
  signal: AbortSignal
  /** Undefined for one-way messages. */
  onProgress?: () => void
}

export interface RawAnswer {
  head: Uint8Array
  body?: AsyncIterable<Uint8Array>
}

interface Entry {
  type: MessageType<unknown, unknown>
  handler: Handler<never, unknown>
  run(request: RawRequest): Promise<RawAnswer>
}

/** Bounds for requests that reach a peer before it has handlers for them. */
export interface StartingLimits {
  /** How long such a request waits. @default 5_000 */
  waitMs: number
  /** How many may wait. @default 256 */
  waitingMax: number
}

const STARTING: StartingLimits = { waitMs: 5_000, waitingMax: 256 }

/** Longest explanation of a schema failure that is sent back. */
const REASON_CHARS_MAX = 500

/** Routes each request to its handler, after checking its type, the sender's role, and its head. */
export class Dispatcher {
  readonly #entries = new Map<string, Entry>()
  /** Resolves when all handlers are set. */
  readonly #complete = Promise.withResolvers<void>()
  readonly #starting: StartingLimits
  #isComplete: boolean
  #waiting = 0
  watcher: RequestWatcher | undefined

  /** @param handlersFollow requests of unknown types wait, within bounds, until `complete` is called */
  constructor(handlersFollow = false, starting: StartingLimits = STARTING) {
    this.#isComplete = !handlersFollow
    this.#starting = starting
  }

  /** From now on a type without a handler is unknown. */
  complete(): void {
    this.#isComplete = true
    this.#complete.resolve()
  }

  /** Sets or replaces the handler of a type. Two types with one name are a programming error. */
  handle<Request, ReplyHead>(
    type: MessageType<Request, ReplyHead>,
    handler: Handler<Request, ReplyHead>,
  ): void {
    const present = this.#entries.get(type.name)
    if (present !== undefined && present.type !== type) {
      throw new ShoalError('INTERNAL', { reason: `two message types are named ${type.name}` })
    }
    this.#entries.set(type.name, {
      type,
      handler,
      run: async request => {
        const head = parseHead(type.name, type.request, request.head)
        const answer = await handler({
          from: request.from,
          fromClient: request.fromClient,
          head,
          body: request.body,
          onProgress: request.onProgress ?? ignore,
          // A getter, because the channel creates the signal lazily.
          get signal() {
            return request.signal
          },
        })
        return hasBody(answer) ? { head: pack(answer.head), body: answer.body } : { head: pack(answer) }
      },
    })
  }

  /** Runs the handler of a type for this process itself, without encoding and checking heads. */
  async callDirect<Request, Head>(
    type: MessageType<Request, Head>,
    incoming: Incoming<Request>,
  ): Promise<Reply<Head>> {
    const entry = this.#entries.get(type.name)
    if (entry?.type !== type) throw unknownMessage(type.name)
    // `handle` has set it for this very type.
    const answer = await (entry.handler as Handler<Request, Head>)(incoming)
    return hasBody(answer) ? answer : { head: answer, body: bodyOf() }
  }

  /** The message type of that name; undefined without a handler for it. */
  typeOf(name: string): MessageType<unknown, unknown> | undefined {
    return this.#entries.get(name)?.type
  }

  /** The class of a request's body. */
  classOf(name: string, head: Uint8Array): BodyClass {
    const type = this.typeOf(name)
    try {
      return type?.requestClass?.(parseHead(name, type.request, head)) ?? type?.bodyClass ?? 'fetch'
    } catch {
      // `dispatch` refuses it.
      return 'fetch'
    }
  }

  /**
   * Rejects with UNKNOWN_MESSAGE, NOT_ADMITTED, BAD_MESSAGE or whatever the handler threw; with BUSY when the handlers are not
   * there yet and too many wait for them already, or too long.
   */
  async dispatch(request: RawRequest): Promise<RawAnswer> {
    if (!this.#isComplete && !this.#entries.has(request.type)) await this.#untilComplete(request.signal)
    const entry = this.#entries.get(request.type)
    if (entry === undefined) throw unknownMessage(request.type)
    if (request.fromClient && entry.type.from === 'peers') {
      throw new ShoalError(
        'NOT_ADMITTED',
        { peer: request.from, reason: `${request.type} is for peers only` },
        `client ${request.from} may not send ${request.type}: only peers of the mesh may`,
      )
    }
    const watch = this.watcher?.(request.type)
    return watch === undefined ? entry.run(request) : runWatched(entry, request, watch)
  }

  async #untilComplete(signal: AbortSignal): Promise<void> {
    const { waitMs, waitingMax } = this.#starting
    if (this.#waiting >= waitingMax) throw starting(waitingMax)
    this.#waiting++
    using limit = withDeadline('the start of this peer', waitMs, signal)
    try {
      await raceAbort(this.#complete.promise, limit)
    } catch (error) {
      throw limit.aborted && !signal.aborted ? starting(waitingMax) : error
    } finally {
      this.#waiting--
    }
  }
}

function ignore(): void {}

async function runWatched(entry: Entry, request: RawRequest, watch: RequestWatch): Promise<RawAnswer> {
  try {
    const body = watchedBody(request.body, bytes => watch.onBytes('in', bytes))
    const answer = await entry.run({ ...request, body })
    if (answer.body === undefined) watch.onEnd()
    else
      answer.body = watchedBody(
        answer.body,
        bytes => watch.onBytes('out', bytes),
        error => watch.onEnd(error),
      )
    return answer
  } catch (error) {
    watch.onEnd(error)
    throw error
  }
}

function starting(limit: number): ShoalError<'BUSY'> {
  const what = 'requests for a peer that is starting'
  return new ShoalError(
    'BUSY',
    { what, limit },
    'this peer is starting and cannot answer that yet: try again, or see in its log what it waits for',
  )
}

export function parseHead<Head>(name: string, schema: z.ZodType<Head>, bytes: Uint8Array): Head {
  let value: unknown
  try {
    value = unpack(bytes)
  } catch (cause) {
    throw badMessage(name, 'the head is not one msgpack value', cause)
  }
  const parsed = schema.safeParse(value)
  if (parsed.success) return parsed.data
  throw badMessage(name, z.prettifyError(parsed.error).slice(0, REASON_CHARS_MAX), undefined)
}

/** Decodes and validates the head of a reply. */
export function parseReply<Request, Head>(
  type: MessageType<Request, Head>,
  reply: ChannelReply,
): Reply<Head> {
  try {
    return { head: parseHead(type.name, type.reply, reply.head), body: reply.body }
  } catch (error) {
    discard(reply.body)
    throw error
  }
}

function unknownMessage(type: string): ShoalError {
  const shown = type.slice(0, 100)
  return new ShoalError(
    'UNKNOWN_MESSAGE',
    { type: shown },
    `no handler for message ${shown}: the other peer runs another version, or this part is not started`,
  )
}

function badMessage(type: string, reason: string, cause: unknown): ShoalError {
  return new ShoalError(
    'BAD_MESSAGE',
    { type, reason },
    `message ${type} does not fit its schema: ${reason}`,
    {
      cause,
    },
  )
}

function hasBody<Head>(
  answer: Head | { head: Head; body: AsyncIterable<Uint8Array> },
): answer is { head: Head; body: AsyncIterable<Uint8Array> } {
  if (typeof answer !== 'object' || answer === null || !('head' in answer) || !('body' in answer))
    return false
  const { body } = answer
  return typeof body === 'object' && body !== null && Symbol.asyncIterator in body
}
