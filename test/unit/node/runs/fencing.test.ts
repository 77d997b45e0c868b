import { Readable } from 'node:stream'
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { runVariables } from '../../../../src/node/run-identity.ts'
import { attach } from '../../../../src/node/index.ts'
import { FileClient } from '../../../../src/dht/client.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'

let cluster: InProcessMesh
beforeAll(async () => {
  cluster = await InProcessMesh.start(1)
})
afterAll(() => cluster[Symbol.asyncDispose]())
afterEach(() => vi.unstubAllEnvs())

/** A client in an attempt that the log does not list as open. */
async function clientOfRun(meshId: string) {
  const run = { id: '1f0c9a2b3d4e/0', attempt: 1, scheduledAt: new Date(0) }
  for (const [name, value] of Object.entries(runVariables(run, meshId))) vi.stubEnv(name, value)
  const [peer] = cluster.peers
  return await attach({ peers: peer.addresses(), meshKey: peer.meshKey() })
}

test('the mesh rejects every kind of write from an ended attempt, but still allows reads', async () => {
  const [{ mesh: own, meshId }] = cluster.peers
  await own.fs.put('/d/a', 'a\n', { parents: true })
  await own.fs.put('/d/b', 'b\n')
  const before = await own.fs.ls('/d')
  await using mesh = await clientOfRun(meshId)
  const { fs } = mesh
  const large = Buffer.alloc(100_000, '\n')
  const writes = {
    put: () => fs.put('/d/new', 'x'),
    largePut: () => fs.put('/d/new', large),
    streamedPut: () => fs.put('/d/new', Readable.from([large])),
    resumablePut: () => fs.put('/d/new', large, { token: 't' }),
    batch: () => FileClient.putMany(fs, [{ path: '/d/new', content: large.subarray(0, 9), options: {} }], {}),
    append: () => fs.append('/d/a', 'x'),
    streamedAppend: () => fs.append('/d/b', Readable.from([large])),
    truncate: () => fs.truncate('/d/a', 0),
    concat: () => fs.concat('/d/a', ['/d/b']),
    mkdir: () => fs.mkdir('/d/new'),
    mv: () => fs.mv('/d/a', '/d/new'),
    rm: () => fs.rm('/d/a'),
    touch: () => fs.touch('/d/a'),
    snapshot: () => fs.createSnapshot('/d', 's'),
    job: () => mesh.range(1).count(),
    detachedJob: () => mesh.range(1).detached().count(),
    // These need no job: their parts may have been written while the attempt was open.
    commit: () => mesh.emptyRDD().saveAsTextFile('/d/new'),
  }
  const codes = {}
  for (const [name, write] of Object.entries(writes)) codes[name] = await write().catch(error => error.code)
  expect(codes).toEqual(Object.fromEntries(Object.keys(writes).map(name => [name, 'RUN_FENCED'])))
  expect(await fs.ls('/d')).toEqual(before)
})

test('a run is not fenced on another mesh, which accepts its writes', async () => {
  await using mesh = await clientOfRun('another')
  expect(await mesh.fs.put('/other', 'x')).toMatchObject({ bytes: 1 })
})
