import {
  hasCode,
  hexDigits,
  systemRandom,
  withFailover,
  type AbortOptions,
  type CallOptions,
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
  /** Marks all mutations, so that the log can fence this client. It is also the prefix of the client's id. */
  writer?: string | undefined
  /** @default systemRandom */
  random?: Random
}

/** The options of all calls that read files or metadata. */
export interface ReadOptions extends AbortOptions {
  /** `stale` reads the attached peer's local metadata, and works without a leader. @default 'linearizable' */
  consistency?: 'linearizable' | 'stale'
}

/** The timeout for a reply to begin. It is longer than a leader election. */
const REPLY_TIMEOUT_MS = 30_000
/** A write may take a day, because its reply comes after the last byte. */
const WRITE_TIMEOUT_MS = 86_400_000

/** Sends a client's requests and retries them when a peer dies. Mutations are numbered for deduplication. */
export class FileRequests {
  readonly #port: FileClientPort
  readonly sessions: ClientSessions
  readonly #writer: { writer?: string }

  constructor(port: FileClientPort, { writer, random = systemRandom }: FileClientOptions) {
    this.#port = port
    this.sessions = new ClientSessions((writer ?? '') + hexDigits(random, 4))
    this.#writer = writer === undefined ? {} : { writer }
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
    timeoutMs = REPLY_TIMEOUT_MS,
  ): Promise<ReplyHead> {
    return (await withFailover(() => this.#port.call(type, head, { timeoutMs, signal }), { signal })).head
  }

  /** Sends a request with a body, without retries. */
  async send<Request, ReplyHead>(
    type: MessageType<Request, ReplyHead>,
    head: Request,
    body: AsyncIterable<Uint8Array>,
    signal: AbortSignal | undefined,
  ): Promise<ReplyHead> {
    const options = { body, timeoutMs: WRITE_TIMEOUT_MS, signal }
    return (await this.#port.call(type, { ...head, ...this.#writer }, options)).head
  }

  /** Opens a streamed reply, without retries. The caller resumes it. */
  async open<Request, ReplyHead>(
    type: MessageType<Request, ReplyHead>,
    head: Request,
    signal: AbortSignal | undefined,
  ): Promise<Reply<ReplyHead>> {
    return this.#port.call(type, head, { timeoutMs: REPLY_TIMEOUT_MS, signal })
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
