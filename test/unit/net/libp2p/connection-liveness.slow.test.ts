import { expect, test, vi } from 'vitest'
import { z } from 'zod'
import { asPeerId, bodyOf, collect, message, silentLogger } from '../../../../src/base/index.ts'
import { ClientTransport } from '../../../../src/net/client/client-transport.ts'
import { AddressBook } from '../../../../src/net/libp2p/address-book.ts'
import type { PeerTransport } from '../../../../src/net/libp2p/peer-transport.ts'
import { LinkedTransports } from '../../../support/net/linked-transports.ts'

const note = message({ name: 'test.note', request: z.number(), reply: z.void(), from: 'peers' })
const sink = message({ name: 'test.sink', request: z.object({}), reply: z.number(), from: 'peers' })
const QUICK = { channelLimits: { pingIntervalMs: 50, suspectMs: 200, livenessTimeoutMs: 200 } }

async function until(check: () => void): Promise<void> {
  await vi.waitFor(check, { timeout: 10_000, interval: 20 })
}

async function pair(
  net: LinkedTransports,
): Promise<{ a: PeerTransport; b: PeerTransport; events: string[] }> {
  const [a, b] = await Promise.all([net.start('a'), net.start('b')])
  await a.dialAddress(b.addresses()[0]!)
  const events: string[] = []
  a.onConnection((_, state) => events.push(state))
  return { a, b, events }
}

test('one-way messages and gossip move from a dead connection to a new one at the latest address', async () => {
  await using net = new LinkedTransports(QUICK)
  const { a, b } = await pair(net)
  const heard = new Set<string>()
  b.handle(note, () => void heard.add('note'))
  a.subscribe('t', (_, data) => heard.add(`a ${data[0]}`))
  b.subscribe('t', (_, data) => heard.add(`b ${data[0]}`))
  const gossips = (n: number): Promise<void> =>
    until(() => {
      for (const each of [a, b]) each.publish('t', Uint8Array.of(n))
      expect([...heard]).toEqual(expect.arrayContaining([`a ${n}`, `b ${n}`]))
    })
  await gossips(1)
  net.links.between(['a'], ['b'], { stall: true })
  await until(() => {
    a.send(b.self, note, 1)
    expect(a.isUnreachable(b.self)).toBe(true)
  })
  const [, , host = '', , port] = b.listening()[0]!.split('/')
  const moved = await net.proxy('moved', () => ({ host, port: Number(port) }))
  a.addAddresses(b.self, [`/ip4/127.0.0.1/tcp/${moved.port}`])
  await until(() => {
    a.send(b.self, note, 1)
    expect(heard).toContain('note')
    expect([a, b].map(each => each.host.getConnections().length)).toEqual([1, 1])
  })
  await gossips(2)
})

test('a connection survives a temporary stall without losing messages', async () => {
  await using net = new LinkedTransports(QUICK)
  const { a, b, events } = await pair(net)
  const seen: number[] = []
  b.handle(note, ({ head }) => void seen.push(head))
  net.links.between(['a'], ['b'], { stall: true })
  let sent = 0
  await until(() => {
    a.send(b.self, note, sent++)
    expect(a.linkTo(b.self)).toBeUndefined()
  })
  net.links.heal()
  await until(() => expect(seen).toEqual([...Array(sent).keys()]))
  await until(() => expect(a.linkTo(b.self)).toBeDefined())
  expect(events).toEqual([])
})

test('disconnect() closes the connection to a peer that does not respond', async () => {
  await using net = new LinkedTransports({ channelLimits: { livenessTimeoutMs: 200 } })
  const { a, b, events } = await pair(net)
  net.links.between(['a'], ['b'], { stall: true })
  a.disconnect(b.self)
  await until(() => expect(events).toEqual(['closed']))
})

test('both ends measure round-trip time and throughput from a transfer', async () => {
  await using net = new LinkedTransports()
  net.links.between(['a'], ['b'], { delayMs: 10, bytesPerSecond: 1e6 })
  const { a, b } = await pair(net)
  b.handle(sink, async ({ body }) => (await collect(body, 1e6)).length)
  expect(a.linkTo(b.self)?.bytesPerSecond).toBeUndefined()
  await a.call(b.self, sink, {}, { body: bodyOf(new Uint8Array(600_000)) })
  await until(() => {
    a.checkConnections()
    for (const link of [a.linkTo(b.self), b.linkTo(a.self)]) {
      expect(link?.rttMs).toBeGreaterThan(15)
      expect(link?.bytesPerSecond).toBeLessThan(2e6)
    }
  })
})

test('a peer disconnects a client that stops responding', async () => {
  await using net = new LinkedTransports({
    channelLimits: { pingIntervalMs: 50, keepAliveMs: 100, clientRestLimitMs: 1_000 },
  })
  const peer = await net.start('a')
  await using client = new ClientTransport({ secret: net.secret, name: 'repl', logger: silentLogger })
  await client.dialAddress(peer.addresses()[0]!)
  await until(() => expect(peer.connections()).toHaveLength(1))
  // The proxy has no name for the client's address.
  net.links.between([''], ['a'], { stall: true })
  await until(() => expect(peer.connections()).toEqual([]))
  net.links.heal()
})

const [LOOPBACK, OLD, NEW] = ['127.0.0.1', '192.0.2.71', '192.0.2.72'].map(ip => `/ip4/${ip}/tcp/4001`)
const peer = asPeerId('peer')

test('the address book omits the loopback address of another host, unless a dial to it succeeded', () => {
  const book = new AddressBook(16)
  book.add(peer, [LOOPBACK!, OLD!])
  expect(book.of(peer)).toEqual([OLD])
  book.reached(peer, LOOPBACK!)
  expect(book.of(peer)).toEqual([OLD, LOOPBACK])
})

test('the address book keeps the loopback address of a peer that shares an old address of this host', () => {
  const book = new AddressBook(16)
  book.add(peer, [LOOPBACK!, OLD!])
  book.addOwn([OLD!])
  expect(book.of(peer)).toEqual([LOOPBACK, OLD])
})

test('an old address that other peers repeat does not take priority over the latest announced one', () => {
  const book = new AddressBook(16)
  book.add(peer, [OLD!])
  book.announced(peer, [LOOPBACK!, NEW!], false)
  book.add(peer, [OLD!])
  expect(book.of(peer)).toEqual([OLD, NEW])
})
