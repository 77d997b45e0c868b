import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { InProcessMesh } from '../../../support/cluster/in-process-mesh.ts'
import { waitFor } from '../../../support/wait-for.ts'

test('large results are buffered in files for a slow reader, and deleted when the job ends', async () => {
  await using cluster = await InProcessMesh.start(1)
  const peer = cluster.peers[0]!
  const { mesh } = peer
  const outputPath = join(cluster.dataDirectory(peer), 'output')
  const files = async (): Promise<string[]> =>
    (await readdir(outputPath)).filter(name => name.endsWith('.out'))
  const counted = mesh.accumulator(0)
  const rows = mesh.range(0, 60_000, 1, 3).map(i => {
    counted.add(1)
    return `row ${i}`.padEnd(100)
  })
  let next = 0
  for await (const row of rows.toLocalIterator()) {
    if (next === 0)
      await waitFor('the files of the other partitions', async () => (await files()).length >= 2)
    if (row.trim() === `row ${next}`) next++
  }
  expect([next, counted.value]).toEqual([60_000, 60_000])
  await waitFor('the removal of the files', async () => (await files()).length === 0)
})
