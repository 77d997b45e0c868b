import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { NAMESPACE_DEFAULTS } from '../../../../src/dht/index.ts'
import { MeshFiles } from '../../../../src/node/client/files/mesh-files.ts'
import type { Mesh } from '../../../../src/node/index.ts'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'

/** More than the tasks that store their parts at the same time. */
const LEASES_MAX = 70
const { leasesMax } = NAMESPACE_DEFAULTS

let cluster: InProcessMesh
let mesh: Mesh
beforeAll(async () => {
  Object.assign(NAMESPACE_DEFAULTS, { leasesMax: LEASES_MAX })
  cluster = await InProcessMesh.start(1)
  mesh = cluster.peers[0].mesh
})
afterAll(async () => {
  Object.assign(NAMESPACE_DEFAULTS, { leasesMax })
  await cluster[Symbol.asyncDispose]()
})

async function expectNothingStaged(): Promise<void> {
  const [session] = await mesh.fs.ls('/.sessions')
  await expect.poll(() => mesh.fs.ls(session.path), { timeout: 10_000 }).toEqual([])
}

test.each([1, 100_000])('a save can have more parts of %i bytes than the mesh has leases', async bytes => {
  const parts = LEASES_MAX + 1
  await mesh
    .range(0, parts, 1, parts)
    .map(() => 'x'.repeat(bytes))
    .saveAsTextFile(`/many-${bytes}`)
  expect(await mesh.textFile(`/many-${bytes}`).count()).toBe(parts)
  await expectNothingStaged()
})

test('all parts have the modification time of the commit', async () => {
  await mesh
    .parallelize([0, 1, 100_000], 3)
    .map(length => 'x'.repeat(length))
    .saveAsTextFile('/timed')
  const { modifiedMs } = await mesh.fs.stat('/timed/_SUCCESS')
  expect((await mesh.fs.ls('/timed')).map(file => file.modifiedMs - modifiedMs)).toEqual([0, 0, 0, 0])
})

test('of racing saves to one path, one wins and the others fail or are ignored', async () => {
  const save = (word: string, mode: 'errorIfExists' | 'ignore') =>
    mesh.parallelize([word, word], 2).saveAsTextFile(`/${mode}`, { mode })
  const ends = await Promise.all(
    ['a', 'b'].map(word =>
      save(word, 'errorIfExists').then(
        () => word,
        ({ code }) => code,
      ),
    ),
  )
  const [winner, other] = await mesh.textFile('/errorIfExists').collect()
  expect([other, ...ends.map(String).sort()]).toEqual([winner, 'ALREADY_EXISTS', winner])
  await Promise.all([save('a', 'ignore'), save('b', 'ignore')])
  expect((await mesh.textFile('/ignore').collect()).join('')).toMatch(/^(?:aa|bb)$/)
  await expectNothingStaged()
})

test('a save that exceeds a quota leaves the old output and no staged files', async () => {
  await mesh.parallelize(['old'], 1).saveAsTextFile('/limited/out')
  await mesh.fs.setQuota('/limited', { bytes: 100 })
  const saved = mesh.range(0, 100, 1, 2).saveAsTextFile('/limited/out', { mode: 'overwrite' })
  await expect(saved).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
  expect(await mesh.textFile('/limited/out').collect()).toEqual(['old'])
  await expectNothingStaged()
})

test('an overwrite of an invalid path fails before any task runs', async () => {
  const failing = mesh.range(1).map(() => JSON.parse('{'))
  await expect(failing.saveAsTextFile('out', { mode: 'overwrite' })).rejects.toMatchObject({
    code: 'INVALID_PATH',
  })
})

test('a save whose staged parts were removed says why, and what to do', async () => {
  const spy = vi.spyOn(MeshFiles.prototype, 'stageOutput').mockImplementationOnce(async function (options) {
    const staged = await this.stageOutput(options)
    const merge = async (...args) => {
      await mesh.fs.rm(staged.directory, { recursive: true })
      await staged.merge(...args)
    }
    return { ...staged, merge }
  })
  onTestFinished(() => spy.mockRestore())
  await expect(mesh.range(2).saveAsTextFile('/suspended')).rejects.toMatchObject({
    code: 'NOT_FOUND',
    message: expect.stringMatching(/^\/suspended was not saved: .*detached\(\)/),
  })
})
