import { hash } from 'node:crypto'
import { expect, test, vi } from 'vitest'
import { z } from 'zod'
import { asPeerId, message, sleep, type PeerId } from '../../../../src/base/index.ts'
import { TRANSPORT_LIMITS } from '../../../../src/net/config.ts'
import { dialsFirst, neighboursOf, surplusOf } from '../../../../src/net/libp2p/connection-policy.ts'
import { isInGossipMesh } from '../../../../src/net/libp2p/gossip-topics.ts'
import { LinkedTransports } from '../../../support/net/linked-transports.ts'
import { ephemeralIdentity } from '../../../../src/net/security/identity.ts'

const note = message({ name: 'test.note', request: z.number(), reply: z.void(), from: 'peers' })
const echo = message({ name: 'test.echo', request: z.number(), reply: z.number(), from: 'peers' })
const IDLE_MS = 80
const EAGER = { limits: { idleAfterMs: IDLE_MS, idleConnectionsMax: 0 } }
const PEERS = Array.from({ length: 100 }, (_, n) => asPeerId(hash('sha256', `${n}`)))

async function until(check: () => void): Promise<void> {
  await vi.waitFor(check, { timeout: 20_000, interval: 10 })
}

async function pair(net: LinkedTransports) {
  const [a, b] = await Promise.all([net.start('a'), net.start('b')])
  const events: string[] = []
  for (const each of [a, b]) {
    each.setWantedPeers(() => [])
    each.handle(echo, ({ head }) => head)
    each.onConnection((_, state) => events.push(state))
  }
  a.addAddresses(b.self, b.addresses())
  return { a, b, events }
}

function neighbours(self: PeerId, peers = PEERS, failed: readonly PeerId[] = []): PeerId[] {
  return [...neighboursOf(self, peers, { fullMeshMax: 10, hasFailed: peer => failed.includes(peer) })]
}

test('neighbours are few and mutual, and connect the mesh in a few hops', () => {
  const graph = new Map(PEERS.map(peer => [peer, neighbours(peer)]))
  for (const [peer, near] of graph) {
    expect(near.length).toBeLessThanOrEqual(6)
    for (const other of near) expect(graph.get(other)).toContain(peer)
  }
  let reached = new Set(PEERS.slice(0, 1))
  for (let hop = 0; hop < 5; hop++)
    reached = new Set([...reached].flatMap(peer => [peer, ...graph.get(peer)!]))
  expect(reached.size).toBe(PEERS.length)
  expect(neighbours(PEERS[0]!, PEERS.slice(0, 10))).toHaveLength(9)
})

test('the last two live peers find each other', () => {
  expect(neighbours(PEERS[0]!, PEERS, PEERS.slice(2))).toContain(PEERS[1])
})

test('exactly one peer of each pair dials first', () => {
  for (const peer of PEERS.slice(1)) expect(dialsFirst(PEERS[0]!, peer)).toBe(!dialsFirst(peer, PEERS[0]!))
})

test('the least recently used idle connections over the limit are selected for closing', () => {
  const connections = [95, 10, 99, 30, 20].map(usedMs => ({ usedMs }))
  expect(surplusOf(connections, 100, { idleAfterMs: 50, idleConnectionsMax: 1 })).toEqual([
    { usedMs: 20 },
    { usedMs: 10 },
  ])
})

test('a peer in a mesh of 128 keeps all its idle connections, and one in a mesh of 1,000 does not', () => {
  const surplus = (peers: number): number =>
    surplusOf(
      Array.from({ length: peers - 1 }, () => ({ usedMs: 0 })),
      3_600_000,
      TRANSPORT_LIMITS,
    ).length
  expect(surplus(128)).toBe(0)
  expect(surplus(1_000)).toBeGreaterThan(800)
})

test('messages that race with an idle close all arrive, and listeners see no close event', async () => {
  await using net = new LinkedTransports(EAGER)
  net.links.between(['a'], ['b'], { delayMs: 10 })
  const { a, b, events } = await pair(net)
  const seen: number[] = []
  for (const each of [a, b]) each.handle(note, ({ head }) => void seen.push(head))
  // The pauses step through proposal, reply, echo and close.
  for (let n = 0; n < 24; n++) {
    const [from, to] = n % 2 === 0 ? [a, b] : [b, a]
    from.send(to.self, note, n)
    expect((await from.call(to.self, echo, n)).head).toBe(n)
    await sleep(IDLE_MS - 30 + 4 * n)
  }
  await until(() => expect(net.connectionsTo('a') + net.connectionsTo('b')).toBe(0))
  expect(seen).toEqual([...Array(24).keys()])
  expect(events).not.toContain('closed')
  expect(a.isUnreachable(b.self)).toBe(false)
})

test.each(['one end keeps it', 'gossip uses it', 'a call is open'])(
  'a connection is not closed as idle while %s',
  async reason => {
    await using net = new LinkedTransports(EAGER)
    const { a, b, events } = await pair(net)
    const answer = Promise.withResolvers<number>()
    b.handle(echo, () => answer.promise)
    const call = a.call(b.self, echo, 1, { timeoutMs: 30_000 })
    await until(() => expect(events).toHaveLength(2))
    if (reason === 'one end keeps it') b.keepConnected(() => [a.self])
    if (reason === 'gossip uses it') {
      for (const each of [a, b]) each.subscribe('t', () => {})
      await until(() => expect(isInGossipMesh(a.host, b.self)).toBe(true))
    }
    if (reason !== 'a call is open') answer.resolve(1)
    await sleep(4 * IDLE_MS)
    expect([a.connections().length, events.length]).toEqual([1, 2])
    answer.resolve(1)
    await call
  },
)

test("a relay is found among the target's neighbours, though none of them is connected", async () => {
  await using net = new LinkedTransports({ limits: { redialIntervalMs: 1e9, relayAskMs: 20_000 } })
  const { a, b } = await pair(net)
  const relay = await net.start('relay')
  for (const each of [a, b, relay]) each.setMembers(() => true)
  await b.dialAddress(relay.addresses()[0]!)
  net.links.between(['a'], ['b'], { cut: true })
  a.addAddresses(relay.self, relay.addresses())
  a.setWantedPeers(() => [b.self, relay.self])
  await a.call(b.self, echo, 1)
  expect(a.linkTo(b.self)?.relay).toBe(relay.self)
})

test('listeners are notified when a peer restarts after an idle close', async () => {
  await using net = new LinkedTransports(EAGER)
  const { key } = ephemeralIdentity()
  const [a, b] = await Promise.all([net.start('a'), net.start('b', { key })])
  const events = []
  a.onConnection((_, state) => events.push(state))
  for (const each of [a, b]) each.setWantedPeers(() => [])
  await b.dialAddress(a.addresses()[0])
  await until(() => expect(net.connectionsTo('a')).toBe(0))
  await b.close()
  const restarted = await net.start('restarted', { key })
  await restarted.dialAddress(a.addresses()[0])
  await until(() => expect(events).toEqual(['open', 'closed', 'open']))
})
