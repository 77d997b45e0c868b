import { expect, test } from 'vitest'
import { checkOf } from '../../../src/cli/mesh/mesh-check.ts'
import type { Mesh } from '../../../src/node/index.ts'
import { LocalCluster } from '../../support/cluster/local-cluster.ts'
import { bytesOf, textOf } from '../../support/file-bytes.ts'
import { waitFor } from '../../support/wait-for.ts'

const WAIT_MS = 60_000

/** Waits until the sorted zones of the voters match. */
async function votersInZones(mesh: Mesh, zones: RegExp): Promise<void> {
  const votersZones = async (): Promise<string> => {
    const { members, voters } = await mesh.status()
    return members
      .filter(({ peerId }) => voters.includes(peerId))
      .map(({ zone = '' }) => zone)
      .sort()
      .join('')
  }
  await expect.poll(votersZones, { timeout: WAIT_MS, interval: 200 }).toMatch(zones)
}

test('a witness lets writes go on when the zone with the leader and the most peers is lost', async () => {
  await using cluster = await LocalCluster.start(3, { zone: 'a', voters: { replaceAfterMs: 5_000 } })
  const zoneA = [...cluster.peers]
  const zoneB = await Promise.all([cluster.add({ zone: 'b' }), cluster.add({ zone: 'b' })])
  const mesh = await cluster.connect(...zoneB)
  await votersInZones(mesh, /^aaabb$/)
  expect(checkOf(await mesh.report()).notes).toContainEqual(
    expect.stringMatching(/^zone a has 3 of the 5 voters.*add a peer in a new zone \(with --weight 0/),
  )

  await cluster.add({ zone: 'c', weight: 0 })
  await votersInZones(mesh, /^aabbc$/)
  await cluster.ready()
  expect(checkOf(await mesh.report()).notes ?? []).not.toContainEqual(expect.stringContaining('zone'))
  await mesh.fs.put('/before', bytesOf('before'))

  await Promise.all(zoneA.map(peer => peer.kill()))
  await mesh.fs.put('/after', bytesOf('after'))
  expect(await textOf(mesh.fs.get('/after'))).toBe('after')
  await votersInZones(mesh, /^bbc$/)

  await cluster.heal()
  await votersInZones(mesh, /^aabbc$/)
  expect(await textOf(mesh.fs.get('/before'))).toBe('before')
}, 240_000)

test('a temporary peer counts for neither voters nor replicas, and vanishes without a warning', async () => {
  await using cluster = await LocalCluster.start(2)
  const mesh = await cluster.connect()
  const temporary = await cluster.add({ temporary: true })
  await cluster.ready()
  await mesh.fs.put('/two-replicas', bytesOf('x'), { replication: 2 })
  await mesh.fs.put('/three-replicas', bytesOf('x'))
  await waitFor('the second replicas', async () => (await mesh.status()).files.lastCopies === 0)
  const { status, peers } = await mesh.report()
  expect(status).toMatchObject({
    votersTarget: 1,
    voters: { length: 1 },
    files: { underReplicated: 0, short: 1 },
  })
  for (const listed of [status.members, peers])
    expect(listed.filter(peer => peer.temporary === true)).toMatchObject([{ name: temporary.name }])
  expect(await mesh.fs.health()).toMatchObject({ underReplicated: 0, short: 1 })

  await mesh.fs.rm('/three-replicas', { skipTrash: true })
  await waitFor('a mesh that is well', async () => checkOf(await mesh.report()).state === 'well')
  await temporary.kill()
  for (let hasLeft = false; !hasLeft;) {
    const report = await mesh.report()
    expect(checkOf(report).reasons).toEqual([])
    hasLeft = report.status.members.some(({ state }) => state === 'left')
  }
}, 120_000)
