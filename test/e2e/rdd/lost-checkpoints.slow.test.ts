import { expect, test } from 'vitest'
import { useCluster } from '../../support/cluster/use-cluster.ts'

const cluster = useCluster(3)

test('a part that is removed before the first read is an error until it is undeleted', async () => {
  await using mesh = await cluster().connect()
  const numbers = await mesh.range(0, 1000, 1, 4).checkpoint()
  const part = `${numbers.getCheckpointFile()}/part-00001`
  await mesh.fs.rm(part)
  await expect(numbers.count()).rejects.toMatchObject({ code: 'CHECKPOINT_LOST', details: { partition: 1 } })
  await mesh.fs.undelete(part)
  expect(await numbers.count()).toBe(1000)
})

test.concurrent('a part that is destroyed after the first read is an error, and a new RDD has all rows', async ({
  expect,
}) => {
  await using mesh = await cluster().connect()
  const build = () => mesh.range(0, 1000, 1, 4).checkpoint()
  const numbers = await build()
  expect(await numbers.count()).toBe(1000)
  const part = `${numbers.getCheckpointFile()}/part-00002`
  await mesh.fs.rm(part, { skipTrash: true })
  // Peers serve the replicas until they have deleted them.
  await expect
    .poll(() => numbers.count().catch((error: unknown) => error), { timeout: 60_000 })
    .toMatchObject({ code: 'BLOCK_UNAVAILABLE', message: expect.stringContaining(`${part} cannot be read`) })
  expect(await (await build()).count()).toBe(1000)
})

test.concurrent('a destroyed part of a stored result is an error that names it', async ({ expect }) => {
  await using mesh = await cluster().connect()
  const build = () => mesh.sql('select random() as r from range(1000)').checkpoint()
  mesh.registerTable('stored', await build())
  for (const { path } of await mesh.fs.glob('/.sessions/**/part-*'))
    await mesh.fs.rm(path, { skipTrash: true })
  await expect
    .poll(() => mesh.sql('select max(r) from stored').collect().catch(String), { timeout: 60_000 })
    .toContain("a part of a query's stored result is lost")
  expect(await (await build()).count()).toBe(1000)
})
