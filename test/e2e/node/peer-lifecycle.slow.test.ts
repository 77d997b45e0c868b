import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { asMeshId, silentLogger, type PeerId } from '../../../src/base/index.ts'
import { newMeshKey } from '../../../src/net/client.ts'
import { PeerTransport } from '../../../src/net/index.ts'
import { ephemeralIdentity } from '../../../src/net/security/identity.ts'
import { createPeer, readMeshKey, type Peer, type PeerOptions } from '../../../src/node/index.ts'
import { startShoal } from '../../support/cli/cli-process.ts'
import { waitFor } from '../../support/wait-for.ts'

/** Peers in this process: what happens to them between two starts, at moments that a kill rarely hits. */

let directory: string
let peers: Peer[]

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'shoal-lifecycle-'))
  peers = []
})

afterEach(async () => {
  await Promise.all(peers.map(peer => peer.stop()))
  rmSync(directory, { recursive: true, force: true })
})

async function start(name: string, options: Partial<PeerOptions> = {}): Promise<Peer> {
  const peer = await createPeer({
    dataDirectory: join(directory, name),
    name,
    host: name,
    workers: 1,
    // Suspicion at four times its usual pace: these peers are never slow for long.
    membership: { suspicionMs: 1_000 },
    ...options,
  })
  peers.push(peer)
  return peer
}

async function startMesh(names: readonly [string, ...string[]]): Promise<Peer[]> {
  const first = await start(names[0])
  await first.ready()
  const joining = { join: first.addresses(), meshKey: await readMeshKey(join(directory, names[0])) }
  const others = await Promise.all(names.slice(1).map(name => start(name, joining)))
  await first.ready({ peers: names.length })
  return [first, ...others]
}

/** The member's state in the log of the peer `at`. */
async function stateOf(name: string, at: Peer): Promise<string | undefined> {
  return (await at.mesh.status()).members.find(member => member.name === name)?.state
}

test('a first peer that was killed before it wrote mesh.json starts again as the only voter', async () => {
  const first = await start('a')
  await first.ready()
  await first.stop()
  rmSync(join(directory, 'a', 'mesh.json'))
  const again = await start('a')
  await again.ready()
  expect(again.id).toBe(first.id)
  expect((await again.mesh.status()).voters).toEqual([first.id])
  await again.mesh.fs.mkdir('/works')
})

test('a peer whose directory.id was left empty by a crash generates a new one, and is admitted', async () => {
  const meta = join(directory, 'a', 'meta')
  mkdirSync(meta, { recursive: true })
  await writeFile(join(meta, 'directory.id'), '')
  const peer = await start('a')
  await peer.ready({ timeoutMs: 20_000 })
  expect(await stateOf('a', peer)).toBe('up')
})

test('a peer that left comes back as a member when it is started again', async () => {
  const [first, second] = await startMesh(['a', 'b'])
  await second!.leave()
  await waitFor('the log to say that it left', async () => (await stateOf('b', first!)) === 'left')
  const again = await start('b')
  await again.ready({ peers: 2 })
  expect(again.id).toBe(second!.id)
  expect(await stateOf('b', first!)).toBe('up')
  expect(await again.mesh.range(0, 10, 1, 4).sum()).toBe(45)
})

test('a permanently drained peer is rejected when it restarts, until the drain is cancelled', async () => {
  const [first, second] = await startMesh(['a', 'b'])
  await first!.mesh.drain('b', { degraded: true, forGood: true })
  await second!.drained
  await second!.stop()
  const refused = await start('b')
  expect(await refused.failed).toMatchObject({
    code: 'NOT_ADMITTED',
    message: expect.stringContaining('--cancel'),
  })
  await refused.stop()
  await first!.mesh.drain('b', { cancel: true })
  await (await start('b')).ready({ peers: 2 })
})

test('a peer that was stopped before it received the log reconnects to its mesh at the next start', async () => {
  const secret = newMeshKey()
  // A bare transport that admits the joining peer, but sends it no log.
  const { key } = ephemeralIdentity()
  const meshId = asMeshId('0123456789abcdef'.repeat(2))
  await using gate = await PeerTransport.open({
    key,
    secret,
    meshId,
    name: 'gate',
    logger: silentLogger,
  })
  const came: PeerId[] = []
  gate.onConnection((peer, change) => {
    // The upgrade check connects as a client.
    const isPeer = gate.connections().some(each => each.peer === peer && each.role === 'peer')
    if (change === 'open' && isPeer) came.push(peer)
  })
  const joined = await start('b', { join: gate.addresses(), meshKey: secret })
  await joined.stop()
  await waitFor('the peer to be gone', () => gate.connections().length === 0)
  expect(came).toEqual([joined.id])
  await start('b')
  await waitFor('it to come back', () => came.length === 2, 20_000)
})

test('peers that were all stopped together restart on their previous ports and reconnect', async () => {
  const before = await startMesh(['a', 'b', 'c'])
  const addresses = before.map(peer => peer.addresses())
  await Promise.all(before.map(peer => peer.stop()))
  const after = await Promise.all(['a', 'b', 'c'].map(name => start(name)))
  await after[0]!.ready({ peers: 3 })
  expect(after.map(peer => peer.addresses())).toEqual(addresses)
})

test('after all addresses change, existing peers reconnect through --join with only host and port', async () => {
  const before = await startMesh(['a', 'b', 'c'])
  await Promise.all(before.map(peer => peer.stop()))
  // Other loopback addresses stand for those of other machines.
  const first = await start('a', { listen: ['127.0.3.1:0'] })
  const join = [first.addresses()[0]!.split('/').slice(2, 5).join('/').replace('/tcp/', ':')]
  await Promise.all([
    start('b', { listen: ['127.0.3.2:0'], join }),
    start('c', { listen: ['127.0.3.3:0'], join }),
  ])
  await first.ready({ peers: 3 })
  await first.mesh.fs.mkdir('/works')
})

test('a peer with a cloned data directory is rejected with IDENTITY_TAKEN, and the mesh keeps working', async () => {
  const [first, second, third] = await startMesh(['a', 'b', 'c'])
  await second!.stop()
  cpSync(join(directory, 'b'), join(directory, 'copy'), { recursive: true })
  const original = await start('b')
  await first!.ready({ peers: 3 })
  const copy = await start('copy', { join: first!.addresses() })
  const refusal = await copy.failed
  expect(refusal.code).toBe('IDENTITY_TAKEN')
  expect(refusal.message).toContain('already in use')
  await copy.stop()
  // One of three may be lost, as without the copy.
  await third!.stop()
  await first!.mesh.fs.mkdir('/works')
  await original.mesh.fs.mkdir('/works/here-too')
})

test('a peer that does not return after a restart of the whole mesh is marked as down', async () => {
  const mesh = await startMesh(['a', 'b', 'c', 'd'])
  await mesh[0]!.mesh.fs.mkdir('/kept')
  const listened = mesh.slice(0, 3).map(peer => ({
    name: peer.name,
    listen: peer.addresses().map(address => address.replace(/\/p2p\/.*$/, '')),
  }))
  await Promise.all(mesh.map(peer => peer.stop()))
  const back = await Promise.all(listened.map(({ name, listen }) => start(name, { listen })))
  await waitFor('the log to say that it is down', async () => (await stateOf('d', back[0]!)) === 'down')
  expect((await back[0]!.mesh.fs.stat('/kept')).type).toBe('directory')
})

test('a peer stops with DATA_DIR_LOST when its data directory is removed or replaced', async () => {
  const [first, second] = [await start('a'), await start('b')]
  await Promise.all([first.ready(), second.ready()])
  rmSync(join(directory, 'a'), { recursive: true })
  renameSync(join(directory, 'b'), join(directory, 'moved'))
  mkdirSync(join(directory, 'b', 'meta'), { recursive: true })
  const reasons = await Promise.all([first.failed, second.failed])
  expect(reasons.map(({ code }) => code)).toEqual(['DATA_DIR_LOST', 'DATA_DIR_LOST'])
  expect(reasons[0].message).toContain('is gone')
  expect(reasons[1].message).toContain('is not what it was')
})

test('a stopped peer leaves no timer that keeps its program alive for long', async () => {
  const program = `
    import { createHook } from 'node:async_hooks'
    import { createPeer } from '${new URL('../../../src/index.ts', import.meta.url).href}'
    const timers = []
    createHook({ init: (_id, type, _trigger, timer) => type === 'Timeout' && timers.push(timer) }).enable()
    const peer = await createPeer({ dataDirectory: 'embedded', workers: 1 })
    await peer.ready()
    await peer.mesh.range(3).count()
    await peer.stop()
    console.log(timers.filter(timer => timer.hasRef() && !timer._destroyed).map(timer => timer._idleTimeout).filter(ms => ms > 1000))`
  writeFileSync(join(directory, 'embed.mjs'), program)
  expect(await startShoal([], { cwd: directory, program: 'embed.mjs' }).ended).toMatchObject({
    code: 0,
    stdout: '[]\n',
  })
})

test('a peer process exits with 1 and a single error line when its data directory is removed', async () => {
  const data = join(directory, 'c')
  const peer = startShoal(['peer', '--data', data], { cwd: directory })
  await waitFor('the peer to serve', () => peer.output().includes('serves at'))
  rmSync(data, { recursive: true })
  const { code, stderr } = await peer.ended
  expect(code).toBe(1)
  expect(stderr.split('\n').filter(line => line.startsWith('error'))).toEqual([
    expect.stringMatching(/^error DATA_DIR_LOST: data directory .* was removed or replaced/),
  ])
})
