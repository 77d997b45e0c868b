import type { PeerId } from '../../base/index.ts'
import type { RepairMember } from './repair-types.ts'
import { Rendezvous, type RingPeer } from '../slots/ring.ts'

const PLACED_BY = ['state', 'weight', 'host', 'zone', 'quarantined'] as const

/** Repair's view of the members: which are alive, may own slots, and may receive replicas. */
export class RepairMembers {
  readonly #members = new Map<PeerId, RepairMember>()
  /** When each dead peer was first seen dead by this machine. */
  readonly #deadSinceMs = new Map<PeerId, number>()
  /** Peers that have recovered since the last plan. */
  #returned = new Set<PeerId>()
  readonly #rendezvous = new Rendezvous()
  #owningCount = 0
  /** Members that may own slots, as of the last plan: alive, or dead for less than the grace. */
  eligible: readonly RingPeer[] = []

  update(members: readonly RepairMember[], nowMs: number): void {
    this.#members.clear()
    for (const member of members) {
      this.#members.set(member.peerId, member)
      if (member.state === 'dead') {
        if (!this.#deadSinceMs.has(member.peerId)) this.#deadSinceMs.set(member.peerId, nowMs)
      } else if (this.#deadSinceMs.delete(member.peerId) && member.state === 'alive') {
        this.#returned.add(member.peerId)
      }
    }
    this.#owningCount = members.filter(member => member.state === 'alive' && member.weight > 0).length
  }

  /** Whether `members` differs from the known ones by nothing but further members. */
  onlyGrowsTo(members: readonly RepairMember[]): boolean {
    const unchanged = members.filter(member => {
      const known = this.#members.get(member.peerId)
      return known !== undefined && PLACED_BY.every(field => known[field] === member[field])
    })
    return unchanged.length === this.#members.size
  }

  get size(): number {
    return this.#members.size
  }

  /** The number of live peers that may own slots, which caps the achievable replication. */
  get owningCount(): number {
    return this.#owningCount
  }

  all(): RepairMember[] {
    return [...this.#members.values()]
  }

  isAlive(peer: PeerId): boolean {
    return this.#members.get(peer)?.state === 'alive'
  }

  isEligible(peer: PeerId): boolean {
    return this.eligible.some(({ peerId }) => peerId === peer)
  }

  isDraining(peer: PeerId): boolean {
    return this.#members.get(peer)?.weight === 0
  }

  liveCountOf(peers: readonly PeerId[]): number {
    return peers.filter(peer => this.isAlive(peer)).length
  }

  isQuarantined(peer: PeerId): boolean {
    return this.#members.get(peer)?.quarantined === true
  }

  /** Milliseconds since this machine first saw it dead; undefined while it is not. */
  deadForMs(peer: PeerId, nowMs: number): number | undefined {
    const sinceMs = this.#deadSinceMs.get(peer)
    return sinceMs === undefined ? undefined : nowMs - sinceMs
  }

  /** Peers that have recovered since the last call. */
  takeReturned(): ReadonlySet<PeerId> {
    const returned = this.#returned
    this.#returned = new Set()
    return returned
  }

  /**
   * The target for a copy that no owner can take: the highest-ranked peer that is not excluded, preferably in a different
   * zone or host from the `others` that hold the block.
   */
  substitute(slot: number, others: readonly PeerId[], isOut: (peer: PeerId) => boolean): PeerId | undefined {
    const near = others.map(peer => this.#members.get(peer))
    const takers = this.all().filter(
      member => member.state === 'alive' && member.quarantined !== true && !isOut(member.peerId),
    )
    const order = this.#rendezvous.order(slot, takers)
    const apartIn = (domain: 'zone' | 'host'): RingPeer | undefined =>
      order.find(member => near.every(other => other?.[domain] !== member[domain]))
    return (apartIn('zone') ?? apartIn('host') ?? order[0])?.peerId
  }
}
