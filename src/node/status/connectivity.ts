import { byName } from '../../base/units.ts'
import type { MeshReport, DegradedLink } from '../messages/report-messages.ts'

/** Two live members without a good direct link. Peers are identified by name. */
export interface DegradedPair extends Omit<DegradedLink, 'peer'> {
  /** The names of the two peers. */
  peers: [string, string]
  /** Set if one of them is temporary, so that neither data nor the quorum depends on the link. */
  temporary?: true
}

/** The degraded links, and their effect on the quorum. */
export interface Connectivity {
  /** The degraded links, up to 64 for each peer. Other pairs have a direct link, or have not needed one yet. */
  pairs: DegradedPair[]
  /**
   * How many more voters, in the worst case, may fail with a majority still directly connected. If negative, the
   * shortfall.
   */
  mayBeLost: number
  /** Names of the peers that the quorum depends on only because other voters have no direct link. */
  indispensable: string[]
  /** Names of the peers whose links seem slow because they lacked processor time. These links are not in `pairs`. */
  overloaded?: string[]
}

interface Edge extends Omit<DegradedLink, 'peer'> {
  ends: [string, string]
}

/** Where the two ends disagree, the worse report counts. */
const WORST_FIRST = ['broken', 'relayed', 'slow']

/** Merges the links that each peer reported into degraded pairs, and computes how many more voters may be lost. */
export function connectivityOf(report: MeshReport): Connectivity {
  const { members, voters } = report.status
  const names = new Map(members.map(({ peerId, name }) => [peerId, name]))
  const nameOf = (peer: string): string => names.get(peer) ?? peer.slice(-6)
  const alive = new Set(members.flatMap(({ peerId, liveness }) => (liveness === 'alive' ? [peerId] : [])))
  const temporary = new Set(members.flatMap(member => (member.temporary === true ? [member.peerId] : [])))
  const answered = new Set(
    report.peers.flatMap(({ peerId, vitals }) => (vitals === undefined ? [] : [peerId])),
  )
  // The links to a temporary peer that has vanished break before gossip suspects it.
  const isPresent = (peer: string): boolean => alive.has(peer) && (answered.has(peer) || !temporary.has(peer))
  const edges = edgesOf(report).filter(({ ends }) => ends.every(isPresent))
  const starved = new Set(
    report.peers.flatMap(({ peerId, vitals }) => (vitals?.wasOverloaded === true ? [peerId] : [])),
  )
  const causesOf = ({ ends, state }: Edge): string[] =>
    state === 'slow' ? ends.filter(peer => starved.has(peer)) : []
  const overloaded = [...new Set(edges.flatMap(causesOf))].map(nameOf).sort(byName)
  const pairs = edges
    .filter(edge => causesOf(edge).length === 0)
    .map(({ ends: [a, b], relay, ...rest }): DegradedPair => {
      const [x, y] = [nameOf(a), nameOf(b)]
      const peers: DegradedPair['peers'] = byName(x, y) <= 0 ? [x, y] : [y, x]
      return {
        peers,
        ...rest,
        ...(relay !== undefined && { relay: nameOf(relay) }),
        ...((temporary.has(a) || temporary.has(b)) && { temporary: true }),
      }
    })
    .sort((a, b) => byName(a.peers[0], b.peers[0]) || byName(a.peers[1], b.peers[1]))
  const here = voters.filter(voter => alive.has(voter))
  const gaps = edges.filter(({ ends, state }) => state !== 'slow' && ends.every(peer => here.includes(peer)))
  const { mayBeLost, indispensable } = marginOf(here, Math.floor(voters.length / 2) + 1, gaps)
  return {
    pairs,
    mayBeLost,
    indispensable: indispensable.map(nameOf).sort(byName),
    ...(overloaded.length > 0 && { overloaded }),
  }
}

function edgesOf({ peers }: MeshReport): Edge[] {
  const edges = new Map<string, Edge>()
  for (const { peerId, vitals } of peers) {
    for (const { peer, ...link } of vitals?.links ?? []) {
      const key = [peerId, peer].sort().join()
      const known = edges.get(key)
      if (known === undefined || WORST_FIRST.indexOf(link.state) < WORST_FIRST.indexOf(known.state))
        edges.set(key, { ends: [peerId, peer], ...link })
    }
  }
  return [...edges.values()]
}

/** A quorum needs one voter with direct links to a majority, itself included. */
function marginOf(
  here: readonly string[],
  majority: number,
  gaps: readonly Edge[],
): Omit<Connectivity, 'pairs'> {
  const spare = here.length - majority
  if (spare <= 0 || gaps.length === 0) return { mayBeLost: spare, indispensable: [] }
  const apart = new Set(gaps.flatMap(({ ends: [a, b] }) => [`${a} ${b}`, `${b} ${a}`]))
  const hasQuorum = (voters: readonly string[]): boolean =>
    voters.some(leader => voters.filter(voter => !apart.has(`${leader} ${voter}`)).length >= majority)
  /** Whether the quorum survives the loss of any `losses` voters at index `from` or later. */
  const survives = (voters: readonly string[], losses: number, from = 0): boolean =>
    losses === 0
      ? hasQuorum(voters)
      : voters.every((_, at) => at < from || survives(voters.toSpliced(at, 1), losses - 1, at))
  if (!hasQuorum(here))
    return { mayBeLost: 0, indispensable: [...new Set(gaps.flatMap(({ relay }) => relay ?? []))] }
  let mayBeLost = 0
  while (mayBeLost < spare && survives(here, mayBeLost + 1)) mayBeLost++
  return { mayBeLost, indispensable: here.filter((_, at) => !hasQuorum(here.toSpliced(at, 1))) }
}
