import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { createPeer, type Peer, type PeerOptions } from '../../../src/node/index.ts'
import { DataDirectory } from '../../../src/node/disk/data-directory.ts'
import { recoverMesh } from '../../../src/node/disk/recover.ts'
import { DrainMonitor } from '../../../src/node/leader/drain-monitor.ts'
import { MeshLog } from '../../../src/node/log/mesh-log.ts'
import { PeerMembership } from '../../../src/node/peer/peer-membership.ts'
import { InProcessMesh } from '../../support/cluster/in-process-mesh.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { waitFor } from '../../support/wait-for.ts'

let mesh: InProcessMesh
let folder: Awaited<ReturnType<typeof tempFolder>>
const first = (): Peer => mesh.peers[0]!

beforeAll(async () => {
  folder = await tempFolder('temporary')
  mesh = await InProcessMesh.start(1)
})

afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await folder[Symbol.asyncDispose]()
})

function start(name: string, options: Partial<PeerOptions> = {}): Promise<Peer> {
  return createPeer({
    dataDirectory: join(folder.path, name),
    name,
    host: name,
    workers: 1,
    tasks: 'threads',
    metadataSpace: { reserveBytes: 2 ** 20 },
    join: first().addresses(),
    meshKey: first().meshKey(),
    ...options,
  })
}

async function recordOf(name: string) {
  return (await first().mesh.status()).members.find(member => member.name === name)
}

test('a temporary peer founds no mesh and takes no weight', async () => {
  const refusal = { code: 'CONFIG_INVALID', message: expect.stringContaining('cannot found a mesh') }
  await expect(start('alone', { temporary: true, join: [] })).rejects.toMatchObject(refusal)
  await expect(start('alone', { temporary: true, weight: 0 })).rejects.toThrow('--weight')
  expect(existsSync(join(folder.path, 'alone'))).toBe(false)

  const listen = await freeAddress()
  const founder = start('founder', { temporary: true, join: [], listen, founders: listen })
  await expect(founder).rejects.toMatchObject(refusal)
})

/** An address on loopback that a peer has just given up. */
async function freeAddress(): Promise<string[]> {
  await using peer = await start('probe', { temporary: true })
  return peer.listening().map(address => address.replace(/\/p2p\/.*/, ''))
}

test('a temporary peer leaves when it stops, and keeps its kind until a start says otherwise', async () => {
  {
    await using peer = await start('laptop', { temporary: true })
    await peer.ready()
    expect(await recordOf('laptop')).toMatchObject({ state: 'up', weight: 0, temporary: true })
    await expect(first().mesh.weigh('laptop', 1)).rejects.toThrow('laptop is a temporary peer')
    const saved = await readFile(join(mesh.dataDirectory(first()), 'addresses.json'), 'utf8')
    expect(saved).not.toContain(peer.id)
  }
  await waitFor('the laptop to have left', async () => (await recordOf('laptop'))?.state === 'left')
  await expect(recoverMesh(join(folder.path, 'laptop'))).rejects.toThrow('cannot found a mesh')
  await expect(start('laptop', { weight: 2 })).rejects.toThrow('--no-temporary')
  {
    await using peer = await start('laptop')
    await peer.ready()
    expect(await recordOf('laptop')).toMatchObject({ state: 'up', weight: 0, temporary: true })
  }
  await using peer = await start('laptop', { temporary: false })
  await peer.ready()
  expect(await recordOf('laptop')).toMatchObject({ state: 'up', weight: 1 })
  expect(await recordOf('laptop')).not.toHaveProperty('temporary')
  await peer.mesh.drain('laptop', { degraded: true })
  await peer.drained
})

test('a voter is refused as temporary, even if it stores nothing', async () => {
  await (await start('witness', { join: [], weight: 0 })).stop()
  await using peer = await start('witness', { join: [], temporary: true })
  await expect(peer.ready()).rejects.toThrow('witness is a voter')
})

test('a running temporary peer whose record was removed joins again', async () => {
  using opened = vi.spyOn(MeshLog, 'start')
  await using peer = await start('sleeper', { temporary: true })
  await peer.ready()
  // What the leader proposes after an hour. The peer gets no further entries, so it may never apply this one.
  const log: MeshLog = await opened.mock.results[0]!.value
  void log.proposeMember({ type: 'peer-remove', peerId: peer.id }).catch(() => {})
  await waitFor('its removal', async () => (await recordOf('sleeper')) === undefined)
  await waitFor('its return', async () => (await recordOf('sleeper'))?.state === 'up')
  expect(await recordOf('sleeper')).toMatchObject({ weight: 0, temporary: true })
})

test('a temporary peer obeys a drain that begins right after its join', async () => {
  // The peer records its kind between its join and its check for the drain of an earlier process.
  using written = vi.spyOn(DataDirectory.prototype, 'writeTemporary')
  const started = Promise.withResolvers<Peer>()
  written.mockImplementationOnce(async () => {
    const { id, mesh: own } = await started.promise
    await own.drain(id)
  })
  await using peer = await start('brief', { temporary: true })
  started.resolve(peer)
  await waitFor('it to have left', async () => (await recordOf('brief'))?.state === 'left')
  await peer.drained
})

test('a temporary peer does not continue the drain of its previous process', async () => {
  {
    // As if it were killed while it waits for a job.
    using _waits = vi.spyOn(DrainMonitor.prototype, 'onMembers').mockReturnValue()
    using _silent = vi.spyOn(PeerMembership.prototype, 'announceStop').mockReturnValue()
    await using peer = await start('killed', { temporary: true })
    await peer.ready()
    await first().mesh.drain('killed')
  }
  await using peer = await start('killed')
  await peer.ready()
  expect(await recordOf('killed')).toMatchObject({ state: 'up', draining: false })
})

// It adds voters and stops them, so it comes last.
test('a peer that stores data is refused as temporary until it has been drained', async () => {
  {
    await using peer = await start('store')
    await peer.ready()
    await waitFor('its slots', async () => (await peer.mesh.status()).files.slotsOwned > 0)
    await peer.mesh.fs.put('/file', 'content')
  }
  {
    await using peer = await start('store', { temporary: true })
    await expect(peer.ready()).rejects.toThrow(/store stores data.*`shoal drain store`/)
  }
  {
    await using peer = await start('store')
    await peer.ready()
    expect(peer.temporary).toBe(false)
    await first().mesh.drain('store', { degraded: true })
    await peer.drained
  }
  {
    await using peer = await start('store', { temporary: true })
    await expect(peer.ready()).rejects.toThrow('Add a permanent peer first')
    expect(await recordOf('store')).toMatchObject({ state: 'left' })
  }
  await using _second = await start('second')
  await using _third = await start('third')
  await waitFor('its data to have moved', async () => {
    const { slots, blocks } = await first().mesh.drainStatus('store')
    return slots + blocks === 0
  })
  await using peer = await start('store', { temporary: true })
  await peer.ready()
  expect(await recordOf('store')).toMatchObject({ state: 'up', weight: 0, temporary: true })
})
