import { seededRandom, type PeerId } from '../../../base/index.ts'

/** Learners of the level above that a learner tries before it turns to the voters. */
const PARENTS_MAX = 3

export interface TreeView {
  peers: readonly PeerId[]
  temporaryPeers: ReadonlySet<PeerId>
  voters: readonly PeerId[]
  leader: PeerId | undefined
  fanout: number
}

/**
 * The peers that a learner may subscribe to, best first. The followers are the roots of the tree. The learners, ordered
 * by id, fill levels that grow by `fanout`, and choose from the level above by rendezvous hashing, so that a change of
 * members moves few edges. The leader is the last resort. Temporary peers come after all permanent ones, which
 * therefore never depend on them.
 */
export function parentsOf(self: PeerId, view: TreeView): PeerId[] {
  const { peers, voters, leader, fanout } = view
  const followers = voters.filter(voter => voter !== leader && peers.includes(voter))
  const before = learnersBefore(self, view)
  let above: PeerId[] = []
  for (
    let width = Math.max(voters.length - 1, 1) * fanout;
    width >= 1 && before.length >= width;
    width *= fanout
  )
    above = before.splice(0, width)
  const parents = [...ranked(self, above).slice(0, PARENTS_MAX), ...ranked(self, followers)]
  return leader === undefined || leader === self ? parents : [...parents, leader]
}

function learnersBefore(self: PeerId, { peers, temporaryPeers, voters }: TreeView): PeerId[] {
  const learners = peers.filter(peer => !voters.includes(peer)).sort()
  const permanent = learners.filter(peer => !temporaryPeers.has(peer))
  if (!temporaryPeers.has(self)) return permanent.filter(peer => peer < self)
  return [...permanent, ...learners.filter(peer => temporaryPeers.has(peer) && peer < self)]
}

function ranked(self: PeerId, peers: readonly PeerId[]): PeerId[] {
  return peers
    .map(peer => ({ peer, score: scoreOf(`${self} ${peer}`) }))
    .sort((a, b) => b.score - a.score)
    .map(({ peer }) => peer)
}

/** FNV-1a, which alone would give similar ids similar scores. */
function scoreOf(text: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  return seededRandom(hash).next()
}
