import { byName } from '../../../base/units.ts'
import type { Connectivity, MeshState, PeerVitals } from '../../api/api-types.ts'
import { bytes, took } from './format.ts'

/** Worst first. `unknown`: neither end reports its links. */
export const LINK_STATES = ['cut', 'relayed', 'slow', 'unknown', 'direct'] as const
export type LinkState = (typeof LINK_STATES)[number]

export interface PoorLink {
  peers: [string, string]
  state: LinkState
  text: string
}

export interface Links {
  /** The live peers. */
  names: string[]
  /** Worst first. */
  poor: PoorLink[]
  between: (a: string, b: string) => LinkState
}

interface Reported {
  members: readonly Pick<MeshState['members'][number], 'name' | 'liveness'>[]
  peers: readonly { name: string; vitals?: Pick<PeerVitals, 'links'> | undefined }[]
  connectivity: Pick<Connectivity, 'pairs'>
}

/** Peers report only their poor links, so a pair is direct when one of its ends reports and does not name it. */
export function linksOf({ members, peers, connectivity }: Reported): Links {
  const alive = members.filter(({ liveness }) => liveness === 'alive')
  // Pairs are given by name, and two peers may share one.
  const names = [...new Set(alive.map(({ name }) => name))].sort(byName)
  const reporting = new Set(peers.flatMap(({ name, vitals }) => (vitals?.links === undefined ? [] : [name])))
  const poor = connectivity.pairs
    .map(describe)
    .sort((a, b) => LINK_STATES.indexOf(a.state) - LINK_STATES.indexOf(b.state))
  const between = (a: string, b: string): LinkState =>
    poor.find(link => link.peers.includes(a) && link.peers.includes(b))?.state ??
    (reporting.has(a) || reporting.has(b) ? 'direct' : 'unknown')
  return { names, poor, between }
}

function describe({ peers, state, relay, bytesPerSecond, rttMs }: Connectivity['pairs'][number]): PoorLink {
  if (state === 'broken') return { peers, state: 'cut', text: 'cut: they have no connection' }
  if (state === 'relayed') return { peers, state, text: `relayed through ${relay ?? 'another peer'}` }
  const figures = [
    bytesPerSecond !== undefined && `${bytes(bytesPerSecond)}/s`,
    rttMs !== undefined && `round trip ${took(rttMs)}`,
  ]
  return { peers, state, text: `slow: ${figures.filter(Boolean).join(', ')}` }
}
