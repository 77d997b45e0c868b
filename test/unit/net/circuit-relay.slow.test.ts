import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { asPeerId, bodyOf, collect, message, sleep } from '../../../src/base/index.ts'
import { pinSlowdown } from '../../../src/base/time/overload.ts'
import { askRelay } from '../../../src/net/circuit/messages.ts'
import { rankRelays } from '../../../src/net/circuit/relay-choice.ts'
import type { PeerTransport, PeerTransportOptions } from '../../../src/net/libp2p/peer-transport.ts'
import { KeyRing } from '../../../src/net/security/key-ring.ts'
import type { LinkFault } from '../../support/net/link-table.ts'
import { LinkedTransports } from '../../support/net/linked-transports.ts'

const echo = message({ name: 'test.echo', request: z.null(), reply: z.string(), from: 'peers' })
const DATA = randomBytes(3 << 20)
const QUICK = { limits: { relayAfterMs: 100, redialIntervalMs: 50, directRetryMs: 200 } }

async function until(check: () => void): Promise<void> {
  await vi.waitFor(check, { timeout: 20_000, interval: 20 })
}

/** `a` and `b` know each other's addresses, and each is connected to every relay. Nobody dials unasked. */
async function mesh(
  net: LinkedTransports,
  fault: LinkFault,
  { relays = 1, ofB = {} }: { relays?: number; ofB?: Partial<PeerTransportOptions> } = {},
) {
  const [a, b] = await Promise.all([net.start('a'), net.start('b', ofB)])
  const others = await Promise.all(Array.from({ length: relays }, (_, i) => net.start(`r${i}`)))
  net.links.between(['a'], ['b'], fault)
  for (const each of [a, b, ...others]) {
    each.setWantedPeers(() => [])
    each.setMembers(() => true)
    each.handle(echo, async ({ from, body }) => ({ head: from, body }))
  }
  for (const relay of others) for (const end of [a, b]) await end.dialAddress(relay.addresses()[0]!)
  await until(() => expect(others.map(relay => relay.connections().length)).toEqual(others.map(() => 2)))
  a.addAddresses(b.self, b.addresses())
  b.addAddresses(a.self, a.addresses())
  return { a, b, relays: others }
}

async function echoes(from: PeerTransport, to: PeerTransport, data = DATA): Promise<void> {
  const { head, body } = await from.call(to.self, echo, null, { body: bodyOf(data), timeoutMs: 20_000 })
  expect(head).toBe(from.self)
  expect(data.equals(await collect(body, data.length))).toBe(true)
}

test.each([{ cut: true }, { stall: true }])(
  'two peers whose link has the fault %o communicate through a relay, in both directions',
  async fault => {
    await using net = new LinkedTransports(QUICK)
    const { a, b, relays } = await mesh(net, fault)
    await echoes(a, b)
    await echoes(b, a)
    expect([a.linkTo(b.self)?.relay, b.linkTo(a.self)?.relay]).toEqual([relays[0]!.self, relays[0]!.self])
    expect(net.links.sentBytes('r0', 'b')).toBeGreaterThan(2 * DATA.length)
    expect(b.listening()).toHaveLength(1)
  },
)

function overload(): void {
  pinSlowdown(1.5)
  onTestFinished(() => pinSlowdown(1))
}

test('an overloaded peer that answers a dial late is not relayed', async () => {
  await using net = new LinkedTransports(QUICK)
  const { a, b, relays } = await mesh(net, { stall: true })
  overload()
  const asked: string[] = []
  relays[0]!.watchRequests(type => void asked.push(type))
  const echoed = echoes(a, b, randomBytes(10))
  await until(() => expect(asked).toContain(askRelay.name))
  await sleep(500)
  net.links.heal()
  await echoed
  expect(asked.filter(type => type === askRelay.name)).toHaveLength(1)
  expect(a.linkTo(b.self)).not.toHaveProperty('relay')
})

test('an overloaded peer that never answers a dial is relayed after that dial has failed', async () => {
  await using net = new LinkedTransports({ limits: { ...QUICK.limits, dialTimeoutMs: 400 } })
  const { a, b, relays } = await mesh(net, { stall: true })
  overload()
  await vi.waitFor(() => echoes(a, b, randomBytes(10)), { timeout: 20_000 })
  expect(a.linkTo(b.self)?.relay).toBe(relays[0]!.self)
})

test('a transfer fails when its relay dies, and the next one takes another relay', async () => {
  await using net = new LinkedTransports(QUICK)
  const { a, b, relays } = await mesh(net, { cut: true }, { relays: 2 })
  await echoes(a, b, randomBytes(10))
  const first = relays.find(({ self }) => self === a.linkTo(b.self)?.relay)!
  const body = (async function* () {
    yield DATA
    await first.close()
    yield DATA
  })()
  const lost = a.call(b.self, echo, null, { body }).then(reply => collect(reply.body, 2 * DATA.length))
  await expect(lost).rejects.toMatchObject({ code: 'CONNECTION_LOST' })
  await echoes(a, b)
  expect(a.linkTo(b.self)?.relay).toBe(relays.find(each => each !== first)!.self)
})

test('relayed peers return to a direct connection without losing a transfer, and close the circuit', async () => {
  await using net = new LinkedTransports({ ...QUICK, channelLimits: { idleLimitMs: 3_000 } })
  const { a, b } = await mesh(net, { cut: true })
  await echoes(a, b, randomBytes(10))
  const events: string[] = []
  a.onConnection((_, state) => events.push(state))
  const body = (async function* () {
    yield DATA
    net.links.heal()
    await until(() => expect(a.linkTo(b.self)).not.toHaveProperty('relay'))
    yield DATA
  })()
  const reply = await a.call(b.self, echo, null, { body })
  expect(await collect(reply.body, 2 * DATA.length)).toHaveLength(2 * DATA.length)
  await until(() =>
    expect([a, b].flatMap(({ host }) => host.getConnections()).filter(each => !each.direct)).toEqual([]),
  )
  await echoes(b, a)
  expect(events).toEqual([])
})

test('a relay rejects non-members, and a peer with relaying disabled is unreachable through it', async () => {
  await using net = new LinkedTransports(QUICK)
  const { a, b, relays } = await mesh(net, { cut: true }, { ofB: { relay: false } })
  await expect(echoes(a, b)).rejects.toMatchObject({ code: 'UNREACHABLE' })
  const relay = relays[0]!
  relay.setMembers(peer => peer !== a.self)
  await expect(a.call(relay.self, askRelay, { to: b.self, open: true })).rejects.toMatchObject({
    code: 'NOT_ADMITTED',
    details: { peer: a.self },
  })
})

test('admission is end to end: a peer whose key the target rejects cannot connect through a relay', async () => {
  await using net = new LinkedTransports(QUICK)
  const ring = new KeyRing(net.secret)
  const { a, b } = await mesh(net, { cut: true }, { ofB: { secret: ring } })
  ring.accepted = [randomBytes(32)]
  await expect(echoes(a, b)).rejects.toMatchObject({ code: 'UNREACHABLE' })
  expect(b.linkTo(a.self)).toBeUndefined()
})

test('the relay with the lowest latency is preferred, unless it is slow or busy', () => {
  const offer = (name: string, rttMs: number, bytesPerSecond?: number, circuits = 0) => ({
    relay: asPeerId(name),
    legs: [{ rttMs: 1 }, { rttMs, bytesPerSecond }] as const,
    circuits,
  })
  const offers = [
    offer('slow', 1, 250_000),
    offer('busy', 1, undefined, 3),
    offer('far', 80),
    offer('near', 2),
  ]
  expect(rankRelays(offers)).toEqual(['near', 'far', 'busy', 'slow'])
})
