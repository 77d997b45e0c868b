import { utimes, writeFile } from 'node:fs/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { attach, type Mesh } from '../../../../src/node/index.ts'
import { environmentOf } from '../../../../src/rdd/dataset/context.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { backUp } from '../../../support/sql/back-up.ts'
import { keepAtMost } from '../../../support/sql/kept-copies.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

let cluster: InProcessMesh
let mesh: Mesh

beforeAll(async () => {
  cluster = await InProcessMesh.start(1, { files: { removedGraceMs: 0, orphanSweepMs: 200 } })
  const peer = cluster.peers[0]!
  mesh = await attach({ peers: peer.addresses(), meshKey: peer.meshKey(), onWarning: () => undefined })
})

afterAll(async () => {
  await mesh.close()
  await cluster[Symbol.asyncDispose]()
})

test('files and requests wake a loop, and its archive is replayed after a restore', async () => {
  const put = (path: string, text: string) => mesh.fs.put(path, text, { parents: true, overwrite: true })
  const read = (paths: string[]) => mesh.jsonLines<{ n: number }>(paths)
  const options = {
    checkpoint: 'c',
    validate: read,
    cleanSource: 'archive',
    archiveDirectory: '/old',
  } as const
  for (const [name, text] of Object.entries({ a: '{"n":1}', b: '{"n":', c: '{"n":2}' }))
    await put(`/in/${name}`, text)
  for await (const _ of mesh.newFiles('/in', { checkpoint: 'c' })) break
  await mesh.skipStreamFile('c', '/in/c')

  const stop = new AbortController()
  const loop = mesh.newFiles('/in', { ...options, follow: true, signal: stop.signal })
  expect((await loop.next()).value?.paths).toEqual(['/in/a'])
  expect((await mesh.streamFiles('c'))[1]?.reason).toContain('not valid JSON')
  const restore = await backUp(environmentOf(mesh).files, '/tables')
  const wokenBy = async (change: () => unknown) => {
    const next = loop.next()
    const active = async () =>
      (await mesh.streamFiles('c', { all: true })).filter(
        ({ status }) => status !== 'bad' && status !== 'skipped',
      )
    await expect.poll(active, { timeout: 20_000 }).toEqual([])
    const [batch] = await Promise.all([next, change()])
    return batch.value?.paths
  }
  expect(await wokenBy(() => mesh.retryStreamFile('c', '/in/c'))).toEqual(['/in/c'])
  expect(await wokenBy(() => put('/in/a', '{"n":3}'))).toEqual(['/in/a'])
  expect(await wokenBy(() => put('/in/b', '{"n":4}'))).toEqual(['/in/b'])
  await expect(wokenBy(() => stop.abort(new Error('enough')))).rejects.toThrow('enough')

  await restore()
  await put('/in/a', '{"n":5}')
  const rows = await Array.fromAsync(mesh.newFiles('/in', options), ({ paths }) => read(paths).collect())
  expect(rows).toEqual([1, 2, 3, 4, 5].map(n => [{ n }]))
  expect([await mesh.fs.ls('/in'), await mesh.streamFiles('c', { all: true })]).toEqual([[], []])
})

test('a dataset whose local input was freed with its batch names that cause', async () => {
  keepAtMost({ bytesMax: 0 })
  await using folder = await tempFolder('copies')
  await writeFile(`${folder.path}/a`, 'x')
  await utimes(`${folder.path}/a`, 1, 1)
  const pattern = `file:${folder.path}`
  const lines = mesh.textFile(pattern)
  for await (const _ of mesh.newFiles(pattern, { checkpoint: 'local' })) await lines.count()
  await expect
    .poll(() => lines.collect().catch(String), { timeout: 20_000 })
    .toContain('create the dataset again')
  expect(await mesh.textFile(pattern).collect()).toEqual(['x'])
})
