import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { Mesh } from '../../../src/index.ts'
import { LocalCluster } from '../../support/cluster/local-cluster.ts'
import { sleepSync } from '../../support/sleep-sync.ts'
import { waitFor } from '../../support/wait-for.ts'

const ROWS = 600

/** Takes the first partition of a shuffle, kills the leader with some of its map outputs, and takes the others. */
async function readAcrossLeaders(keyOf: (n: number) => number): Promise<number[]> {
  await using cluster = await LocalCluster.start(3)
  await using mesh: Mesh = await cluster.connect(...cluster.peers)
  const { leader: name } = await mesh.status()
  const leader = cluster.peers.find(peer => [peer.id, peer.name].some(each => each === name))!
  const numbers = mesh.range(0, ROWS, 1, 12)
  const pids = () => numbers.mapPartitions(() => (sleepSync(100), [process.pid, process.ppid])).collect()
  await waitFor('a task on the leader', async () => (await pids()).includes(leader.pid))
  const gate = join(cluster.directory, 'gate')
  const shuffled = numbers
    .map((n): [number, number] => (sleepSync(2), [keyOf(n), n]))
    .partitionBy(12)
    .mapPartitionsWithIndex((index, pairs) => {
      if (index > 0) while (!existsSync(gate)) sleepSync(20)
      return pairs
    })
  const found: number[] = []
  for await (const [, n] of shuffled.toLocalIterator({ speculation: false })) {
    if (found.push(n) > 1) continue
    await leader.kill()
    writeFileSync(gate, '')
  }
  return found.sort((a, b) => a - b)
}

test('a random shuffle that is recomputed under a new leader fails the action', async () => {
  const read = readAcrossLeaders(() => Math.floor(Math.random() * ROWS))
  await expect(read).rejects.toMatchObject({ code: 'TASK_NONDETERMINISTIC' })
})

test('a deterministic one gives each row once', async () => {
  expect(await readAcrossLeaders(n => n)).toEqual(Array.from({ length: ROWS }, (_, n) => n))
})
