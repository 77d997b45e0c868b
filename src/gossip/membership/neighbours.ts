import { invariant } from '../../base/index.ts'
import type { PeerId } from '../../base/index.ts'
import type { MemberTable } from './member-table.ts'

/** Up to this many members, all are neighbours of each other. */
export const SMALL_MESH_MAX = 10
/** Three rings give a member six observers, so two may fail with it and its suspicion is still the shortest. */
const RINGS = 3

/**
 * The members that this peer probes, asks for help and compares tables with: its predecessor and successor on each of
 * several pseudo-random rings of the live members, as in Rapid (Suresh et al. 2018). Peers with equal tables choose each
 * other, so every member is observed, over connections that stay open. A join or a death changes only adjacent pairs.
 */
export class Neighbours {
  readonly #table: MemberTable
  readonly #self: PeerId
  readonly #ownHash: number
  /** The nearest member in each direction of each ring. */
  #nearest: { peer: PeerId; distance: number }[] = []

  constructor(table: MemberTable, self: PeerId) {
    this.#table = table
    this.#self = self
    this.#ownHash = hashOf(self)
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
    const hash = hashOf(peer)
    for (let ring = 0; ring < RINGS; ring++) {
      // Ids break ties, so that members with equal hashes still form one ring.
      const ahead = (positionOf(hash, ring) - positionOf(this.#ownHash, ring)) >>> 0
      const distance = ahead === 0 && peer < this.#self ? 2 ** 32 : ahead
      const [next, previous] = [this.#nearest[2 * ring], this.#nearest[2 * ring + 1]]
      if (next === undefined || isBefore(peer, distance, next)) this.#nearest[2 * ring] = { peer, distance }
      if (previous === undefined || !isBefore(peer, distance, previous))
        this.#nearest[2 * ring + 1] = { peer, distance }
    }
  }

  /** Call when a member is no longer live. The rings close over the gap. */
  remove(peer: PeerId): void {
    if (!this.#isNearest(peer)) return
    this.#nearest = []
    for (const other of this.#table.live(this.#self)) this.add(other)
  }

  assertInvariants(): void {
    const expected = this.#table.liveCountExcept(this.#self) === 0 ? 0 : 2 * RINGS
    invariant(this.#nearest.length === expected, 'every ring has a neighbour on both sides')
    for (const { peer } of this.#nearest) invariant(this.#table.isLive(peer), 'neighbours are live')
  }

  #isNearest(peer: PeerId): boolean {
    return this.#nearest.some(nearest => nearest.peer === peer)
  }
}

function isBefore(peer: PeerId, distance: number, other: { peer: PeerId; distance: number }): boolean {
  return distance === other.distance ? peer < other.peer : distance < other.distance
}

/** FNV-1a. All peers must compute the same rings, so this and `positionOf` are part of the protocol. */
function hashOf(peer: PeerId): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < peer.length; at++) hash = Math.imul(hash ^ peer.charCodeAt(at), 0x01000193)
  return hash
}

/** MurmurHash3's finalizer makes the orders of the rings independent. */
function positionOf(hash: number, ring: number): number {
  let mixed = hash ^ Math.imul(ring, 0x9e3779b9)
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return mixed ^ (mixed >>> 16)
}
