import { expect, test } from 'vitest'
import { asPeerId, type PeerId } from '../../../src/base/index.ts'
import { parentsOf } from '../../../src/gossip/raft/tree/parents-of.ts'

const peers = Array.from({ length: 120 }, (_, at) => asPeerId(`p${at}`))
const voters = peers.slice(0, 5)
const temporaryPeers = new Set(peers.slice(5).filter((_, at) => at % 2 === 0))
const permanent = peers.filter(peer => !temporaryPeers.has(peer))
const view = { peers, temporaryPeers, voters, leader: peers[0], fanout: 3 }

test('temporary peers do not change the parents of a permanent learner', () => {
  const without = { ...view, peers: permanent, temporaryPeers: new Set<never>() }
  for (const peer of permanent.slice(5)) expect(parentsOf(peer, view)).toEqual(parentsOf(peer, without))
})

test('temporary peers forward the log to each other, so that many of them do not overload the voters', () => {
  const onlyVoters = { ...view, temporaryPeers: new Set(peers.slice(5)) }
  const children = Map.groupBy(peers.slice(5), peer => parentsOf(peer, onlyVoters)[0])
  expect(voters.flatMap(voter => children.get(voter) ?? [])).toHaveLength(4 * view.fanout)
})

const learners = peers.slice(5)

test('every learner turns to the followers before the leader, which is its last resort', () => {
  for (const learner of learners) {
    const parents = parentsOf(learner, view)
    expect(parents.slice(-5, -1).toSorted()).toEqual(voters.slice(1))
    expect(parents.at(-1)).toBe(view.leader)
  }
})

test('without a leader, the last resorts are all voters that are still members', () => {
  const leaderless = { ...view, peers: peers.slice(1), leader: undefined }
  for (const learner of learners)
    expect(parentsOf(learner, leaderless).slice(-4).toSorted()).toEqual(voters.slice(1))
})

test('a leader that has become a learner is not its own parent, although it knows no later leader', () => {
  for (const learner of learners)
    expect(parentsOf(learner, { ...view, leader: learner })).not.toContain(learner)
})

test.each([
  { voterCount: 5, fanout: 3, widths: [12, 36, 67] },
  { voterCount: 1, fanout: 3, widths: [3, 9, 27, 80] },
  { voterCount: 1, fanout: 1, widths: Array<number>(119).fill(1) },
  { voterCount: 5, fanout: 0, widths: [115] },
])('learners below $voterCount voters fill levels that grow by $fanout', ({ voterCount, fanout, widths }) => {
  const tree = { ...view, fanout, voters: peers.slice(0, voterCount) }
  const depthOf = (peer: PeerId): number =>
    tree.voters.includes(peer) ? 0 : 1 + depthOf(parentsOf(peer, tree)[0]!)
  const levels = Object.groupBy(peers.slice(voterCount), depthOf)
  expect(Object.values(levels).map(level => level?.length)).toEqual(widths)
})
