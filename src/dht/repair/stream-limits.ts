import { invariant, type PeerId } from '../../base/index.ts'

/** A bound on concurrent copies or checks, for which a slot can wait. */
export interface Limit {
  hasRoom(): boolean
}

/** Counts the running transfers of one kind, against a limit for each peer and one for the whole mesh. */
export class StreamLimits {
  readonly #totalMax: number
  readonly #perPeerMax: number
  readonly #peers = new Map<PeerId, Limit & { count: number }>()
  #total = 0

  constructor(totalMax: number, perPeerMax: number) {
    this.#totalMax = totalMax
    this.#perPeerMax = perPeerMax
  }

  get total(): number {
    return this.#total
  }

  /** Always the same object for a peer. It has room only while the whole mesh has, too. */
  of(peer: PeerId): Limit & { count: number } {
    return this.#peers.getOrInsertComputed(peer, () => {
      const limit = {
        count: 0,
        hasRoom: (): boolean => limit.count < this.#perPeerMax && this.#total < this.#totalMax,
      }
      return limit
    })
  }

  add(peer: PeerId, change: 1 | -1): void {
    this.of(peer).count += change
    this.#total += change
  }

  assertInvariants(what: string): void {
    invariant(this.#total <= this.#totalMax, `${what} are bounded`)
    for (const { count } of this.#peers.values())
      invariant(count >= 0 && count <= this.#perPeerMax, `${what} are bounded for each peer`)
  }
}
