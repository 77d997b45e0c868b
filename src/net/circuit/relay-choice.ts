import type { PeerId } from '../../base/index.ts'

interface Leg {
  rttMs?: number | undefined
  bytesPerSecond?: number | undefined
}

/** A member that reaches both ends. */
export interface RelayOffer {
  relay: PeerId
  legs: readonly [Leg, Leg]
  /** Relayed connections that it carries already. */
  circuits: number
}

/** Relays are compared by the time that a transfer of this size would take. */
const TYPICAL_BYTES = 1 << 20
/** A link that has carried nothing yet is taken to have 100 Mbit/s. A faster one is no better, so that load decides. */
const GOOD_BYTES_PER_SECOND = 12_500_000

/** The best first: near, on fast links, and with few other circuits to share them with. */
export function rankRelays(offers: readonly RelayOffer[]): PeerId[] {
  return offers.toSorted((a, b) => costMs(a) - costMs(b)).map(({ relay }) => relay)
}

function costMs({ legs, circuits }: RelayOffer): number {
  const rate = Math.min(GOOD_BYTES_PER_SECOND, ...legs.map(leg => leg.bytesPerSecond ?? Infinity))
  return (legs[0].rttMs ?? 0) + (legs[1].rttMs ?? 0) + ((1 + circuits) * TYPICAL_BYTES * 1000) / rate
}
