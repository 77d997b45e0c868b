import { randomBytes } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { attach } from '../../../src/node/index.ts'
import { sleepSync } from '../../support/sleep-sync.ts'
import { PeerStartError } from '../../support/cluster/peer-process.ts'
import { recordAttempt, readAttempts } from '../../support/rdd/attempt-log.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'
import { useUniquePaths } from '../../support/unique-path.ts'

const own = useUniquePaths()
const cluster = useCluster(3)
// Restarts the peers that an earlier test has killed.
beforeEach(async () => await cluster().heal())

test('three peers agree on the leader, the voters and the members', async () => {
  const statuses = await Promise.all(cluster().peers.map(peer => peer.status()))
  const [first] = statuses
  for (const status of statuses) {
    expect(status.meshId).toBe(first!.meshId)
    expect(status.leader).toBe(first!.leader)
    expect(status.voters).toHaveLength(3)
    expect(status.members.map(member => member.name).sort()).toEqual(['p1', 'p2', 'p3'])
  }
})

test('an attached client gets the history of every peer', async () => {
  const mesh = await cluster().connect()
  await expect
    .poll(async () => (await mesh.history()).peers.map(({ name }) => name))
    .toEqual(['p1', 'p2', 'p3'])
})

test('a job survives the death of the leader, which then rejoins with the same id and catches up', async () => {
  const victim = await cluster().leader()
  const { id, pid } = victim
  const mesh = await cluster().connect(cluster().peers.find(peer => peer !== victim))
  const record = join(cluster().directory, own('/attempts'))
  const gate = `${record}.gate`
  const sums = mesh
    .range(0, 120, 1, 12)
    .mapPartitionsWithIndex((partition, numbers) => {
      recordAttempt(record, 'map', partition)
      while (!existsSync(gate)) sleepSync(20)
      return numbers.map(number => [number % 2, number] as const)
    })
    .reduceByKey((left, right) => left + right, 2)
    .collect()
  await waitFor('a task to run on the leader', () =>
    readAttempts(record).some(attempt => attempt.pid === pid),
  )
  await victim.kill()
  writeFileSync(gate, '')
  expect((await sums).toSorted(([a], [b]) => a - b)).toEqual([
    [0, 3_540],
    [1, 3_600],
  ])

  await mesh.fs.mkdir(own('/while-away'))
  await victim.start()
  await cluster().ready()
  expect(victim.id).toBe(id)
  const again = await cluster().connect(victim)
  const entries = await again.fs.ls('/')
  expect(entries.map(entry => entry.name)).toContain(own('/while-away').slice(1))
})

test('a peer with the wrong secret is not admitted, and the mesh does not see it', async () => {
  const stranger = cluster().prepare({ meshKeyHex: randomBytes(32).toString('hex') })
  const refused = await stranger.start().catch((error: unknown) => error)
  expect(refused).toBeInstanceOf(PeerStartError)
  expect(refused).toMatchObject({ code: 'NOT_ADMITTED' })
  expect((await cluster().peers[0]!.status()).members).toHaveLength(3)
})

test('a client with the wrong secret is not admitted', async () => {
  const attached = attach({ peers: cluster().peers[0]!.addresses, meshKey: randomBytes(32) })
  await expect(attached).rejects.toMatchObject({ code: 'NOT_ADMITTED' })
})

test('stopped peers exit with 0', async () => {
  const codes = await Promise.all(
    cluster()
      .running()
      .map(peer => peer.stop()),
  )
  expect(codes).toEqual([0, 0, 0])
})
