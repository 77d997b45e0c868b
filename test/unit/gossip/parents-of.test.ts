import { expect, test } from 'vitest'
import { asPeerId } from '../../../src/base/index.ts'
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
