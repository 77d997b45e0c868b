import { adaptiveTimeout, slowdown, type PeerId } from '../../base/index.ts'
import { ignoreRejection } from '../file-ports.ts'
import type { HedgePolicy } from './hedge-policy.ts'

/** Opens a block at a holder from byte `at`. The signal cancels the read; `onProgress` reports bytes in transit. */
export type OpenSource = (
  peer: PeerId,
  at: number,
  signal: AbortSignal,
  onProgress: () => void,
) => AsyncIterator<Uint8Array, unknown>

export interface HedgedStreamParts {
  open: OpenSource
  policy: HedgePolicy
  /** The holder with which to hedge from byte `at`, if any. */
  spare(at: number): PeerId | undefined
  /** Undefined for a peer that has to be dialled first. */
  rttMs(peer: PeerId): number | undefined
  /** The holder was overtaken by another one. */
  onSlow(peer: PeerId): void
  /** One of two racing holders failed. */
  onFailed(peer: PeerId, error: unknown): void
}

interface Source {
  peer: PeerId
  iterator: AsyncIterator<Uint8Array, unknown>
  controller: AbortController
  /** The answer in progress, if any. */
  answer: Promise<Answer> | undefined
  /** When it last reported progress. */
  movedMs: number
}

/** Stall timeout for a holder that has made progress. Longer than the interval between progress reports. */
const STALL_MS = 1_000
/** A request, and the credit for its reply's body. */
const FIRST_BYTES_ROUND_TRIPS = 2
/** The time allowed for a dial, so that a hedge does not add a second handshake to the first. */
const DIAL_MS = 250

type Answer = { source: Source; chunk: Uint8Array | undefined } | { source: Source; error: unknown }

/**
 * A hedged read: asks a second holder if the first is slow to start or stalls. The first to answer continues, and the
 * other stream is cancelled.
 */
export class HedgedStream implements Disposable {
  readonly #parts: HedgedStreamParts
  #source: Source
  #first = true

  constructor(parts: HedgedStreamParts, peer: PeerId, at: number) {
    this.#parts = parts
    this.#source = this.#open(peer, at)
  }

  /** The holder that gave the last chunk, or is asked for the first. */
  get peer(): PeerId {
    return this.#source.peer
  }

  /** The next bytes, which begin at byte `at` of the block; undefined at the end. Rejects with the error of the present holder. */
  async next(at: number): Promise<Uint8Array | undefined> {
    const { policy } = this.#parts
    const beganMs = performance.now()
    const source = this.#source
    let waitMs = policy.delayMs + (this.#first ? this.#startMs(source.peer) : STALL_MS)
    let answer: Answer | undefined
    while (answer === undefined && waitMs > 0) {
      answer = await this.#within(this.#ask(source), waitMs)
      waitMs = STALL_MS - (performance.now() - source.movedMs) / slowdown()
    }
    answer ??= await this.#hedge(at)
    if (this.#first) policy.observe((performance.now() - beganMs) / slowdown())
    this.#first = false
    answer.source.answer = undefined
    if ('error' in answer) throw answer.error
    return answer.chunk
  }

  [Symbol.dispose](): void {
    this.#end(this.#source)
  }

  #startMs(peer: PeerId): number {
    const rttMs = this.#parts.rttMs(peer)
    return rttMs === undefined ? DIAL_MS : FIRST_BYTES_ROUND_TRIPS * rttMs
  }

  /** Races the current holder, which is late, against a spare. */
  async #hedge(at: number): Promise<Answer> {
    const { policy } = this.#parts
    const late = this.#source
    const peer = this.#parts.spare(at)
    if (peer === undefined || !policy.take()) return await this.#ask(late)
    const spare = this.#open(peer, at)
    const first = await Promise.race([this.#ask(late), this.#ask(spare)])
    let answer = first
    if (!isGood(first)) {
      // Only data wins the race: one holder's failure must not end the read while the other may succeed.
      const second = await this.#ask(first.source === late ? spare : late)
      answer = isGood(second) || first.source === spare ? second : first
      const lost = answer === first ? second : first
      if ('error' in lost) this.#parts.onFailed(lost.source.peer, lost.error)
    }
    this.#source = answer.source
    if (answer.source === spare) {
      policy.won()
      this.#parts.onSlow(late.peer)
    }
    if (isGood(first) && answer.source === spare) this.#drainLoser(late)
    else this.#end(answer.source === spare ? late : spare)
    return answer
  }

  /**
   * Awaits the losing holder in the background, to report its error. A failing disk is slow first, and its bad replica
   * would otherwise remain until the next scrub.
   */
  #drainLoser(late: Source): void {
    void this.#ask(late).then(answer => {
      if ('error' in answer) this.#parts.onFailed(late.peer, answer.error)
      this.#end(late)
    })
  }

  #open(peer: PeerId, at: number): Source {
    const controller = new AbortController()
    const iterator = this.#parts.open(peer, at, controller.signal, () => {
      source.movedMs = performance.now()
    })
    const source: Source = { peer, iterator, controller, answer: undefined, movedMs: -Infinity }
    return source
  }

  /** Never rejects. Reuses the pending answer, if there is one. */
  #ask(source: Source): Promise<Answer> {
    source.answer ??= source.iterator.next().then(
      result => ({ source, chunk: result.done === true ? undefined : result.value }),
      (error: unknown) => ({ source, error }),
    )
    return source.answer
  }

  #end(source: Source): void {
    source.controller.abort()
    ignoreRejection(source.iterator.return?.())
  }

  async #within(answer: Promise<Answer>, timeoutMs: number): Promise<Answer | undefined> {
    const late = Promise.withResolvers<undefined>()
    const timer = adaptiveTimeout(() => late.resolve(undefined), timeoutMs)
    try {
      return await Promise.race([answer, late.promise])
    } finally {
      timer.clear()
    }
  }
}

function isGood(answer: Answer): boolean {
  return 'chunk' in answer && answer.chunk !== undefined
}
