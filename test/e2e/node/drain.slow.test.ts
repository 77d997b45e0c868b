import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { createPeer } from '../../../src/node/index.ts'
import { gatherBytes } from '../../support/file-bytes.ts'
import { InProcessMesh } from '../../support/cluster/in-process-mesh.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { waitFor } from '../../support/wait-for.ts'

const BYTES = new Uint8Array(200_000).map((_, i) => (i * 31) >> 3)
const SOON = {
  voters: { stableMs: 200, replaceAfterMs: 1_000 },
  repair: { graceMs: 60_000, tickMs: 50 },
}

/** One more peer than there are copies, and a file of many partitions. */
async function fourPeersWithFile(): Promise<InProcessMesh> {
  const started = await InProcessMesh.start(4, SOON)
  const options = { partitionBytes: 4_096, format: 'binary' } as const
  await started.peers[0]!.mesh.fs.put('/f', Readable.from([BYTES]), options)
  return started
}

test('planIfPeerDies lists every replica to be copied, and never uses the dying peer', async () => {
  await using started = await fourPeersWithFile()
  const [{ mesh }, dying] = started.peers as [(typeof started.peers)[0], (typeof started.peers)[0]]
  await waitFor('all slots to rest', async () => (await mesh.status()).files.slotsMoving === 0)
  const places = (await mesh.fs.locate('/f')).partitions
  const plan = await mesh.planIfPeerDies(dying.name)
  const held = places.filter(({ holders }) => holders.includes(dying.id)).length
  expect(plan).toMatchObject({
    name: dying.name,
    blocks: held,
    copyBlocks: held,
    lostBlocks: 0,
    singleBlocks: 0,
  })
  expect(plan.copies.reduce((sum, copy) => sum + copy.blocks, 0)).toBe(held)
  for (const { from, to } of plan.copies) {
    expect([from, to]).not.toContain(dying.name)
    expect(from).not.toBe(to)
  }
  await expect(mesh.planIfPeerDies('nobody')).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
})

test('a peer that has just joined resolves member names before it has applied the log', async () => {
  await using started = await InProcessMesh.start(1)
  await using folder = await tempFolder('joining')
  const first = started.peers[0]!
  const joining = { join: first.addresses(), meshKey: first.meshKey(), workers: 1, tasks: 'threads' } as const
  await using peer = await createPeer({ dataDirectory: folder.path, ...joining })
  const { mesh } = peer
  const [drain, plan] = await Promise.all([
    mesh.drainStatus('p1'),
    mesh.planIfPeerDies('p1'),
    mesh.weigh('p1', 2),
  ])
  expect([drain.peerId, plan.peerId]).toEqual([first.id, first.id])
  await expect(mesh.drainStatus('nobody')).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
})

test('draining the leader moves its replicas, removes it from the voters, and loses no data', async () => {
  await using started = await fourPeersWithFile()
  const { leader } = await started.peers[0]!.mesh.status()
  const drained = started.peers.find(peer => peer.id === leader)!
  const { mesh } = started.peers.find(peer => peer !== drained)!
  expect(await mesh.drain(drained.name)).toMatchObject({ name: drained.name, draining: true })
  expect(await mesh.drain(drained.name, { cancel: true })).toMatchObject({ draining: false, done: false })
  const places = (await mesh.fs.locate('/f')).partitions
  expect(places.filter(({ holders }) => holders.includes(drained.id)).length).toBeGreaterThan(0)
  await mesh.drain(drained.name)
  await expect.poll(() => mesh.drainStatus(drained.id), { timeout: 60_000 }).toMatchObject({ state: 'left' })
  await drained.drained
  await drained.stop()
  const status = await mesh.status()
  expect(status.voters).not.toContain(drained.id)
  expect(status.leader).not.toBe(drained.id)
  expect(status.files).toMatchObject({ underReplicated: 0, missing: 0 })
  for (const { holders } of (await mesh.fs.locate('/f')).partitions) {
    expect(holders).toHaveLength(3)
    expect(holders).not.toContain(drained.id)
  }
  expect(Buffer.from(await gatherBytes(mesh.fs.get('/f'))).equals(BYTES)).toBe(true)
  // A caller that missed the reply may retry.
  expect(await mesh.drain(drained.name)).toMatchObject({ name: drained.name, state: 'left' })
})

test('forget or drain removes a dead peer at once, unless it holds the last replica of a block', async () => {
  await using started = await InProcessMesh.start(4, { ...SOON, membership: { restartMs: 300 } })
  const [first, ...others] = started.peers
  const { mesh } = first!
  await expect(mesh.forget(others[0]!.name)).rejects.toMatchObject({ code: 'DRAIN_REFUSED' })
  await mesh.fs.put('/sole', Readable.from([BYTES]), {
    replication: 1,
    partitionBytes: 4_096,
    format: 'binary',
  })
  const { partitions } = await mesh.fs.locate('/sole')
  const holder = others.find(peer => partitions.some(({ holders }) => holders.includes(peer.id)))
  const other = others.find(peer => peer !== holder)
  const stateOf = async (id: string) => (await mesh.status()).members.find(({ peerId }) => peerId === id)
  await holder!.stop()
  await waitFor(
    'gossip to say that it was stopped',
    async () => (await stateOf(holder!.id))?.liveness === 'stopped',
  )
  await waitFor('the log to name it as down', async () => (await stateOf(holder!.id))?.state === 'down')
  await expect(mesh.drain(holder!.name)).rejects.toThrow(/no live peer has a replica of .*\/sole/)
  await mesh.fs.rm('/sole', { skipTrash: true })
  await mesh.forget(holder!.name)
  expect(await stateOf(holder!.id)).toMatchObject({ state: 'left' })
  // The next peer may only stop once the three that remain vote.
  await waitFor('the learner to replace it', async () => {
    const { voters } = await mesh.status()
    return voters.length === 3 && !voters.includes(holder!.id)
  })
  await other!.stop()
  await waitFor(
    'the log to name the next one as down',
    async () => (await stateOf(other!.id))?.state === 'down',
  )
  expect(await mesh.drain(other!.name)).toMatchObject({ state: 'left' })
})

test('drain is refused when too few peers would remain for all replicas, and suggests --degraded', async () => {
  await using started = await InProcessMesh.start(2)
  const [asked, other] = started.peers
  await expect(asked!.mesh.drain(other!.name)).rejects.toMatchObject({
    code: 'DRAIN_REFUSED',
    message: expect.stringContaining('--degraded'),
  })
})
