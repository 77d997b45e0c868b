import {
  bodyOf,
  hasCode,
  pick,
  raceAbort,
  ShoalError,
  sleep,
  type AbortOptions,
  type Clock,
  type ErrorCode,
  type MessageType,
  type PeerId,
  type Random,
  type Transport,
} from '../../base/index.ts'
import { LEADER_CALL } from '../config.ts'

/** Codes that prove that no leader has seen the request. If nothing better comes in time, the answer is NO_QUORUM. */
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
  /** The leader, as this peer knows it; undefined when it knows none. */
  leader(): PeerId | undefined
  /**
   * Calls the listener when the leader changes.
   * @returns a function that ends that. Without it a call waits for a leader that stands still
   */
  onLeader?(listener: () => void): () => void
  /** Peers to ask for the leader while this peer knows none. */
  others(): PeerId[]
  /** Details for the error NO_QUORUM. */
  quorum(): { lastLeader?: string; term: number; voters: string[] }
}

export interface LeaderCallOptions extends AbortOptions {
  /** Each try iterates it from its beginning. */
  body?: Uint8Array | AsyncIterable<Uint8Array>
  onProgress?: () => void
  /** How long to look for a leader before NO_QUORUM. @default LEADER_CALL.quorumWaitMs */
  waitMs?: number
  /**
   * True when the request changes something. After a leader may have seen it, the caller must not hear that nothing
   * was changed.
   * @default false
   */
  changes?: boolean
}

/**
 * Sends requests to the leader, and sends them again while leadership changes. Only for requests that may safely
 * arrive twice.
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
    let untilMs = this.#clock.nowMs() + (options.waitMs ?? LEADER_CALL.quorumWaitMs)
    let pauseMs: number = LEADER_CALL.retryMinMs
    let hint: PeerId | undefined
    let cause: unknown
    /** The error of the last try that a leader may have seen. */
    let ambiguous: ShoalError | undefined
    for (;;) {
      options.signal?.throwIfAborted()
      const known = this.#view.leader()
      const leader = hint ?? known ?? pick(this.#random, this.#view.others())
      hint = undefined
      // Another peer leads now, so the call need not wait for the old leader, which stands still or is cut off.
      const isSuperseded = (): boolean => {
        const now = this.#view.leader()
        return now !== undefined && now !== known && now !== leader
      }
      // The leader fell silent and nobody leads yet. The caller should hear of it now.
      const isLost = (): boolean => leader === known && this.#view.leader() === undefined
      if (leader !== undefined) {
        let movedMs = this.#clock.nowMs()
        try {
          return await this.#try(leader, type, head, {
            ...options,
            // The time in which bytes move is no time without a leader.
            onProgress: () => {
              const nowMs = this.#clock.nowMs()
              untilMs += nowMs - movedMs
              movedMs = nowMs
              options.onProgress?.()
            },
            isGone: () => isSuperseded() || isLost(),
            hintTimeoutMs:
              leader === known ? undefined : Math.max(untilMs - this.#clock.nowMs(), LEADER_CALL.retryMinMs),
          })
        } catch (error) {
          if (!(error instanceof ShoalError) || !RETRYABLE.has(error.code)) throw error
          if (hasCode(error, 'STALE_LEADER') && (isSuperseded() || isLost())) {
            // The leader may have stored the request, and a later leader may carry it out.
            ambiguous = new ShoalError(
              'UNKNOWN_OUTCOME',
              { what: type.name },
              `the leader fell silent before it answered ${type.name}`,
            )
            if (isSuperseded()) continue
          }
          if (leader === known && this.#clock.nowMs() >= untilMs && !UNDELIVERED.has(error.code)) throw error
          cause = error
          if (!UNDELIVERED.has(error.code)) ambiguous = error
          if (hasCode(error, 'NOT_LEADER') && error.details.leader !== undefined) {
            const redirect = error.details.leader as PeerId
            if (redirect !== leader) hint = redirect
          }
        }
      }
      if (this.#clock.nowMs() >= untilMs) {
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
      const leftMs = Math.max(untilMs - this.#clock.nowMs(), 0)
      await sleep(Math.min(leftMs, pauseMs * (0.5 + this.#random.next())), options)
      pauseMs = Math.min(pauseMs * 2, LEADER_CALL.retryMaxMs)
    }
  }

  async #try<Request, Reply>(
    leader: PeerId,
    type: MessageType<Request, Reply>,
    head: Request,
    options: LeaderCallOptions & {
      /** True when the asked peer leads no more. */
      isGone: () => boolean
      /**
       * Set when another peer only said that this one leads: how long to wait before giving up on it, unless it is
       * known to lead by then.
       */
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
        : setTimeout(() => {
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
      clearTimeout(hintTimer)
    }
  }
}
