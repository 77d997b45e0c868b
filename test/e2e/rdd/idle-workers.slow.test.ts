import { expect, test } from 'vitest'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { peerPid } from '../../support/rdd/attempt-log.ts'
import { sleepSync } from '../../support/sleep-sync.ts'

const cluster = useCluster(2)

test('a long map over a small query warns, and the remedy uses all workers', async () => {
  const warnings: string[] = []
  await using mesh = await cluster().connectWith({ onWarning: text => warnings.push(text) })
  const rows = mesh.sql('select * from range(8)')
  await rows.map(() => (sleepSync(4_200), 0)).count()
  expect(warnings).toEqual([
    expect.stringMatching(/^map\(\) at .* 30 s in 1 task, .* repartition\(2\) before it$/),
  ])
  const peers = await rows
    .repartition(2)
    .map(() => (sleepSync(500), peerPid()))
    .collect()
  expect(new Set(peers).size).toBe(2)
})
