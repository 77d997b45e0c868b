import { hash } from 'node:crypto'
import { NEIGHBOUR_RINGS, ringKeyOf, type PeerId } from '../../base/index.ts'

/**
 * The peers that `self` keeps connected: all in a small mesh, and otherwise its predecessor and successor on each ring.
 * The relation is symmetric, and a join changes it for at most six peers. A failed neighbour stays one, so that a
 * partition heals, and the next peer on its ring is added.
 */
export function neighboursOf(
  self: PeerId,
  peers: Iterable<PeerId>,
  { fullMeshMax, hasFailed }: { fullMeshMax: number; hasFailed: (peer: PeerId) => boolean },
): Set<PeerId> {
  const others = [...peers].filter(peer => peer !== self)
  if (others.length < fullMeshMax) return new Set(others)
  const neighbours = new Set<PeerId>()
  for (let ring = 0; ring < NEIGHBOUR_RINGS; ring++) {
    const sorted = [self, ...others]
      .map(peer => ({ peer, key: ringKeyOf(peer, ring) }))
      .sort((a, b) => (a.key < b.key ? -1 : 1))
    const at = sorted.findIndex(({ peer }) => peer === self)
    const clockwise = [...sorted.slice(at + 1), ...sorted.slice(0, at)]
    for (const direction of [clockwise, clockwise.toReversed()]) {
      for (const { peer } of direction) {
        neighbours.add(peer)
        if (!hasFailed(peer)) break
      }
    }
  }
  return neighbours
}

/** True for exactly one end of a pair, and for each peer in about half of its pairs. */
export function dialsFirst(self: PeerId, peer: PeerId): boolean {
  const [low, high] = [self, peer].sort()
  return hash('sha256', `${low}${high}`, 'buffer').readUInt8() % 2 === (self === low ? 0 : 1)
}

/** The idle connections beyond the bound. The most recently used ones stay. */
export function surplusOf<Connection extends { usedMs: number }>(
  connections: readonly Connection[],
  nowMs: number,
  { idleAfterMs, idleConnectionsMax }: { idleAfterMs: number; idleConnectionsMax: number },
): Connection[] {
  return connections
    .filter(({ usedMs }) => nowMs - usedMs >= idleAfterMs)
    .sort((a, b) => b.usedMs - a.usedMs)
    .slice(idleConnectionsMax)
}
