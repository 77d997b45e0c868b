import { maxOf, pushAll } from '../../base/arrays.ts'
import type { PeerId } from '../../base/index.ts'
import { Rendezvous, type RingPeer } from './ring.ts'

/** A change of one slot's owners. */
export interface SlotMove {
  slot: number
  /** New owner list, in order; a new owner takes the place of the one it replaces. */
  owners: PeerId[]
  /** New owners that were not owners. */
  added: PeerId[]
}

/**
 * Failure domains (zones, and hosts within them) and their capacities. `hostPerSlotMax` and `zonePerSlotMax` are the
 * lowest per-domain limits on a slot's replicas that still fit them all: 1 if there are enough domains.
 */
interface Topology {
  peers: readonly RingPeer[]
  /** Peers that may get new slots. */
  takers: readonly RingPeer[]
  byId: ReadonlyMap<PeerId, RingPeer>
  replication: number
  hostPerSlotMax: number
  zonePerSlotMax: number
  /** Slots each peer should own: its share of the weights, as far as its host and zone may take it. */
  targets: ReadonlyMap<PeerId, number>
  /** Hosts, then zones. */
  levels: readonly Level[]
}

interface Level {
  domainOf: (peer: RingPeer) => string
  /** Saturated domains, which must hold their maximum number of replicas of every slot, with that number. */
  full: ReadonlyMap<string, number>
}

const hostKey = (peer: RingPeer): string => `${peer.zone}\0${peer.host}`

/** Changes to the slot table, with their cost and its lower bound. */
export interface Plan {
  moves: SlotMove[]
  /** The total number of owners added to slots. */
  added: number
  /**
   * A lower bound on `added` for any planner. It is the larger of the peers' total shortfall from their shares, and the
   * owner positions that are vacant or must move to a saturated host or zone.
   */
  ideal: number
}

/**
 * Plans the changes after which every slot has `replication` owners (or as many as there are peers) among `peers`, in
 * distinct zones, hosts and peers as far as there are enough, and no peer owns more than its share, rounded up.
 *
 * Owners that may stay do. A vacant place goes to the best peer of the ring that is below its share; then peers below
 * their share take over from peers above it, one owner at a time, never through a third. So a join moves what the
 * newcomer should own and a departure what the departed owned, which is the least possible. (Rebalancers that shed
 * whole slots, or that recompute the table and move the differences, moved up to 14 times that.)
 *
 * Peers without weight and owners that are not in `peers` keep their place only while no peer can take it: a slot never
 * gets fewer owners than it had.
 *
 * Yields after about `SLICE_SCORES` scores, so that a plan for 1,000 peers does not hold up heartbeats.
 */
export function* planSteps(
  table: readonly (readonly PeerId[])[],
  peers: readonly RingPeer[],
  replication: number,
): Generator<void, Plan> {
  const topology = topologyOf(peers, table.length, replication)
  if (topology.peers.length === 0) return { moves: [], added: 0, ideal: 0 }
  const planner = new Planner(topology, table)
  const ideal = planner.lacking()
  yield
  yield* planner.fill()
  yield* planner.rebalance()
  yield
  const moves: SlotMove[] = []
  for (const [slot, old] of table.entries()) {
    const owners = withUnreplaceable(planner.owners[slot]!, old)
    const added = owners.filter(peer => !old.includes(peer))
    if (added.length > 0 || owners.length !== old.length) moves.push({ slot, owners, added })
  }
  return { moves, added: moves.reduce((sum, move) => sum + move.added.length, 0), ideal }
}

/** Old owners with no replacement stay at the end of the list, so that it never shrinks. */
function withUnreplaceable(owners: PeerId[], old: readonly PeerId[]): PeerId[] {
  const missing = old.length - owners.length
  if (missing <= 0) return owners
  return [...owners, ...old.filter(peer => !owners.includes(peer)).slice(0, missing)]
}

/** Scores between two yields: 1 to 3 ms. */
const SLICE_SCORES = 8_000

class Planner {
  /** Owners of each slot so far: only peers of the topology, within its limits. */
  readonly owners: PeerId[][]
  readonly #topology: Topology
  readonly #rendezvous = new Rendezvous()
  readonly #loads = new Map<PeerId, number>()
  /** Each slot's vacant positions in its old owner list, which replacements take over. */
  readonly #vacancies: number[][]
  /** Scores since the last yield. */
  #work = 0

  constructor(topology: Topology, table: readonly (readonly PeerId[])[]) {
    this.#topology = topology
    for (const peer of topology.peers) this.#loads.set(peer.peerId, 0)
    this.#vacancies = table.map(() => [])
    this.owners = table.map((old, slot) => {
      const retained: PeerId[] = []
      for (const [position, peerId] of old.entries()) {
        const peer = topology.byId.get(peerId)
        if (peer !== undefined && retained.length < topology.replication && this.#fits(retained, peer)) {
          retained.push(peerId)
          this.#load(peerId, 1)
        } else this.#vacancies[slot]!.push(position)
      }
      return retained
    })
  }

  /** See `Plan.ideal`. */
  lacking(): number {
    const { replication, takers, targets, levels } = this.#topology
    const lacking = takers.reduce(
      (sum, { peerId }) =>
        sum + Math.max(0, Math.floor(targets.get(peerId)! + 1e-6) - this.#loads.get(peerId)!),
      0,
    )
    return maxOf(
      levels.map(level => this.#misplaced(level, replication)),
      lacking,
    )
  }

  /**
   * Counts the owner positions that are vacant or in the wrong domain. Without saturated domains that is one per
   * departed owner; with them, a vacancy may not be open to the peers that are below their share.
   */
  #misplaced({ domainOf, full }: Level, replication: number): number {
    const { byId } = this.#topology
    const others = replication - full.values().reduce((sum, due) => sum + due, 0)
    let misplaced = 0
    for (const retained of this.owners) {
      const here = new Map<string, number>()
      let elsewhere = 0
      for (const peerId of retained) {
        const domain = domainOf(byId.get(peerId)!)
        if (full.has(domain)) here.set(domain, (here.get(domain) ?? 0) + 1)
        else elsewhere += 1
      }
      for (const [domain, due] of full) misplaced += Math.max(0, due - (here.get(domain) ?? 0))
      misplaced += Math.max(0, others - elsewhere)
    }
    return misplaced
  }

  *fill(): Generator<void> {
    for (const [slot, owners] of this.owners.entries()) {
      while (owners.length < this.#topology.replication) {
        if (this.#work >= SLICE_SCORES) yield* this.#pause()
        const peer = this.#bestFor(slot, owners)
        // Only quarantined peers are left.
        if (peer === undefined) break
        const position = this.#vacancies[slot]!.shift() ?? this.#rankOf(slot, peer, owners)
        owners.splice(Math.min(position, owners.length), 0, peer)
        this.#load(peer, 1)
      }
    }
  }

  /**
   * The position of an additional owner. Low-replication blocks go to the first owners, so appending would starve new
   * peers.
   */
  #rankOf(slot: number, peer: PeerId, owners: readonly PeerId[]): number {
    const scoreOf = (id: PeerId): number => this.#rendezvous.score(slot, this.#topology.byId.get(id)!)
    const score = scoreOf(peer)
    this.#work += owners.length
    return owners.filter(owner => scoreOf(owner) > score).length
  }

  *#pause(): Generator<void> {
    this.#work = 0
    yield
  }

  /** The highest-scoring peer below its share or, if none fits, the least overloaded one. */
  #bestFor(slot: number, owners: readonly PeerId[]): PeerId | undefined {
    const candidates = this.#topology.takers.filter(peer => this.#fits(owners, peer))
    // The domain limits fit all replicas, so only quarantined peers can leave a position unfillable. A second replica
    // in one domain is then better than a missing one.
    if (candidates.length === 0) {
      pushAll(
        candidates,
        this.#topology.takers.filter(peer => !owners.includes(peer.peerId)),
      )
    }
    let best: RingPeer | undefined
    let bestScore = -1
    let leastOver: RingPeer | undefined
    for (const peer of candidates) {
      if (this.#excess(peer.peerId) <= -1) {
        const score = this.#rendezvous.score(slot, peer)
        if (score > bestScore) [best, bestScore] = [peer, score]
      } else if (leastOver === undefined || this.#excess(peer.peerId) < this.#excess(leastOver.peerId)) {
        leastOver = peer
      }
    }
    this.#work += this.#topology.takers.length
    return (best ?? leastOver)?.peerId
  }

  *rebalance(): Generator<void> {
    // First raise every peer to its share rounded down, then lower every peer to its share rounded up. Repeat, because
    // one move can enable another. Each move reduces the imbalance, so this terminates.
    let moved: number
    do {
      moved = yield* this.#pass(
        taker => this.#excess(taker) <= -1,
        giver => this.#excess(giver) > 0,
      )
      moved += yield* this.#pass(
        taker => this.#excess(taker) < 0,
        giver => this.#excess(giver) >= 1,
      )
    } while (moved > 0)
  }

  *#pass(mayTake: (peer: PeerId) => boolean, mustGive: (peer: PeerId) => boolean): Generator<void, number> {
    let moved = 0
    for (const taker of this.#topology.takers) {
      if (!mayTake(taker.peerId)) continue
      const givers = new Set<PeerId>()
      for (const { peerId } of this.#topology.peers) if (mustGive(peerId)) givers.add(peerId)
      // Ranking dominates the cost, and usually no peer has slots to give.
      if (givers.size === 0) break
      if (this.#work >= SLICE_SCORES) yield* this.#pause()
      // A taker gets its best slots of the ring first, so that they come evenly from all givers and stay when others join.
      const ranked: { slot: number; score: number }[] = []
      for (const [slot, owners] of this.owners.entries()) {
        if (this.#work >= SLICE_SCORES) yield* this.#pause()
        if (!owners.some(owner => givers.has(owner))) continue
        ranked.push({ slot, score: this.#rendezvous.score(slot, taker) })
        this.#work++
      }
      ranked.sort((a, b) => b.score - a.score || a.slot - b.slot)
      // Sorting costs about as much again.
      this.#work += ranked.length
      for (const { slot } of ranked) {
        if (!mayTake(taker.peerId)) break
        if (this.#takeOver(slot, taker, mustGive)) moved++
      }
    }
    return moved
  }

  #takeOver(slot: number, taker: RingPeer, mustGive: (peer: PeerId) => boolean): boolean {
    const owners = this.owners[slot]!
    if (owners.includes(taker.peerId)) return false
    let giver: PeerId | undefined
    for (const owner of owners) {
      if (!mustGive(owner) || (giver !== undefined && this.#excess(owner) <= this.#excess(giver))) continue
      const others = owners.filter(peer => peer !== owner)
      if (this.#fits(others, taker)) giver = owner
    }
    if (giver === undefined) return false
    owners[owners.indexOf(giver)] = taker.peerId
    this.#load(giver, -1)
    this.#load(taker.peerId, 1)
    return true
  }

  #fits(owners: readonly PeerId[], peer: RingPeer): boolean {
    const { byId, hostPerSlotMax, zonePerSlotMax } = this.#topology
    let onHost = 0
    let inZone = 0
    for (const owner of owners) {
      if (owner === peer.peerId) return false
      const other = byId.get(owner)!
      if (other.zone !== peer.zone) continue
      inZone++
      if (other.host === peer.host) onHost++
    }
    return onHost < hostPerSlotMax && inZone < zonePerSlotMax
  }

  /** Slots above (or, negative, below) the peer's share. */
  #excess(peer: PeerId): number {
    // Shares are sums of fractions: without rounding, a share of 1,229 computed as 1,228.9999 would ask for a move.
    return Math.round((this.#loads.get(peer)! - this.#topology.targets.get(peer)!) * 1e6) / 1e6
  }

  #load(peer: PeerId, change: number): void {
    this.#loads.set(peer, this.#loads.get(peer)! + change)
  }
}

function topologyOf(all: readonly RingPeer[], slotCount: number, wanted: number): Topology {
  const peers = all.filter(peer => peer.weight > 0)
  const replication = Math.min(wanted, peers.length)
  const hosts = Map.groupBy(peers, hostKey)
  const zones = Map.groupBy(hosts.values(), members => members[0]!.zone)
  const sizes = [...hosts.values()].map(members => members.length)
  const hostPerSlotMax = smallestLimit(sizes, replication)
  const hostCapacity = (members: readonly RingPeer[]): number => Math.min(hostPerSlotMax, members.length)
  const zoneCapacities = [...zones.values()].map(group =>
    group.reduce((sum, members) => sum + hostCapacity(members), 0),
  )
  const zonePerSlotMax = smallestLimit(zoneCapacities, replication)
  const targets = new Map<PeerId, number>()
  const fullHosts = new Map<string, number>()
  const fullZones = new Map<string, number>()
  const weightOf = (members: readonly RingPeer[]): number =>
    members.reduce((sum, peer) => sum + peer.weight, 0)
  const zoneShares = shares(
    slotCount * replication,
    [...zones.values()].map((group, at) => ({
      weight: group.reduce((sum, members) => sum + weightOf(members), 0),
      max: Math.min(zonePerSlotMax, zoneCapacities[at]!) * slotCount,
    })),
  )
  for (const [at, [zone, group]] of [...zones].entries()) {
    const zoneCapacity = Math.min(zonePerSlotMax, zoneCapacities[at]!)
    if (zoneShares[at]! >= zoneCapacity * slotCount) fullZones.set(zone, zoneCapacity)
    const hostShares = shares(
      zoneShares[at]!,
      group.map(members => ({ weight: weightOf(members), max: hostCapacity(members) * slotCount })),
    )
    for (const [index, members] of group.entries()) {
      if (hostShares[index]! >= hostCapacity(members) * slotCount)
        fullHosts.set(hostKey(members[0]!), hostCapacity(members))
      const peerShares = shares(
        hostShares[index]!,
        members.map(peer => ({ weight: peer.weight, max: slotCount })),
      )
      for (const [position, peer] of members.entries()) targets.set(peer.peerId, peerShares[position]!)
    }
  }
  const byId = new Map(peers.map(peer => [peer.peerId, peer]))
  const takers = peers.filter(peer => peer.quarantined !== true)
  const levels = [
    { domainOf: hostKey, full: fullHosts },
    { domainOf: ({ zone }: RingPeer) => zone, full: fullZones },
  ]
  return { peers, takers, byId, replication, hostPerSlotMax, zonePerSlotMax, targets, levels }
}

/** The smallest per-domain limit at which domains of these sizes hold `count` in total. */
function smallestLimit(sizes: readonly number[], count: number): number {
  let limit = 1
  while (sizes.reduce((sum, size) => sum + Math.min(limit, size), 0) < count) limit++
  return limit
}

/** Splits `total` by weight, capping each part at its maximum and redistributing the rest (water-filling). */
function shares(total: number, parts: readonly { weight: number; max: number }[]): number[] {
  const result = parts.map(() => 0)
  let open = [...parts.keys()]
  let rest = total
  for (;;) {
    const weight = open.reduce((sum, at) => sum + parts[at]!.weight, 0)
    const full = open.filter(at => (rest * parts[at]!.weight) / weight >= parts[at]!.max)
    if (full.length === 0 || full.length === open.length) {
      for (const at of open) result[at] = Math.min((rest * parts[at]!.weight) / weight, parts[at]!.max)
      return result
    }
    for (const at of full) {
      result[at] = parts[at]!.max
      rest -= parts[at]!.max
    }
    open = open.filter(at => !full.includes(at))
  }
}
