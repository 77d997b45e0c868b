import { createHash, randomBytes } from 'node:crypto'
import { createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { asMeshId, message, silentLogger } from '../../../src/base/index.ts'
import { HelperThread } from '../../../src/base/process/helper-thread.ts'
import { openAccess } from '../../../src/node/client/client-access.ts'
import { parseTarget } from '../../../src/net/client/client-dial.ts'
import { ClientTransport } from '../../../src/net/client/client-transport.ts'
import { PeerTransport } from '../../../src/net/index.ts'
import { BulkLane } from '../../../src/net/rpc/bulk-lane.ts'
import { ephemeralIdentity } from '../../../src/net/security/identity.ts'

/** Clients connect without libp2p. The transport contract (peer-transport.slow.test.ts) covers the shared behaviour. */

const secret = randomBytes(32)
const meshId = asMeshId('0123456789abcdef0123456789abcdef')
const closers: (() => Promise<unknown>)[] = []

afterEach(async () => {
  await Promise.all(closers.splice(0).map(close => close()))
})

async function start(mesh = meshId): Promise<PeerTransport> {
  const { key } = ephemeralIdentity()
  const peer = await PeerTransport.open({ key, secret, meshId: mesh, name: 'peer', logger: silentLogger })
  closers.push(() => peer.close())
  return peer
}

function newClient(given = secret): ClientTransport {
  const client = new ClientTransport({ secret: given, name: 'repl', logger: silentLogger })
  closers.push(() => client.close())
  return client
}

const mirror = message({
  name: 'test.mirror',
  request: z.object({}),
  reply: z.object({}),
  from: 'everyone',
})

test('a peer lists a connected client with the client role, and reports when it disconnects', async () => {
  const peer = await start()
  const client = newClient()
  const gone = new Promise(resolve => {
    peer.onConnection((who, state) => {
      if (state === 'closed') resolve(who)
    })
  })
  expect(await client.dialAddress(peer.addresses()[0]!)).toBe(peer.self)
  expect(client.connections()).toEqual([{ peer: peer.self }])
  await expect.poll(() => peer.connections()).toEqual([{ peer: client.self, role: 'client', name: 'repl' }])
  await client.close()
  expect(await gone).toBe(client.self)
})

test('a 16 MiB body is echoed intact while it is still being sent', async () => {
  const peer = await start()
  peer.handle(mirror, ({ body }) => Promise.resolve({ head: {}, body }))
  const client = newClient()
  await client.dialAddress(peer.addresses()[0]!)
  const sent = createHash('sha256')
  const body = (async function* () {
    for (let i = 0; i < 64; i++) {
      const piece = randomBytes(1 << 18)
      sent.update(piece)
      yield piece
    }
  })()
  const received = createHash('sha256')
  const reply = await client.call(peer.self, mirror, {}, { body })
  for await (const chunk of reply.body) received.update(chunk)
  expect(received.digest('hex')).toBe(sent.digest('hex'))
})

test.each(['up', 'down'])(
  'a client that streams a large body %s opens a threaded bulk connection',
  async way => {
    const peer = await start()
    const client = newClient()
    await client.dialAddress(peer.addresses()[0]!)
    using attached = vi.spyOn(BulkLane.prototype, 'attach')
    using onBulk = vi.spyOn(BulkLane.prototype, 'onBodyFrame')
    using threaded = vi.spyOn(HelperThread.prototype, 'serve')
    const [sent, received] = [createHash('sha256'), createHash('sha256')]
    const block = randomBytes(2 ** 20)
    let mibs = 0
    async function* bytes() {
      for (; onBulk.mock.calls.length < 8 && mibs < 1_000; mibs++) {
        if (mibs === 15) expect(attached).not.toHaveBeenCalled()
        const piece = block.subarray(mibs)
        sent.update(piece)
        yield piece
        if (mibs > 20) await sleep(20)
      }
    }
    peer.handle(mirror, async ({ body }) => {
      for await (const chunk of body) received.update(chunk)
      return way === 'down' ? { head: {}, body: bytes() } : { head: {} }
    })
    const reply = await client.call(peer.self, mirror, {}, way === 'up' ? { body: bytes() } : {})
    for await (const chunk of reply.body) received.update(chunk)
    expect(received.digest('hex')).toBe(sent.digest('hex'))
    expect(attached).toHaveBeenCalledTimes(2)
    expect(threaded).toHaveBeenCalledTimes(1)
    expect(peer.connections()).toHaveLength(1)
    await client.close()
    await expect.poll(() => attached.mock.calls.some(([connection]) => connection.takesBodies)).toBe(false)
  },
)

test('a client with the wrong secret is rejected with NOT_ADMITTED', async () => {
  const peer = await start()
  const outsider = newClient(randomBytes(32))
  await expect(outsider.dialAddress(peer.addresses()[0]!)).rejects.toMatchObject({ code: 'NOT_ADMITTED' })
  expect(peer.connections()).toEqual([])
})

test('a client of one mesh fails with MESH_MISMATCH when it dials another mesh', async () => {
  const [peer, other] = [await start(), await start(asMeshId('fedcba9876543210fedcba9876543210'))]
  const client = newClient()
  await client.dialAddress(peer.addresses()[0]!)
  await expect(client.dialAddress(other.addresses()[0]!)).rejects.toMatchObject({ code: 'MESH_MISMATCH' })
})

test('a closed port, a wrong peer ID, an unconnected peer and a non-Shoal server give UNREACHABLE', async () => {
  const [peer, gone] = [await start(), await start()]
  const [address] = gone.addresses()
  await gone.close()
  const client = newClient()
  const unreachable = { code: 'UNREACHABLE' }
  await expect(client.dialAddress(address!)).rejects.toMatchObject(unreachable)
  const taken = `${peer.addresses()[0]!.split('/p2p/')[0]}/p2p/${gone.self}`
  await expect(client.dialAddress(taken)).rejects.toMatchObject(unreachable)
  await expect(client.call(peer.self, mirror, {})).rejects.toMatchObject(unreachable)
  const strange = createServer(socket => socket.on('error', () => {}).end('HTTP/1.1 400 Bad Request'))
  const port = await new Promise<number>(resolve => {
    strange.listen(0, '127.0.0.1', () => resolve((strange.address() as { port: number }).port))
  })
  closers.push(async () => strange.close())
  await expect(client.dialAddress(`/ip4/127.0.0.1/tcp/${port}`)).rejects.toMatchObject(unreachable)
})

test('an address that accepts the connection but never responds delays the next address only briefly', async () => {
  const peer = await start()
  const silent = createServer(() => {})
  await new Promise<void>(resolve => {
    silent.listen(0, '127.0.0.1', resolve)
  })
  closers.push(async () => void silent.close())
  const { port } = silent.address() as { port: number }
  const startMs = performance.now()
  const peers = [`127.0.0.1:${port}`, ...peer.addresses()]
  const { access, close } = await openAccess({ peers, meshKey: secret })
  closers.push(close)
  expect(access.requester().relay).toBe(peer.self)
  expect(performance.now() - startMs).toBeLessThan(4_000)
})

test('parseTarget accepts TCP multiaddrs and host:port, and rejects other addresses', () => {
  expect(parseTarget('/ip4/10.0.0.1/tcp/4001')).toEqual({ host: '10.0.0.1', port: 4001, peer: undefined })
  expect(parseTarget('/ip6/::1/tcp/1/p2p/12D3')).toEqual({ host: '::1', port: 1, peer: '12D3' })
  expect(parseTarget('/dns4/p1.example.org/tcp/4001')).toMatchObject({ host: 'p1.example.org' })
  expect(parseTarget('10.0.0.1:4001')).toMatchObject({ host: '10.0.0.1', port: 4001 })
  expect(parseTarget('[::1]:4001')).toMatchObject({ host: '::1', port: 4001 })
  for (const wrong of [
    'there',
    '10.0.0.1:70000',
    '/ip4/10.0.0.1',
    '/ip4/1.2.3.4/udp/1',
    '/ip4/1.2.3.4/tcp/70000',
  ])
    expect(() => parseTarget(wrong)).toThrow(expect.objectContaining({ code: 'CONFIG_INVALID' }))
})
