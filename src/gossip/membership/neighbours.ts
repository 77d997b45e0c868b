import { invariant, NEIGHBOUR_RINGS, ringKeyOf, type PeerId } from '../../base/index.ts'
import type { MemberTable } from './member-table.ts'

/** Up to this many members, all are neighbours of each other. */
export const SMALL_MESH_MAX = 10

interface Place {
  peer: PeerId
  key: string
  /** It sorts before this peer. */
  wraps: boolean
}

/**
 * The members that this peer probes, asks for help and compares tables with: its predecessor and successor on each of
 * several pseudo-random rings of the live members, as in Rapid (Suresh et al. 2018). Peers with equal tables choose each
 * other, so every member is observed, over connections that stay open. A join or a death changes only adjacent pairs.
 */
export class Neighbours {
  readonly #table: MemberTable
  readonly #self: PeerId
  readonly #ownKeys: readonly string[]
  /** The nearest member in each direction of each ring. */
  #nearest: Place[] = []

  constructor(table: MemberTable, self: PeerId) {
    this.#table = table
    this.#self = self
    this.#ownKeys = Array.from({ length: NEIGHBOUR_RINGS }, (_, ring) => ringKeyOf(self, ring))
  }

  /** Whether the mesh is so small that every live member is a neighbour. */
  get areAll(): boolean {
    return this.#table.liveCount <= SMALL_MESH_MAX
  }

  list(): PeerId[] {
    return this.areAll ? this.#table.live(this.#self) : [...new Set(this.#nearest.map(({ peer }) => peer))]
  }

  has(peer: PeerId): boolean {
    return this.areAll ? this.#table.isLive(peer) : this.#isNearest(peer)
  }

  /** Call when another member has become live. */
  add(peer: PeerId): void {
    for (const [ring, own] of this.#ownKeys.entries()) {
      const key = ringKeyOf(peer, ring)
      const place = { peer, key, wraps: key < own }
      const [next, previous] = [this.#nearest[2 * ring], this.#nearest[2 * ring + 1]]
      if (next === undefined || isBefore(place, next)) this.#nearest[2 * ring] = place
      if (previous === undefined || isBefore(previous, place)) this.#nearest[2 * ring + 1] = place
    }
  }

  /** Call when a member is no longer live. The rings close over the gap. Returns the new neighbours. */
  remove(peer: PeerId): PeerId[] {
    if (!this.#isNearest(peer)) return []
    const before = this.list()
    this.#nearest = []
    for (const other of this.#table.live(this.#self)) this.add(other)
    return this.list().filter(other => !before.includes(other))
  }

  assertInvariants(): void {
    const expected = this.#table.liveCountExcept(this.#self) === 0 ? 0 : 2 * NEIGHBOUR_RINGS
    invariant(this.#nearest.length === expected, 'every ring has a neighbour on both sides')
    for (const { peer } of this.#nearest) invariant(this.#table.isLive(peer), 'neighbours are live')
  }

  #isNearest(peer: PeerId): boolean {
    return this.#nearest.some(nearest => nearest.peer === peer)
  }
}

/** Clockwise from this peer. */
function isBefore(a: Place, b: Place): boolean {
  return a.wraps === b.wraps ? a.key < b.key : b.wraps
}
