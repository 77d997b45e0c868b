import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { sleepSync } from '../../support/sleep-sync.ts'

const cluster = useCluster(3, { workers: 1 })

test('cached random rows stay the same until their last replica is lost, and then the action fails', async () => {
  await using mesh = await cluster().connectWith({})
  const draw = () =>
    mesh.range(0, 12, 1, 12).map(() => (sleepSync(100), [process.ppid, process.pid, Math.random()]))
  const [single, replicated] = [draw().cache(), draw().persist('MEMORY_AND_DISK_2')]
  const mark = join(cluster().directory, 'failed')
  const failingOnce = single.map(row => {
    if (existsSync(mark)) return row
    writeFileSync(mark, '')
    throw new Error('only once')
  })
  const first = await failingOnce.collect()
  expect(await single.collect()).toEqual(first)
  const kept = await replicated.repartition(1).collect()
  const holder = (await cluster().followers()).find(({ pid }) => first.flat().some(each => each === pid))!
  await holder.kill()
  await expect(single.collect()).rejects.toMatchObject({ code: 'TASK_NONDETERMINISTIC' })
  expect(new Set(await replicated.collect())).toEqual(new Set(kept))
  single.unpersist()
  expect(await single.count()).toBe(12)
})
