import { createHash, randomBytes, type KeyObject } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
import { gossipsub } from '@chainsafe/libp2p-gossipsub'
import { identify } from '@libp2p/identify'
import type { Libp2p } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { tls } from '@libp2p/tls'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { afterEach, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { asMeshId, asPeerId, bodyOf, message, pack, silentLogger } from '../../../../src/base/index.ts'
import type { Logger } from '../../../../src/base/index.ts'
import { Dispatcher } from '../../../../src/net/rpc/dispatcher.ts'
import { ClientTransport } from '../../../../src/net/client/client-transport.ts'
import { encodeFrame, FRAME } from '../../../../src/net/rpc/frame-codec.ts'
import { FRAME_PROTOCOL } from '../../../../src/net/hello.ts'
import { ephemeralIdentity } from '../../../../src/net/security/identity.ts'
import { createHost } from '../../../../src/net/libp2p/libp2p-host.ts'
import { PeerTransport } from '../../../../src/net/libp2p/peer-transport.ts'
import type { PeerTransportOptions } from '../../../../src/net/libp2p/peer-transport.ts'
import { transportContract } from '../../../support/net/transport-contract.ts'

const secret = randomBytes(32)
const meshId = asMeshId('0123456789abcdef0123456789abcdef')
const otherMeshId = asMeshId('fedcba9876543210fedcba9876543210')
const closers: (() => Promise<unknown>)[] = []

afterEach(async () => {
  await Promise.all(closers.splice(0).map(close => close()))
})

async function start(options: Partial<PeerTransportOptions> = {}): Promise<PeerTransport> {
  const transport = await PeerTransport.open({
    key: ephemeralIdentity().key,
    secret,
    meshId,
    name: 'test',
    logger: silentLogger,
    ...options,
  })
  closers.push(() => transport.close())
  return transport
}

/** A client of the peers, attached to them. */
async function attach(...peers: PeerTransport[]): Promise<ClientTransport> {
  const client = new ClientTransport({ secret, name: 'repl', logger: silentLogger })
  closers.push(() => client.close())
  for (const peer of peers) expect(await client.dialAddress(peer.addresses()[0]!)).toBe(peer.self)
  return client
}

/** A libp2p node that has the mesh secret but can send arbitrary bytes. */
async function rawHost(key: KeyObject): Promise<Libp2p> {
  const host = await createHost({ key, secret, listen: [], logger: silentLogger })
  closers.push(async () => host.stop())
  return host
}

const echo = message({
  name: 'test.echo',
  request: z.object({ n: z.number() }),
  reply: z.object({ n: z.number() }),
  from: 'everyone',
})
const stream = message({
  name: 'test.stream',
  request: z.object({}),
  reply: z.object({}),
  from: 'everyone',
  bodyClass: 'replica',
})

describe('a peer that is starting', () => {
  test('queues requests until their handlers exist, and returns UNKNOWN_MESSAGE only once all are registered', async () => {
    const starting = await start({ handlersFollow: true })
    const client = await attach(starting)
    let settled = 0
    const early = client.call(starting.self, echo, { n: 7 }).finally(() => settled++)
    const unknown = client.call(starting.self, stream, {}).then(
      () => 'answered',
      (error: { code: string }) => error.code,
    )
    await until(() => starting.connections().length > 0)
    const known = message({
      name: 'test.known',
      request: z.object({}),
      reply: z.object({}),
      from: 'everyone',
    })
    starting.handle(known, () => ({}))
    // A request with a handler is answered at once, although it was sent after the others.
    await client.call(starting.self, known, {})
    expect(settled).toBe(0)
    starting.handle(echo, ({ head }) => ({ n: head.n + 1 }))
    starting.handlersComplete()
    expect((await early).head).toEqual({ n: 8 })
    expect(await unknown).toBe('UNKNOWN_MESSAGE')
  })

  test('returns BUSY when a handler is not registered in time, or too many requests are waiting', async () => {
    const dispatcher = new Dispatcher(true, { waitMs: 50, waitingMax: 2 })
    const ask = () =>
      dispatcher
        .dispatch({
          type: 'test.echo',
          head: pack({ n: 1 }),
          from: asPeerId('x'),
          fromClient: false,
          body: bodyOf(),
          signal: new AbortController().signal,
        })
        .then(
          () => 'answered',
          (error: { code: string }) => error.code,
        )
    const [first, second] = [ask(), ask()]
    expect(await ask()).toBe('BUSY')
    expect(await Promise.all([first, second])).toEqual(['BUSY', 'BUSY'])
    const third = ask()
    dispatcher.handle(echo, ({ head }) => head)
    dispatcher.complete()
    expect(await third).toBe('answered')
  })
})

async function silentAddress(): Promise<string> {
  const server = createServer(() => {}).listen(0, '127.0.0.1')
  await once(server, 'listening')
  closers.push(async () => void server.close())
  const { port } = server.address() as AddressInfo
  return `/ip4/127.0.0.1/tcp/${port}`
}

async function until(condition: () => boolean, timeoutMs = 8_000): Promise<void> {
  const endMs = performance.now() + timeoutMs
  while (!condition()) {
    if (performance.now() > endMs) throw new Error(`not so after ${timeoutMs} ms: ${condition.toString()}`)
    await new Promise(resolve => {
      setTimeout(resolve, 5)
    })
  }
}

/** What a transport logged at `warn`. */
function recorder(): { logger: Logger; warnings: string[] } {
  const warnings: string[] = []
  const logger: Logger = {
    ...silentLogger,
    warn: (fields, text) => warnings.push(`${text} ${JSON.stringify(fields)}`),
    child: () => logger,
  }
  return { logger, warnings }
}

transportContract('libp2p', async () => {
  const [a, b] = await Promise.all([start(), start()])
  a.addAddresses(b.self, b.addresses())
  const client = await attach(b)
  return { a, b, client, killB: () => b.close(), [Symbol.asyncDispose]: () => Promise.resolve() }
})

describe('peer transport', () => {
  test('a 64 MiB body is echoed intact over TLS while it is still being sent', async () => {
    const [a, b] = await Promise.all([start(), start()])
    a.addAddresses(b.self, b.addresses())
    b.handle(stream, ({ body }) => Promise.resolve({ head: {}, body }))
    const piece = randomBytes(1 << 20)
    const sent = createHash('sha256')
    const body = (async function* () {
      for (let i = 0; i < 64; i++) {
        sent.update(piece)
        yield piece
      }
    })()
    const reply = await a.call(b.self, stream, {}, { body })
    const received = createHash('sha256')
    let bytes = 0
    for await (const chunk of reply.body) {
      received.update(chunk)
      bytes += chunk.byteLength
    }
    expect(bytes).toBe(64 << 20)
    expect(received.digest('hex')).toBe(sent.digest('hex'))
  })

  test('calls succeed in both directions when two peers dial each other simultaneously', async () => {
    const [a, b] = await Promise.all([start(), start()])
    for (const peer of [a, b]) peer.handle(echo, ({ head }) => head)
    a.addAddresses(b.self, b.addresses())
    b.addAddresses(a.self, a.addresses())
    const calls = Array.from({ length: 20 }, (_, n) => [
      a.call(b.self, echo, { n }),
      b.call(a.self, echo, { n }),
    ])
    const replies = await Promise.all(calls.flat())
    expect(replies.map(({ head }) => head.n)).toEqual(Array.from({ length: 40 }, (_, i) => Math.floor(i / 2)))
    expect(a.connections()).toEqual([{ peer: b.self, role: 'peer', name: 'test' }])
  })

  test('a peer with the wrong secret is rejected in both dial directions, and the member logs the reason', async () => {
    const { logger, warnings } = recorder()
    const member = await start({ logger })
    const outsider = await start({ secret: randomBytes(32) })
    const opened: string[] = []
    member.onConnection(peer => opened.push(peer))
    outsider.onConnection(peer => opened.push(peer))
    for (const [from, to] of [
      [outsider, member],
      [member, outsider],
    ] as const) {
      await expect(from.dialAddress(to.addresses()[0]!)).rejects.toMatchObject({ code: 'NOT_ADMITTED' })
      from.addAddresses(to.self, to.addresses())
      await expect(from.call(to.self, echo, { n: 1 })).rejects.toMatchObject({ code: 'NOT_ADMITTED' })
    }
    expect(opened).toEqual([])
    expect(warnings.length).toBeGreaterThanOrEqual(2)
    expect(warnings[0]).toContain('does not hold the secret')
    expect(warnings[0]).toContain(outsider.self)
  })

  test('a plain libp2p node that skips admission cannot connect', async () => {
    const member = await start()
    const opened: string[] = []
    member.onConnection(peer => opened.push(peer))
    const outsider = await createLibp2p({
      transports: [tcp()],
      connectionEncrypters: [tls()],
      streamMuxers: [yamux()],
      services: { identify: identify(), pubsub: gossipsub() },
    })
    closers.push(async () => outsider.stop())
    await expect(outsider.dial(multiaddr(member.addresses()[0]))).rejects.toThrow()
    expect(opened).toEqual([])
    expect(outsider.getConnections()).toEqual([])
  })

  test('a peer of another mesh is refused with MESH_MISMATCH, and its connection closed', async () => {
    const mine = await start()
    const other = await start({ meshId: otherMeshId })
    await expect(other.dialAddress(mine.addresses()[0]!)).rejects.toMatchObject({
      code: 'MESH_MISMATCH',
    })
    expect(mine.connections()).toEqual([])
    expect(other.connections()).toEqual([])
    // Gossip shares the connection, so that must be gone as well.
    const heard: string[] = []
    mine.subscribe('t', () => heard.push('mine'))
    other.subscribe('t', () => heard.push('other'))
    mine.publish('t', Buffer.from('x'))
    other.publish('t', Buffer.from('x'))
    const probe = await start()
    probe.subscribe('t', () => heard.push('probe'))
    await probe.dialAddress(mine.addresses()[0]!)
    let tries = 0
    await until(() => {
      if (tries++ % 20 === 0) other.publish('t', Buffer.from('y'))
      if (tries % 20 === 10) mine.publish('t', Buffer.from('z'))
      return heard.includes('probe')
    })
    expect(new Set(heard)).toEqual(new Set(['probe']))
  })

  test('a joining peer learns the mesh ID from the first peer that it dials', async () => {
    const member = await start()
    const joining = await start({ meshId: undefined })
    expect(await joining.dialAddress(member.addresses()[0]!)).toBe(member.self)
    expect(joining.meshId).toBe(meshId)
  })

  test('a port in use gives PORT_TAKEN with its address, and a malformed address gives CONFIG_INVALID', async () => {
    const first = await start()
    const address = first.addresses()[0]!.split('/p2p/')[0]!
    await expect(start({ listen: [address] })).rejects.toMatchObject({
      code: 'PORT_TAKEN',
      details: { address },
    })
    await expect(start({ listen: ['here'] })).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
    await expect(first.dialAddress('there')).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
  })

  test('a closed port and a peer without a known address give UNREACHABLE', async () => {
    const [a, gone] = await Promise.all([start(), start()])
    const [address] = gone.addresses()
    await gone.close()
    await expect(a.dialAddress(address!)).rejects.toMatchObject({ code: 'UNREACHABLE' })
    await expect(a.call(gone.self, echo, { n: 1 })).rejects.toMatchObject({ code: 'UNREACHABLE' })
    await expect(a.call(asPeerId('nonsense'), echo, { n: 1 })).rejects.toMatchObject({ code: 'UNREACHABLE' })
  })

  test('a call fails with UNREACHABLE when a different peer answers at the address', async () => {
    const [a, b] = await Promise.all([start(), start()])
    const absent = ephemeralIdentity()
    b.handle(echo, ({ head }) => head)
    a.addAddresses(absent.id, [b.addresses()[0]!.split('/p2p/')[0]!])
    await expect(a.call(absent.id, echo, { n: 1 })).rejects.toMatchObject({ code: 'UNREACHABLE' })
  })

  test('unresponsive addresses do not block a dial to the working one, whether they are older or newer', async () => {
    const [a, b] = await Promise.all([start(), start()])
    b.handle(echo, ({ head }) => head)
    // These accept connections and never respond, like some firewalls.
    const silent = await Promise.all([1, 2, 3].map(() => silentAddress()))
    a.addAddresses(b.self, [silent[0]!, b.addresses()[0]!, silent[1]!, silent[2]!])
    const startMs = performance.now()
    expect((await a.call(b.self, echo, { n: 1 })).head.n).toBe(1)
    expect(performance.now() - startMs).toBeLessThan(3_000)
  })

  test('peers and clients accept host:port as an address', async () => {
    const [a, b] = await Promise.all([start({ listen: ['127.0.0.1:0'] }), start()])
    const port = a.listening()[0]!.split('/')[4]!
    expect(await b.dialAddress(`127.0.0.1:${port}`)).toBe(a.self)
    const client = new ClientTransport({ secret, name: 'repl', logger: silentLogger })
    closers.push(() => client.close())
    expect(await client.dialAddress(`localhost:${port}`)).toBe(a.self)
  })

  test("a peer can connect although more clients are attached than libp2p's connection limit allows", async () => {
    const a = await start()
    // By default, libp2p accepts 300 connections in total.
    for (let wave = 0; wave < 64; wave++) await Promise.all(Array.from({ length: 5 }, () => attach(a)))
    await until(() => a.connections().length === 320)
    const b = await start()
    expect(await b.dialAddress(a.addresses()[0]!)).toBe(a.self)
  })

  test('a client over clientsMax is rejected with BUSY, and peers do not count towards that limit', async () => {
    const [a, b] = await Promise.all([start({ limits: { clientsMax: 2 } }), start()])
    const [one] = await Promise.all([attach(a), attach(a), b.dialAddress(a.addresses()[0]!)])
    await until(() => a.connections().length === 3)
    const late = new ClientTransport({ secret, name: 'late', logger: silentLogger })
    closers.push(() => late.close())
    await expect(late.dialAddress(a.addresses()[0]!)).rejects.toMatchObject({
      code: 'BUSY',
      details: { what: 'clients', limit: 2 },
    })
    await one.close()
    await until(() => a.connections().length === 2)
    expect(await late.dialAddress(a.addresses()[0]!)).toBe(a.self)
  })

  test('a peer advertises its announce addresses, or else its listen addresses', async () => {
    const [a, b] = await Promise.all([start({ announce: ['127.0.0.7:9'] }), start()])
    await b.dialAddress(a.listening()[0]!)
    await until(() => b.addressesOf(a.self).length === 2)
    expect(b.addressesOf(a.self)).toContain(`/ip4/127.0.0.7/tcp/9/p2p/${a.self}`)
    expect(b.addresses()).toEqual(b.listening())
  })

  test('garbage on a protocol stream closes only that stream', async () => {
    const { logger, warnings } = recorder()
    const member = await start({ logger })
    const healthy = await start()
    member.handle(echo, ({ head }) => head)
    healthy.addAddresses(member.self, member.addresses())
    await healthy.call(member.self, echo, { n: 1 })
    const raw = await rawHost(ephemeralIdentity().key)
    const tooLong = encodeFrame(FRAME.hello, 0)
    tooLong.fill(0xff, 0, 4)
    for (const bytes of [randomBytes(5_000), Buffer.from('GET / HTTP/1.1\r\n\r\n'), tooLong]) {
      const connection = await raw.dial(multiaddr(member.addresses()[0]))
      const stream = await connection.newStream(FRAME_PROTOCOL)
      const ended = new Promise(resolve => {
        stream.addEventListener('close', resolve)
        stream.addEventListener('remoteCloseWrite', resolve)
      })
      stream.send(bytes)
      await ended
    }
    await until(() => warnings.length === 3)
    expect((await healthy.call(member.self, echo, { n: 2 })).head.n).toBe(2)
    expect(member.connections().map(({ peer }) => peer)).toEqual([healthy.self])
  })

  test('a peer still accepts connections after garbage on its TCP port', async () => {
    const member = await start()
    const port = Number(member.addresses()[0]!.split('/')[4])
    await new Promise(resolve => {
      const socket = connect(port, '127.0.0.1', () => socket.write(randomBytes(2000)))
      socket.on('error', () => undefined)
      socket.on('close', resolve)
    })
    const other = await start()
    expect(await other.dialAddress(member.addresses()[0]!)).toBe(member.self)
  })

  test('a peer that restarts at the same address is redialled automatically', async () => {
    const { key } = ephemeralIdentity()
    const a = await start({ limits: { redialIntervalMs: 50 } })
    const first = await start({ key })
    const [address] = first.addresses()
    const states: string[] = []
    a.onConnection((peer, state) => {
      if (peer === first.self) states.push(state)
    })
    a.addAddresses(first.self, [address!])
    await until(() => states.length === 1)
    await first.close()
    await until(() => states.length === 2)
    const second = await start({ key, listen: [address!.split('/p2p/')[0]!] })
    second.handle(echo, ({ head }) => head)
    await until(() => states.length === 3)
    expect(states).toEqual(['open', 'closed', 'open'])
    expect((await a.call(second.self, echo, { n: 3 })).head.n).toBe(3)
  })

  test('only the peers given to setWantedPeers are dialled automatically', async () => {
    const [a, b, c] = await Promise.all([start({ limits: { redialIntervalMs: 20 } }), start(), start()])
    a.setWantedPeers(() => [b.self])
    a.addAddresses(b.self, b.addresses())
    a.addAddresses(c.self, c.addresses())
    await until(() => a.connections().length === 1)
    // Several rounds later there is still only that one.
    await new Promise(resolve => {
      setTimeout(resolve, 150)
    })
    expect(a.connections().map(({ peer }) => peer)).toEqual([b.self])
  })

  test('the accepting peer learns the listen addresses of the dialling peer', async () => {
    const [a, b] = await Promise.all([start(), start()])
    await a.dialAddress(b.addresses()[0]!)
    await until(() => b.connections().length === 1)
    expect(b.addressesOf(a.self)).toEqual(a.addresses())
  })

  test('one-way messages sent before connecting arrive in order, and those to unknown peers are dropped', async () => {
    const [a, b] = await Promise.all([start(), start()])
    const seen: number[] = []
    const note = message({
      name: 'test.note',
      request: z.object({ n: z.number() }),
      reply: z.void(),
      from: 'peers',
    })
    b.handle(note, ({ head }) => {
      seen.push(head.n)
    })
    a.send(asPeerId('nobody'), note, { n: -1 })
    a.addAddresses(b.self, b.addresses())
    for (let n = 0; n < 30; n++) a.send(b.self, note, { n })
    await until(() => a.connections().length === 1)
    a.send(b.self, note, { n: 30 })
    await until(() => seen.length === 31)
    expect(seen).toEqual(Array.from({ length: 31 }, (_, n) => n))
  })

  test('sending an oversized one-way message throws, with or without a connection', async () => {
    const [a, b] = await Promise.all([start(), start()])
    const note = message({
      name: 'test.note',
      request: z.object({ text: z.string() }),
      reply: z.void(),
      from: 'peers',
    })
    const send = (): void => a.send(b.self, note, { text: 'x'.repeat(2 << 20) })
    a.addAddresses(b.self, b.addresses())
    expect(send).toThrow(/head of test.note/)
    await a.dialAddress(b.addresses()[0]!)
    expect(send).toThrow(/head of test.note/)
  })

  test('gossip reaches peers that are not connected to its author, and identifies the author', async () => {
    const [a, b, c] = await Promise.all([start(), start(), start()])
    const heard: string[] = []
    a.subscribe('news', () => undefined)
    b.subscribe('news', () => undefined)
    c.subscribe('news', (from, data) => heard.push(`${from} ${Buffer.from(data).toString()}`))
    await a.dialAddress(b.addresses()[0]!)
    await c.dialAddress(b.addresses()[0]!)
    let tries = 0
    await until(() => {
      if (tries++ % 40 === 0) a.publish('news', Buffer.from('far'))
      return heard.length > 0
    })
    expect(heard[0]).toBe(`${a.self} far`)
    expect(c.connections().map(({ peer }) => peer)).toEqual([b.self])
    expect(() => a.publish('news', new Uint8Array(100_000))).toThrow(
      expect.objectContaining({ code: 'TOO_LARGE' }),
    )
  })
})
