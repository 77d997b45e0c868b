import { maxOf } from '../../base/arrays.ts'
import type { PeerId } from '../../base/index.ts'
import type { LivePeer } from './live-peer.ts'

/** So large that any gain in the spread over zones outweighs any loss in that over hosts. */
const ZONE_WEIGHT = 1_000

/** A learner, and the voter whose place it should take. */
export interface Swap {
  learner: PeerId
  voter: PeerId
}

/** The zones and hosts of the live peers. Other peers are ignored. */
export class Topology {
  readonly #live: ReadonlyMap<PeerId, LivePeer>

  constructor(live: readonly LivePeer[]) {
    this.#live = new Map(live.map(peer => [peer.peerId, peer]))
  }

  /** Grows with the number of zones that the peers are in, then with how evenly they share them, then likewise for hosts. */
  spread(peers: readonly PeerId[]): number {
    const known = peers.flatMap(peer => this.#live.get(peer) ?? [])
    const zones = Map.groupBy(known, ({ zone = '' }) => zone)
    const hosts = Map.groupBy(known, ({ zone = '', host }) => `${zone} ${host}`)
    return spreadOver(zones) * ZONE_WEIGHT + spreadOver(hosts)
  }

  /** How many of `peers` share a host with `peer`. */
  sameHostCount(peers: readonly PeerId[], peer: PeerId): number {
    const host = this.#live.get(peer)?.host
    return peers.filter(other => this.#live.get(other)?.host === host).length
  }

  /**
   * The swap that widens the spread most, if any does. It never removes `self`, which would have to step down.
   * @param learners Of equally good ones, the first is chosen.
   */
  bestSwap(voters: readonly PeerId[], learners: readonly PeerId[], self: PeerId): Swap | undefined {
    let best: Swap | undefined
    let widest = this.spread(voters)
    for (const learner of learners) {
      for (const [at, voter] of voters.entries()) {
        if (voter === self) continue
        const spread = this.spread(voters.with(at, learner))
        if (spread <= widest) continue
        best = { learner, voter }
        widest = spread
      }
    }
    return best
  }
}

/** Evenness counts because three of five voters in one failure domain would take the quorum with them. */
function spreadOver(domains: ReadonlyMap<string, readonly LivePeer[]>): number {
  const mostInOne = maxOf(
    domains.values().map(({ length }) => length),
    1,
  )
  return domains.size + 1 / mostInOne
}
