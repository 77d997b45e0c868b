import { expect, test } from 'vitest'
import { runs } from '../../support/seeds.ts'
import { MemberCrowd } from './member-crowd.ts'
import { churnLoad, healing, idleLoad, powerCut } from './member-measures.ts'
import { asPeerId } from '../../../src/base/index.ts'
import { neighboursOf } from '../../../src/net/libp2p/connection-policy.ts'

const LARGE = { peers: runs(40, 100), seed: 77 }

function settled(): MemberCrowd {
  const crowd = new MemberCrowd(LARGE)
  crowd.run(10_000)
  return crowd
}

test('an idle peer wakes once a second, and makes no new connections', () => {
  const { ticks, busiest } = idleLoad(LARGE, 60_000)
  expect(ticks).toBeLessThan(1.1)
  expect(busiest.handshakes).toBe(0)
})

test('a peer probes the same neighbours that the transport stays connected to', () => {
  const crowd = settled()
  const peers = Array.from({ length: crowd.size }, (_, place) => crowd.peer(place))
  for (const [place, peer] of peers.entries()) {
    const kept = neighboursOf(peer, peers, { fullMeshMax: 10, hasFailed: () => false })
    expect(new Set(crowd.machine(place).neighbours())).toEqual(kept)
  }
})

test('the death or join of a member causes only a few handshakes', () => {
  const { death, join } = churnLoad(LARGE)
  expect(death.handshakes).toBeLessThanOrEqual(3)
  // Six neighbours, two seeds, and the few that were seeking the dead member just then.
  expect(join.handshakes).toBeLessThanOrEqual(11)
})

test('members that die with all their neighbours are detected, and the survivors monitor each other', () => {
  const crowd = settled()
  const neighbours = crowd.machine(0).neighbours()
  const places = Array.from({ length: crowd.size }, (_, place) => place)
  for (const place of places)
    if (place % 2 === 0 || neighbours.includes(crowd.peer(place))) crowd.crash(place)
  expect(crowd.until(() => crowd.agreed(), 60_000)).toBeDefined()
  crowd.assertInvariants()
  const survivors = places.filter(place => crowd.stateOf(place) === 'running')
  for (const place of survivors) {
    const observers = survivors.filter(other => crowd.machine(other).neighbours().includes(crowd.peer(place)))
    expect(new Set(observers.map(other => crowd.peer(other)))).toEqual(
      new Set(crowd.machine(place).neighbours()),
    )
  }
})

test('membership converges within 10 s after a long partition heals', () => {
  const { buried, healedMs } = healing(LARGE, 0.5, 90_000)
  expect(buried).toBe(LARGE.peers)
  expect(healedMs).toBeLessThan(10_000)
})

test('when a partition heals, no peer of the majority declares another peer of the majority dead', () => {
  const crowd = settled()
  const few = crowd.size / 5
  crowd.split(few)
  crowd.run(30_000)
  crowd.reconnect()
  expect(crowd.until(() => crowd.agreed(), 30_000)).toBeDefined()
  expect(
    crowd.changes.filter(({ change, observer, of }) => change === 'dead' && observer >= few && of >= few),
  ).toEqual([])
})

test('after a restart of all peers, membership converges without all-to-all connections', () => {
  const { agreedMs, handshakes } = powerCut(LARGE)
  expect(agreedMs).toBeLessThan(30_000)
  expect(handshakes).toBeLessThan(25)
})

test('CPU starvation gets no peer declared dead, and a later crash is still detected', () => {
  const crowd = settled()
  crowd.overload = { slowdown: 8, delayMs: 2_000 }
  crowd.pause(1, 25_000)
  crowd.run(60_000)
  expect(crowd.changes.filter(({ change }) => change === 'dead')).toEqual([])
  crowd.overload.delayMs = 0
  crowd.run(60_000)
  const connected = [...crowd.contacts[0]!]
  crowd.crash(0)
  for (const place of connected) crowd.step(place, { type: 'connection-closed', peer: crowd.peer(0) })
  expect(crowd.until(() => crowd.agreed(), 12_000)).toBeDefined()
})

test('a sync splits the digest of a large member table across several messages', () => {
  const crowd = new MemberCrowd({ peers: 2, seed: 77 })
  const member = crowd.machine(0).member(crowd.peer(0))!
  const updates = Array.from({ length: 998 }, (_, at) => ({
    ...member,
    peerId: asPeerId(`p${at}`),
    accusers: [],
    info: member,
  }))
  crowd.machine(0).step({ type: 'updates-published', updates }, crowd.time.nowMs)
  const effects = crowd.machine(0).step({ type: 'join-requested', peers: [crowd.peer(1)] }, crowd.time.nowMs)
  const sizes = effects.map(
    effect => effect.type === 'send' && effect.message.type === 'sync' && effect.message.digest.length,
  )
  expect(sizes).toEqual([400, 400, 200])
})

test.each([
  ['the leader', 1, 1],
  ['every peer', LARGE.peers - 1, 8],
])('a dead member can be marked down although %s stalls repeatedly', (_, stalling, slowdown) => {
  const crowd = settled()
  crowd.overload.slowdown = slowdown
  crowd.crash(0)
  for (let second = 0; second < 180 && !crowd.machine(1).mayProposeDown(crowd.peer(0)); second++) {
    crowd.step(1, { type: 'probe-requested', peer: crowd.peer(0) })
    for (let place = 1; place <= stalling; place++) crowd.pause(place, 500)
    crowd.run(1_000)
  }
  expect(crowd.machine(1).mayProposeDown(crowd.peer(0))).toBe(true)
})
