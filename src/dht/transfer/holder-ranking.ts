import { shuffled, type PeerId } from '../../base/index.ts'
import { addCount } from '../../base/maps.ts'
import type { FileServicePorts } from '../file-ports.ts'
import type { BlockStatus } from '../namespace-types.ts'
import type { RingPeer } from '../slots/ring.ts'

/** How long a slow holder is deprioritized. */
const SLOW_MS = 10_000
/** A dial counts as this many reads in flight, so a holder without a connection is asked once the others are busy. */
const DIAL_READS = 1.5

/**
 * Orders the peers to read a block from: this peer; live holders on the same host, in the same zone, then elsewhere,
 * with ties broken by the fewest reads in flight; recently slow holders; owners that the log does not list as holders;
 * dead holders.
 */
export class HolderRanking {
  readonly #ports: FileServicePorts
  readonly #inFlight = new Map<PeerId, number>()
  readonly #slowUntilMs = new Map<PeerId, number>()

  constructor(ports: FileServicePorts) {
    this.#ports = ports
  }

  order(block: BlockStatus): PeerId[] {
    const holders = new Set(this.#ports.namespace().blockOf(block.blockId)?.holders ?? block.holders)
    const others = this.#ports
      .slots()
      .writersOf(block.slot)
      .filter(peer => !holders.has(peer))
    const peers = new Map(this.#ports.peers().map(peer => [peer.peerId, peer]))
    const self = peers.get(this.#ports.transport.self)
    const nowMs = this.#ports.clock.nowMs()
    const ranked = shuffled(this.#ports.random, [...holders, ...others]).map(peer => ({
      peer,
      rank: this.#rank(peer, holders.has(peer), self, peers.get(peer), nowMs),
      load: (this.#inFlight.get(peer) ?? 0) + (this.#ports.transport.linkTo(peer) ? 0 : DIAL_READS),
    }))
    return ranked.sort((a, b) => a.rank - b.rank || a.load - b.load).map(({ peer }) => peer)
  }

  /** The best-ranked live holder that `mayAsk` accepts. */
  bestHolder(block: BlockStatus, mayAsk: (peer: PeerId) => boolean): PeerId | undefined {
    const { self } = this.#ports.transport
    const fits = (peer: PeerId): boolean => block.holders.includes(peer) && mayAsk(peer)
    // Ranking costs more than reading a small block from this disk.
    if (fits(self) && !this.#slowUntilMs.has(self)) return self
    return this.order(block).find(peer => fits(peer) && this.#ports.isAlive(peer))
  }

  /** Counts a read from this holder as in flight until the result is disposed. */
  begin(peer: PeerId): Disposable {
    addCount(this.#inFlight, peer, 1)
    return { [Symbol.dispose]: () => addCount(this.#inFlight, peer, -1) }
  }

  onSlow(peer: PeerId): void {
    this.#slowUntilMs.set(peer, this.#ports.clock.nowMs() + SLOW_MS)
  }

  #rank(
    peer: PeerId,
    holds: boolean,
    self: RingPeer | undefined,
    other: RingPeer | undefined,
    nowMs: number,
  ): number {
    const slowUntilMs = this.#slowUntilMs.get(peer)
    if (slowUntilMs !== undefined && slowUntilMs <= nowMs) this.#slowUntilMs.delete(peer)
    const slow = slowUntilMs !== undefined && slowUntilMs > nowMs ? 4 : 0
    if (peer === this.#ports.transport.self) return slow
    const apart = (this.#ports.isAlive(peer) ? 0 : 16) + (holds ? 0 : 8) + slow
    if (self === undefined || other === undefined || self.zone !== other.zone) return apart + 3
    return apart + (self.host === other.host ? 1 : 2)
  }
}
