import { randomBytes } from 'node:crypto'
import { afterEach, expect, it } from 'vitest'
import { bytesOf, chunked, DhtMesh } from '../../../support/dht/dht-mesh.ts'

const BLOCK_BYTES = 64 * 1024
const NAMES = ['ada', 'bob', 'cyd', 'dan', 'eve', 'fay']

let mesh: DhtMesh
afterEach(async () => mesh?.[Symbol.asyncDispose]())

/** Starts peers whose disks report room for `blocksMax` blocks each. */
async function smallDisks(blocksMax: number): Promise<DhtMesh> {
  mesh = await DhtMesh.start(NAMES, { blocksInFlight: 1, replicaStallMs: 3_000, lateReplicaMs: 3_000 })
  for (const { fs, store } of mesh.peers.values()) {
    fs.statfs = async () => {
      await Promise.resolve()
      // The stores of this mesh have no reserve: only negative free space counts as full.
      const blocksLeft = blocksMax - store.list().length
      return { bavail: blocksLeft > 0 ? blocksLeft * BLOCK_BYTES : -1, bsize: 1 }
    }
  }
  return mesh
}

it('a file larger than any single disk is spread over the disks and reads back', async () => {
  await smallDisks(6)
  const bytes = randomBytes(12 * BLOCK_BYTES)
  const client = mesh.client('ada')
  const options = { format: 'binary', partitionBytes: BLOCK_BYTES, replication: 2 } as const
  await client.put('/large', chunked(bytes), options)
  expect((await bytesOf(mesh.client('bob').get('/large'))).equals(bytes)).toBe(true)
  const held = NAMES.map(name => mesh.peer(name).store.list().length)
  for (const [index, blocks] of held.entries()) expect(blocks, NAMES[index]).toBeLessThanOrEqual(6)
  expect(held.reduce((sum, blocks) => sum + blocks)).toBeGreaterThanOrEqual(24)
})

it('a file larger than all disks together is rejected and not created', async () => {
  await smallDisks(2)
  const client = mesh.client('ada')
  const options = { format: 'binary', partitionBytes: BLOCK_BYTES, replication: 2 } as const
  const refused = client.put('/huge', chunked(randomBytes(20 * BLOCK_BYTES)), options)
  await expect(refused).rejects.toMatchObject({
    code: 'UNDER_REPLICATED',
    message: expect.stringMatching(/full|free|space|room/i),
  })
  await expect(client.stat('/huge')).rejects.toMatchObject({ code: 'NOT_FOUND' })
})

it('a put that is degraded for lack of space names the peers with full disks', async () => {
  mesh = await DhtMesh.start(['ada', 'bob', 'cyd'], { replicaStallMs: 3_000, lateReplicaMs: 3_000 })
  mesh.peer('bob').fs.setFree(-1)
  const put = await mesh.client('ada').put('/short', chunked(randomBytes(100)))
  expect(put).toMatchObject({ degraded: 1, fullDisks: ['bob'] })
  mesh.peer('bob').fs.setFree(undefined)
  expect(await mesh.client('ada').put('/whole', chunked(randomBytes(100)))).not.toHaveProperty('fullDisks')
})
