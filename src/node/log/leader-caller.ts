import {
  adaptiveClock,
  adaptiveTimeout,
  Backoff,
  bodyOf,
  hasCode,
  pick,
  raceAbort,
  ShoalError,
  slowdown,
  type AbortOptions,
  type Clock,
  type ErrorCode,
  type MessageType,
  type PeerId,
  type Random,
  type Transport,
} from '../../base/index.ts'
import { LEADER_CALL } from '../config.ts'

/** These codes prove that no leader has seen the request. If they persist, the call fails with NO_QUORUM. */
const UNDELIVERED = new Set<ErrorCode>(['NOT_LEADER', 'NO_QUORUM', 'UNREACHABLE', 'STALE_LEADER'])
/** Codes after which the request may be sent again, although a leader may have seen it. */
const RETRYABLE = new Set<ErrorCode>([
  ...UNDELIVERED,
  'CONNECTION_LOST',
  'TIMEOUT',
  'BUSY',
  'UNKNOWN_OUTCOME',
])

export interface LeaderView {
  leader(): PeerId | undefined
  /**
   * Calls the listener when the leader changes. Without this method, a call keeps waiting for a hung leader.
   * @returns a function that unsubscribes
   */
  onLeader?(listener: () => void): () => void
  /** Peers to ask for the leader while this peer knows none. */
  others(): PeerId[]
  /** Details for the error NO_QUORUM. */
  quorum(): { lastLeader?: string; term: number; voters: string[] }
}

export interface LeaderCallOptions extends AbortOptions {
  /** Each attempt iterates it from the start. */
  body?: Uint8Array | AsyncIterable<Uint8Array>
  onProgress?: () => void
  /** How long to wait for a leader before NO_QUORUM. @default LEADER_CALL.quorumWaitMs */
  waitMs?: number
  /** Marks a mutation: once a leader may have seen it, no error may claim that nothing changed. @default false */
  changes?: boolean
}

/**
 * Sends a peer's proposals, and the requests of its clients, to the current leader. It follows redirects and retries
 * across elections until `waitMs` has passed. A request may therefore arrive twice, and must be idempotent.
 */
export class LeaderCaller {
  readonly #transport: Transport
  readonly #view: LeaderView
  readonly #clock: Clock
  readonly #random: Random

  constructor(options: { transport: Transport; view: LeaderView; clock: Clock; random: Random }) {
    this.#transport = options.transport
    this.#view = options.view
    this.#clock = options.clock
    this.#random = options.random
  }

  async call<Request, Reply>(
    type: MessageType<Request, Reply>,
    head: Request,
    options: LeaderCallOptions = {},
  ): Promise<Reply> {
    const clock = adaptiveClock(this.#clock)
    let untilMs = clock.nowMs() + (options.waitMs ?? LEADER_CALL.quorumWaitMs)
    const backoff = new Backoff({ minMs: LEADER_CALL.retryMinMs, maxMs: LEADER_CALL.retryMaxMs })
    let hint: PeerId | undefined
    let cause: unknown
    /** The error of the last attempt that a leader may have seen. */
    let ambiguous: ShoalError | undefined
    for (;;) {
      options.signal?.throwIfAborted()
      const known = this.#view.leader()
      const leader = hint ?? known ?? pick(this.#random, this.#view.others())
      hint = undefined
      // Once there is a new leader, stop waiting for the old one, which is hung or partitioned.
      const isSuperseded = (): boolean => {
        const now = this.#view.leader()
        return now !== undefined && now !== known && now !== leader
      }
      // The leader is unresponsive and has no successor yet. Fail fast.
      const isLost = (): boolean => leader === known && this.#view.leader() === undefined
      if (leader !== undefined) {
        let movedMs = clock.nowMs()
        try {
          return await this.#try(leader, type, head, {
            ...options,
            // Time spent transferring data does not count towards the wait for a leader.
            onProgress: () => {
              const nowMs = clock.nowMs()
              untilMs += nowMs - movedMs
              movedMs = nowMs
              options.onProgress?.()
            },
            isGone: () => isSuperseded() || isLost(),
            hintTimeoutMs:
              leader === known ? undefined : Math.max(untilMs - clock.nowMs(), LEADER_CALL.retryMinMs),
          })
        } catch (error) {
          if (!(error instanceof ShoalError) || !RETRYABLE.has(error.code)) throw error
          if (hasCode(error, 'STALE_LEADER') && (isSuperseded() || isLost())) {
            // The leader may have appended the request, and a later leader may commit it.
            ambiguous = new ShoalError(
              'UNKNOWN_OUTCOME',
              { what: type.name },
              `the leader fell silent before it answered ${type.name}`,
            )
            if (isSuperseded()) continue
          }
          if (leader === known && clock.nowMs() >= untilMs && !UNDELIVERED.has(error.code)) throw error
          cause = error
          if (!UNDELIVERED.has(error.code)) ambiguous = error
          if (hasCode(error, 'NOT_LEADER') && error.details.leader !== undefined) {
            const redirect = error.details.leader as PeerId
            if (redirect !== leader) hint = redirect
          }
        }
      }
      if (clock.nowMs() >= untilMs) {
        if (options.changes === true && ambiguous !== undefined) throw ambiguous
        const quorum = this.#view.quorum()
        throw new ShoalError(
          'NO_QUORUM',
          quorum,
          `no leader answered ${type.name}: a majority of the voters must be reachable ` +
            `(term ${quorum.term}, ${quorum.voters.length} voters); nothing was changed that this peer knows of`,
          { cause },
        )
      }
      const leftMs = Math.max(untilMs - clock.nowMs(), 0)
      await this.#pause(Math.min(leftMs * slowdown(), backoff.nextMs()), known, options.signal)
      if (this.#view.leader() !== known) {
        hint = undefined
        backoff.reset()
      }
    }
  }

  /** Waits before a retry, but only until a leader other than `known` is elected. */
  async #pause(ms: number, known: PeerId | undefined, signal: AbortSignal | undefined): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = setTimeout(resolve, ms)
    const unwatch = this.#view.onLeader?.(() => {
      if ((this.#view.leader() ?? known) !== known) resolve()
    })
    try {
      await (signal === undefined ? promise : raceAbort(promise, signal))
    } finally {
      unwatch?.()
      clearTimeout(timer)
    }
  }

  async #try<Request, Reply>(
    leader: PeerId,
    type: MessageType<Request, Reply>,
    head: Request,
    options: LeaderCallOptions & {
      /** True once the called peer is no longer the leader. */
      isGone: () => boolean
      /** Set if the target is not the known leader: how long to wait, unless it is confirmed as leader by then. */
      hintTimeoutMs: number | undefined
    },
  ): Promise<Reply> {
    const superseded = new AbortController()
    const unwatch = this.#view.onLeader?.(() => {
      if (!options.isGone()) return
      const { term } = this.#view.quorum()
      superseded.abort(new ShoalError('STALE_LEADER', { term: term - 1, seen: term }))
    })
    const hintTimer =
      options.hintTimeoutMs === undefined
        ? undefined
        : adaptiveTimeout(() => {
            if (this.#view.leader() === leader) return
            superseded.abort(
              new ShoalError('TIMEOUT', {
                what: `${type.name} at a peer that may lead`,
                timeoutMs: options.hintTimeoutMs!,
              }),
            )
          }, options.hintTimeoutMs)
    const signal = AbortSignal.any([superseded.signal, ...(options.signal ? [options.signal] : [])])
    const { body } = options
    try {
      const reply = await raceAbort(
        this.#transport.call(leader, type, head, {
          signal,
          timeoutMs: LEADER_CALL.tryTimeoutMs,
          onProgress: () => {
            hintTimer?.refresh()
            options.onProgress?.()
          },
          ...(body === undefined ? {} : { body: body instanceof Uint8Array ? bodyOf(body) : body }),
        }),
        signal,
      )
      return reply.head
    } finally {
      unwatch?.()
      hintTimer?.clear()
    }
  }
}
