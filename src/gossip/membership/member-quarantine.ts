import { exponentialBackoff, invariant, type PeerId } from '../../base/index.ts'
import type { MembershipOptions } from '../config.ts'

interface Flapper {
  /** Times of its dead-to-alive transitions, oldest first; at most `flapTurns`. */
  flapsAtMs: number[]
  /** Quarantines in a row: each lasts twice as long as the one before. */
  quarantines: number
  /** End of the present or latest quarantine. */
  untilMs: number
  quarantined: boolean
}

/**
 * Flap damping. Each flap moves replicas and tasks away and back, so a member that returns `flapTurns` times within
 * `flapWindowMs` gets no new work for a period that doubles each time. The backoff resets once the member has been out
 * of quarantine for `quarantineMaxMs`. Holds one entry per member that returned recently.
 */
export class MemberQuarantine {
  readonly #options: MembershipOptions
  readonly #flappers = new Map<PeerId, Flapper>()

  constructor(options: MembershipOptions) {
    this.#options = options
  }

  get size(): number {
    return this.#flappers.size
  }

  has(peer: PeerId): boolean {
    return this.#flappers.get(peer)?.quarantined === true
  }

  /** Records a dead-to-alive transition. Returns true if it starts a quarantine; a current one is extended. */
  recordFlap(peer: PeerId, nowMs: number): boolean {
    const { flapTurns, flapWindowMs, quarantineMs, quarantineMaxMs } = this.#options
    let flapper = this.#flappers.get(peer)
    if (flapper === undefined) {
      flapper = { flapsAtMs: [], quarantines: 0, untilMs: nowMs, quarantined: false }
      this.#flappers.set(peer, flapper)
    }
    flapper.flapsAtMs = [...flapper.flapsAtMs.filter(atMs => nowMs - atMs < flapWindowMs), nowMs].slice(
      -flapTurns,
    )
    if (!flapper.quarantined && flapper.flapsAtMs.length < flapTurns) return false
    const entered = !flapper.quarantined
    flapper.quarantined = true
    flapper.untilMs = nowMs + exponentialBackoff(quarantineMs, flapper.quarantines, quarantineMaxMs)
    flapper.quarantines += 1
    return entered
  }

  /** Ends expired quarantines and returns their members. */
  release(nowMs: number): PeerId[] {
    const released: PeerId[] = []
    for (const [peer, flapper] of this.#flappers) {
      if (flapper.quarantined && nowMs >= flapper.untilMs) {
        flapper.quarantined = false
        released.push(peer)
      }
      if (!flapper.quarantined && this.#isStable(flapper, nowMs)) this.#flappers.delete(peer)
    }
    return released
  }

  forget(peer: PeerId): void {
    this.#flappers.delete(peer)
  }

  assertInvariants(): void {
    for (const [peer, { flapsAtMs, quarantined }] of this.#flappers) {
      const { flapTurns } = this.#options
      invariant(flapsAtMs.length <= flapTurns, `${peer} has more flaps than are counted`)
      invariant(!quarantined || flapsAtMs.length > 0, `${peer} is in quarantine and never flapped`)
    }
  }

  #isStable({ flapsAtMs, quarantines, untilMs }: Flapper, nowMs: number): boolean {
    const { flapWindowMs, quarantineMaxMs } = this.#options
    const lastMs = flapsAtMs.at(-1) ?? untilMs
    return nowMs - lastMs >= flapWindowMs && (quarantines === 0 || nowMs - untilMs >= quarantineMaxMs)
  }
}
