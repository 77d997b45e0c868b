import {
  Backoff,
  hasCode,
  hexDigits,
  slowdown,
  systemRandom,
  type CallOptions,
  type ErrorCode,
  type MessageType,
  type Random,
  type Reply,
} from '../../base/index.ts'
import type { SessionSeq } from '../namespace/namespace-commands.ts'
import { ClientSessions } from './client-sessions.ts'

/** Sends requests to the client's current peer, which changes on failover. */
export interface FileClientPort {
  call<Request, ReplyHead>(
    type: MessageType<Request, ReplyHead>,
    head: Request,
    options?: CallOptions,
  ): Promise<Reply<ReplyHead>>
}

export interface FileClientOptions {
  /** Identifies this client's mutations, so that retries are deduplicated. @default random */
  clientId?: string
  /** Marks all mutations, so that the log can fence this client. It is also the prefix of the `clientId`. */
  writer?: string | undefined
  /** @default systemRandom */
  random?: Random
  /** Timeout for a reply to begin. Longer than a leader election. @default 30_000 */
  timeoutMs?: number
  /** Longest `put`; its answer comes after the last byte. @default 86_400_000 */
  putTimeoutMs?: number
  /** How many times a request or read fails over to another peer. @default 5 */
  retriesMax?: number
}

/** Errors after which another peer may succeed. An unrequested CANCELLED means that the peer is shutting down. */
const PEER_GONE: readonly ErrorCode[] = ['CONNECTION_LOST', 'UNREACHABLE', 'CANCELLED']
/** Before the first retry; doubled each time, so that five take about 2 s: time to find another peer. */
const RETRY_MS = 80
const RETRY_MS_MAX = 5_000
const DAY_MS = 86_400_000

/** The retry budget of one operation. */
export interface Retries {
  /** Waits before the next retry, or rethrows if the error is not retryable or the retries are used up. */
  after(error: unknown): Promise<void>
  /** The operation has made progress. */
  reset(): void
}

/** Sends a client's requests and retries them when a peer dies. Mutations are numbered for deduplication. */
export class FileRequests {
  readonly #port: FileClientPort
  readonly sessions: ClientSessions
  readonly #writer: { writer?: string }
  readonly #timeoutMs: number
  readonly #putTimeoutMs: number
  readonly #retriesMax: number

  constructor(port: FileClientPort, options: FileClientOptions) {
    const { random = systemRandom, timeoutMs = 30_000, putTimeoutMs = DAY_MS, retriesMax = 5 } = options
    this.#port = port
    this.sessions = new ClientSessions((options.writer ?? '') + (options.clientId ?? hexDigits(random, 4)))
    this.#writer = options.writer === undefined ? {} : { writer: options.writer }
    this.#timeoutMs = timeoutMs
    this.#putTimeoutMs = putTimeoutMs
    this.#retriesMax = retriesMax
  }

  /** Sends a mutation with retries. It takes effect once. */
  async change<Request, ReplyHead>(
    type: MessageType<Request & { session?: SessionSeq | undefined }, ReplyHead>,
    head: NoInfer<Request>,
    signal: AbortSignal | undefined,
    timeoutMs?: number,
  ): Promise<ReplyHead> {
    using opened = this.sessions.open()
    return await this.ask(type, { ...head, session: opened.session }, signal, timeoutMs)
  }

  /** Sends with retries. Only for idempotent requests: reads, and mutations with a session. */
  async ask<Request, ReplyHead>(
    type: MessageType<Request, ReplyHead>,
    head: Request,
    signal: AbortSignal | undefined,
    timeoutMs = this.#timeoutMs,
  ): Promise<ReplyHead> {
    const retries = this.retries(signal)
    for (;;) {
      try {
        return (await this.#port.call(type, head, { timeoutMs, signal })).head
      } catch (error) {
        await retries.after(error)
      }
    }
  }

  /** Sends a request with a body, without retries. */
  async send<Request, ReplyHead>(
    type: MessageType<Request, ReplyHead>,
    head: Request,
    body: AsyncIterable<Uint8Array>,
    signal: AbortSignal | undefined,
  ): Promise<ReplyHead> {
    return (
      await this.#port.call(
        type,
        { ...head, ...this.#writer },
        { body, timeoutMs: this.#putTimeoutMs, signal },
      )
    ).head
  }

  /** Opens a streamed reply, without retries. The caller resumes with `retries`. */
  async open<Request, ReplyHead>(
    type: MessageType<Request, ReplyHead>,
    head: Request,
    signal: AbortSignal | undefined,
  ): Promise<Reply<ReplyHead>> {
    return this.#port.call(type, head, { timeoutMs: this.#timeoutMs, signal })
  }

  /** @param alsoOn Retryable errors besides the loss of the peer. */
  retries(signal: AbortSignal | undefined, alsoOn: readonly ErrorCode[] = []): Retries {
    let backoff: Backoff | undefined
    let retries = 0
    return {
      after: async error => {
        signal?.throwIfAborted()
        if (![...PEER_GONE, ...alsoOn].some(code => hasCode(error, code)) || retries++ === this.#retriesMax)
          throw error
        backoff ??= new Backoff({ minMs: RETRY_MS * slowdown(), maxMs: RETRY_MS_MAX })
        await backoff.wait({ signal })
      },
      reset() {
        backoff = undefined
        retries = 0
      },
    }
  }
}

/** An attempt fails only if the file is replaced between two of its requests. */
const REPLACED_TRIES_MAX = 16

/** Retries a read that looks a file up and then requests that version, if the file is replaced in between. */
export async function retryIfReplaced<Result>(read: () => Promise<Result>): Promise<Result> {
  for (let tries = 1; ; tries++) {
    try {
      return await read()
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND') || error.details.replaced !== true || tries === REPLACED_TRIES_MAX)
        throw error
    }
  }
}
