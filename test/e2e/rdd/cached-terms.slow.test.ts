import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { sleepSync } from '../../support/sleep-sync.ts'
import { waitFor } from '../../support/wait-for.ts'

const cluster = useCluster(3)

function fileNamed(name: string): string {
  return join(cluster().directory, name)
}

test.each([
  ['throws', 'MEMORY_ONLY'],
  ['crashes', 'MEMORY_ONLY'],
  ['crashes', 'DISK_ONLY_2'],
] as const)('terms count once if a task %s after it has cached its partition as %s', async (how, level) => {
  await using mesh = await cluster().connect(cluster().peers[0])
  const mark = fileNamed(`${how}-${level}`)
  const seen = mesh.accumulator<number>([])
  const later = mesh.accumulator(0)
  await mesh
    .range(0, 120, 1, 12)
    .map(n => (seen.add(n), n))
    .persist(level)
    .forEach(n => {
      later.add(1)
      if (n !== 55 || existsSync(mark)) return
      writeFileSync(mark, '')
      if (how === 'crashes') process.exit(1)
      throw new Error('only once')
    })
  expect(existsSync(mark)).toBe(true)
  expect(seen.value).toEqual(Array.from({ length: 120 }, (_, n) => n))
  expect(later.value).toBe(120)
})

test('a local checkpoint keeps its rows when a temporary peer wakes after it was made', async () => {
  const sleeper = await cluster().add({ temporary: true, workers: 2 })
  const { pid } = sleeper
  await using mesh = await cluster().connect(cluster().peers[0])
  const numbers = mesh.range(0, 12, 1, 12)
  const hasTask = () =>
    waitFor('a task on the temporary peer', async () =>
      (await numbers.flatMap(() => (sleepSync(100), [process.pid, process.ppid])).collect()).includes(pid),
    )
  await hasTask()
  const [begun, awake, ended] = [fileNamed('begun'), fileNamed('awake'), fileNamed('ended')]
  const seen = mesh.accumulator(0)
  const making = numbers
    .map(() => {
      seen.add(1)
      if (![process.pid, process.ppid].includes(pid)) return (sleepSync(100), Math.random())
      writeFileSync(begun, '')
      while (!existsSync(awake)) sleepSync(20)
      writeFileSync(ended, '')
      return Math.random()
    })
    .localCheckpoint({ speculation: false })
  await waitFor('the temporary peer to begin', () => existsSync(begun))
  sleeper.pause()
  writeFileSync(awake, '')
  const fixed = await making
  const first = await fixed.collect()
  sleeper.resume()
  await waitFor('the old attempts to end', () => existsSync(ended))
  await hasTask()
  const reads = Array.from({ length: 8 }, () => fixed.map(x => (sleepSync(20), x)).collect())
  for (const rows of await Promise.all(reads)) expect(rows).toEqual(first)
  expect(seen.value).toBe(12)
  await sleeper.kill()
})

test('terms count once if the leader dies in a loop whose plan omits its lineage', async () => {
  const status = await (await cluster().connect(cluster().peers[0])).status()
  const leader = cluster().peers.find(({ id, name }) => [id, name].some(each => each === status.leader))!
  await using mesh = await cluster().connect(leader)
  let state = mesh
    .range(0, 60, 1, 6)
    .map((key): [number, number] => [key, 0])
    .partitionBy(6)
  for (let i = 0; i < 18; i++) {
    const next = state
      .map(([key, n]): [number, number] => [(key + 7) % 60, n + 1])
      .reduceByKey((a, b) => a + b, 6)
    await next.cache().count()
    state.unpersist()
    state = next
  }
  const [tasks, gate] = [fileNamed('tasks'), fileNamed('gate')]
  const changed = mesh.accumulator(0)
  const counted = state
    .mapPartitions(rows => {
      appendFileSync(tasks, '.')
      while (!existsSync(gate)) sleepSync(20)
      return rows
    })
    .mapValues(n => (changed.add(1), n + 1))
    .cache()
    .count({ speculation: false })
  await waitFor('three tasks', () => existsSync(tasks) && readFileSync(tasks).length >= 3)
  await leader.kill()
  writeFileSync(gate, '')
  expect([await counted, changed.value]).toEqual([60, 60])
})
