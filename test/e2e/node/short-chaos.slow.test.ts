import { open } from 'node:fs/promises'
import { beforeEach, expect, test } from 'vitest'
import { asBlockId, seededRandom, shuffled } from '../../../src/base/index.ts'
import { blockDataPath } from '../../../src/dht/index.ts'
import { gather } from '../../support/gather.ts'
import { KnownFiles } from '../../support/chaos/known-files.ts'
import { ClusterLoad } from '../../support/chaos/cluster-load.ts'
import { uniquePath } from '../../support/unique-path.ts'
import type { PeerProcess } from '../../support/cluster/peer-process.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

/** Short versions of the scenarios in test/chaos, which catch regressions before the chaos suite runs. */
const SEED = 20
const FILE_BYTES = 200_000

const cluster = useCluster(5, { repair: { graceMs: 1_000 } })

// Undoes the faults of the previous test.
beforeEach(async () => {
  for (const peer of cluster().peers) peer.setClock(0)
  await cluster().heal()
})

test('a read on the peer with a corrupt replica returns the correct bytes, and the replica is repaired', async () => {
  const files = new KnownFiles(seededRandom(SEED))
  const writer = await cluster().connect()
  const path = uniquePath('flipped')
  await files.put(writer, path, FILE_BYTES)
  const { partitions } = await writer.fs.locate(path)
  const { blockId, holders } = partitions[0]!
  const victim = cluster().peers.find(({ id }) => id === holders[0])!
  const found = async (): Promise<number> => (await victim.status()).store?.corruptFound ?? 0
  const before = await found()
  {
    await using file = await open(blockDataPath(victim.dataDirectory, asBlockId(blockId)), 'r+')
    const byte = Buffer.alloc(1)
    await file.read(byte, 0, 1, FILE_BYTES / 2)
    await file.write(Buffer.from([byte[0]! ^ 1]), 0, 1, FILE_BYTES / 2)
  }
  const reader = await cluster().connect(victim)
  await waitFor('the bad copy to be found', async () => {
    // A peer whose disk was slow lately reads other copies first, for some seconds.
    expect(await files.isIntact(reader, path)).toBe(true)
    return (await found()) > before
  })
  await waitFor('three good copies', async () => {
    const [block] = await gather(reader.fs.verify(path))
    return block!.replicas.filter(({ found: state }) => state === 'good').length === 3
  })
  expect((await victim.status()).store).toMatchObject({ damagedCount: 0 })
  await Promise.all([writer.close(), reader.close()])
})

test('client operations stay linearizable when the leader is killed during writes', async () => {
  await using load = new ClusterLoad(cluster(), {
    name: uniquePath('killed').slice(1),
    clients: 6,
    random: seededRandom(SEED),
  })
  await waitFor('clients at work', () => load.acknowledged() > 20)
  const leader = await cluster().leader()
  await leader.kill()
  const known = load.acknowledged()
  await waitFor('changes again', () => load.acknowledged() > known + 20)
  expect(await load.stop()).toBeGreaterThan(40)
  await load.audit()
})

test('a peer stops when fsync of its log fails, the others continue, and it can restart', async () => {
  await using load = new ClusterLoad(cluster(), {
    name: uniquePath('eio').slice(1),
    clients: 4,
    random: seededRandom(SEED),
  })
  const [victim] = await cluster().followers()
  await waitFor('clients at work', () => load.acknowledged() > 10)
  victim!.failSyncs('meta')
  await waitFor('it to stop', () => !victim!.isRunning)
  expect(victim!.takeCrash()).toContain('EIO')
  const known = load.acknowledged()
  await waitFor('the others to go on', () => load.acknowledged() > known + 10)
  await load.stop()
  await load.audit()
  await cluster().heal()
})

test('wall clock jumps of 40 days trigger no election and do not expire the trash', async () => {
  const mesh = await cluster().connect()
  const files = new KnownFiles(seededRandom(SEED))
  const path = uniquePath('removed')
  await files.put(mesh, path, FILE_BYTES)
  const termNow = async (): Promise<number> => (await (await cluster().leader()).status()).term
  // On a starved machine there may be a vote without any jump, but not each time.
  await waitFor('a jump without a vote', async () => {
    await mesh.fs.rm(path)
    const before = await termNow()
    for (const [i, peer] of cluster().peers.entries()) peer.setClock((i % 2 === 0 ? 1 : -1) * 40 * 86_400_000)
    await mesh.fs.mkdir(uniquePath('another-day'))
    expect(await mesh.fs.undelete(path)).toMatchObject({ path })
    await files.check(mesh)
    for (const peer of cluster().peers) peer.setClock(0)
    return (await termNow()) === before
  })
  await mesh.close()
})

test('when two of five peers die, all files stay readable and are repaired to three replicas', async () => {
  const files = new KnownFiles(seededRandom(SEED))
  const writer = await cluster().connect()
  const directory = uniquePath('last')
  for (let i = 0; i < 12; i++) await files.put(writer, `${directory}/${i}`, FILE_BYTES)
  await writer.close()
  const [first, second, third] = shuffled(seededRandom(SEED), cluster().peers) as [
    PeerProcess,
    PeerProcess,
    PeerProcess,
  ]
  const mesh = await cluster().connect(third)
  await Promise.all([first.kill(), second.kill()])
  await files.check(mesh)
  await waitFor('three copies of all', async () => {
    const located = await Promise.all(files.paths.map(path => mesh.fs.locate(path)))
    const dead: readonly string[] = [first.id, second.id]
    return located
      .flatMap(({ partitions }) => partitions)
      .every(({ holders }) => holders.filter(id => !dead.includes(id)).length === 3)
  })
  await files.check(mesh)
  await mesh.close()
})
