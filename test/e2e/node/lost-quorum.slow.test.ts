import { expect, test } from 'vitest'
import { pinSlowdown } from '../../../src/base/index.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { bytesOf, textOf } from '../../support/file-bytes.ts'
import { sleepSync } from '../../support/sleep-sync.ts'
import { useUniquePaths } from '../../support/unique-path.ts'
import { waitFor } from '../../support/wait-for.ts'

const own = useUniquePaths()
// The times of refusals are checked, and the load of other tests would stretch them.
pinSlowdown(1)
const cluster = useCluster(3, { slowdown: 1 })

test('without a majority, writes and jobs fail with NO_QUORUM until it returns, and stale reads work', async () => {
  const [survivor, ...others] = cluster().running()
  const mesh = await cluster().connect(survivor)
  await mesh.fs.put(own('/kept.txt'), bytesOf('kept\n'))
  const busy = await cluster().connect(survivor)
  const underWay = Promise.withResolvers<void>()
  using _ = busy.onJobEvent(event => {
    if (event.type === 'progress') underWay.resolve()
  })
  const begun = busy
    .range(0, 60, 1, 60)
    .map(number => {
      sleepSync(1_000)
      return number
    })
    .count()
    .catch((error: unknown) => error)
  await underWay.promise
  await Promise.all(others.map(peer => peer.kill()))
  await waitFor('the survivor to lead no more', async () => (await survivor!.status()).leader === undefined)

  const startMs = performance.now()
  const [write, put, job, read] = await Promise.all([
    mesh.fs.mkdir(own('/refused')).catch((error: unknown) => error),
    mesh.fs.put(own('/refused.txt'), bytesOf('refused\n')).catch((error: unknown) => error),
    mesh
      .range(10)
      .sum()
      .catch((error: unknown) => error),
    textOf(mesh.fs.get(own('/kept.txt'), { consistency: 'stale' })),
  ])
  const tookMs = performance.now() - startMs
  expect([write, put, job]).toMatchObject([
    { code: 'NO_QUORUM' },
    { code: 'NO_QUORUM' },
    { code: 'NO_QUORUM' },
  ])
  expect(read).toBe('kept\n')
  const { asOf } = await mesh.fs.stat(own('/kept.txt'), { consistency: 'stale' })
  // There has been no leader since the others were killed.
  expect(asOf?.ageMs).toBeGreaterThan(3_000)
  expect(asOf?.index).toBeGreaterThan(0)
  // By default a client retries for 10 s, and then fails when its last attempt does.
  expect(tookMs).toBeLessThan(25_000)
  expect(await begun).toMatchObject({ code: 'NO_QUORUM' })

  await cluster().heal()
  expect(await textOf(mesh.fs.get(own('/kept.txt')))).toBe('kept\n')
  expect(await mesh.range(10).sum()).toBe(45)
  await mesh.fs.mkdir(own('/accepted'))
  expect((await mesh.fs.ls('/')).map(entry => entry.name)).not.toContain('refused.txt')
})
