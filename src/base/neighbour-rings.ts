/** The transport and the failure detector choose neighbours on the same rings, so that probes use open connections. */
import type { PeerId } from './ids.ts'

/**
 * Rings in independent orders form an expander graph, whose diameter is logarithmic. Three give a member six observers,
 * so two may fail with it and its suspicion is still the shortest.
 */
export const NEIGHBOUR_RINGS = 3
/** Each further ring sorts the ids by a suffix that is this much longer. Ids are keys, so the orders are independent. */
const ROTATION_CHARS = 8

/** The sort key of a peer on a ring. All peers must order the rings alike. */
export function ringKeyOf(peer: PeerId, ring: number): string {
  return ring === 0 ? peer : peer.slice(-ring * ROTATION_CHARS) + peer
}
