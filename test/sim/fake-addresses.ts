import type { PeerId } from '../../src/base/index.ts'
import { CHANNEL_LIMITS, TRANSPORT_LIMITS } from '../../src/net/config.ts'
import type { VirtualTime } from './virtual-time.ts'

/**
 * Where peers are, and where others think they are. A peer that moves leaves dead connections behind, and nobody is told. As in
 * the real transport, an end that sends into one dials again after a silence, and succeeds if it knows where the other is.
 */
export class FakeAddresses {
  /** False: as in 0.2.0, a dead connection is not noticed by sending notes. */
  isWatched = true
  readonly #time: VirtualTime
  readonly #moves = new Map<PeerId, number>()
  /** By directed pair. Everybody knows the first address of each. */
  readonly #known = new Map<string, Set<string>>()
  /** Dead connections by directed pair. */
  readonly #dead = new Map<string, { isUsed: boolean }>()
  readonly #isLinked: (a: PeerId, b: PeerId) => boolean

  /** @param isLinked true when packets pass both ways */
  constructor(time: VirtualTime, isLinked: (a: PeerId, b: PeerId) => boolean) {
    this.#isLinked = isLinked
    this.#time = time
  }

  of(peer: PeerId): string {
    const moves = this.#moves.get(peer)
    return moves === undefined ? firstAddress(peer) : `${firstAddress(peer)}-${moves}`
  }

  move(peer: PeerId, others: readonly PeerId[]): void {
    this.#moves.set(peer, (this.#moves.get(peer) ?? 0) + 1)
    for (const other of others) {
      if (other === peer) continue
      this.#dead.set(`${peer}>${other}`, { isUsed: false })
      this.#dead.set(`${other}>${peer}`, { isUsed: false })
      // It pings all its connections when it notices.
      this.use(peer, other)
    }
  }

  learn(peer: PeerId, other: PeerId, addresses: readonly string[]): void {
    const key = `${peer}>${other}`
    this.#known.set(key, new Set([...(this.#known.get(key) ?? []), ...addresses]))
  }

  isDead(from: PeerId, to: PeerId): boolean {
    return this.#dead.size > 0 && this.#dead.has(`${from}>${to}`)
  }

  /** A message goes into the connection. */
  use(from: PeerId, to: PeerId): void {
    const key = `${from}>${to}`
    const dead = this.#dead.size > 0 ? this.#dead.get(key) : undefined
    if (dead === undefined || dead.isUsed || !this.isWatched) return
    dead.isUsed = true
    const dial = (): void => {
      if (this.#dead.get(key) !== dead) return
      const address = this.of(to)
      const isKnown = address === firstAddress(to) || this.#known.get(key)?.has(address) === true
      if (!isKnown || !this.#isLinked(from, to))
        return this.#time.after(TRANSPORT_LIMITS.redialIntervalMs, dial)
      this.#dead.delete(key)
      this.#dead.delete(`${to}>${from}`)
      // The hello tells it.
      this.learn(to, from, [this.of(from)])
    }
    this.#time.after(CHANNEL_LIMITS.suspectMs, dial)
  }
}

export function firstAddress(peer: PeerId): string {
  return `/memory/${peer}`
}
