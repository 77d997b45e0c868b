import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import type { Mesh } from '../../../src/node/index.ts'
import type { Pair } from '../../../src/rdd/index.ts'
import { sleepSync } from '../../support/sleep-sync.ts'
import { bytesOf, gatherBytes } from '../../support/file-bytes.ts'
import { uniquePath } from '../../support/unique-path.ts'
import type { PeerProcess } from '../../support/cluster/peer-process.ts'
import { recordAttempt, readAttempts, repeatsElsewhere } from '../../support/rdd/attempt-log.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

/** One peer to attach to and one to kill, which leaves a majority. */
const cluster = useCluster(3)

const PARTITIONS = 24
const KEYS = 7

let records = 0
function recordFile(): string {
  return join(cluster().directory, `attempts-${++records}`)
}

/** Sums by key in two stages that take about `PARTITIONS` × 150 ms ÷ workers each; every attempt is recorded. */
function sumsByKey(mesh: Mesh, record: string): Promise<Pair<number, number>[]> {
  return mesh
    .range(0, PARTITIONS * 100, 1, PARTITIONS)
    .mapPartitionsWithIndex((partition, numbers) => {
      recordAttempt(record, 'map', partition)
      sleepSync(150)
      return [...numbers].map((number): [number, number] => [number % KEYS, number])
    })
    .reduceByKey((left, right) => left + right, KEYS)
    .mapPartitionsWithIndex((partition, pairs) => {
      recordAttempt(record, 'reduce', partition)
      sleepSync(150)
      return [...pairs]
    })
    .collect()
}

function expectSums(sums: Pair<number, number>[]): void {
  const expected = new Map<number, number>()
  for (let number = 0; number < PARTITIONS * 100; number++) {
    expected.set(number % KEYS, (expected.get(number % KEYS) ?? 0) + number)
  }
  expect(new Map(sums)).toEqual(expected)
  expect(sums).toHaveLength(KEYS)
}

/** A stage that ran again would show in each of its partitions. */
const REPEATS_MAX = PARTITIONS / 6

/** A client attached to one follower, and the other follower as the victim. */
async function attachedAndVictim(): Promise<{ mesh: Mesh; victim: PeerProcess }> {
  const [attached, victim] = await cluster().followers()
  return { mesh: await cluster().connect(attached), victim: victim! }
}

/** Killed peers restart before the next test, also after a failure. */
afterEach(async () => {
  await cluster().heal()
})

test('when an executor is killed in a map stage, the result is correct and only its tasks run again', async () => {
  const { mesh, victim } = await attachedAndVictim()
  const record = recordFile()
  const { pid } = victim
  const job = sumsByKey(mesh, record)
  await waitFor('the victim to have finished a task', () => {
    const attempts = readAttempts(record)
    return attempts.filter(attempt => attempt.pid === pid).length >= 2 && attempts.length >= 10
  })
  await victim.kill()
  expectSums(await job)
  expect(repeatsElsewhere(record, 'map', pid)).toBeLessThan(REPEATS_MAX)
})

test('when an executor is killed in a reduce stage, only its map outputs are recomputed', async () => {
  const { mesh, victim } = await attachedAndVictim()
  const record = recordFile()
  const { pid } = victim
  const job = sumsByKey(mesh, record)
  await waitFor('the second stage to run', () => readAttempts(record).some(({ stage }) => stage === 'reduce'))
  await victim.kill()
  expectSums(await job)
  expect(repeatsElsewhere(record, 'map', pid)).toBeLessThan(REPEATS_MAX)
})

test('when the leader is killed mid-job, the next leader finishes it without repeating finished tasks', async () => {
  const leader = await cluster().leader()
  const { mesh } = await attachedAndVictim()
  const record = recordFile()
  const { pid } = leader
  const job = sumsByKey(mesh, record)
  await waitFor('some tasks to have begun', () => readAttempts(record).length >= 10)
  await leader.kill()
  expectSums(await job)
  const next = await cluster().leader()
  expect(next.id).not.toBe(leader.id)
  expect(repeatsElsewhere(record, 'map', pid)).toBeLessThan(REPEATS_MAX)
})

test('when the leader is killed while a client iterates, no element is lost or repeated', async () => {
  const leader = await cluster().leader()
  const { mesh } = await attachedAndVictim()
  const stream = mesh
    .range(0, PARTITIONS * 10, 1, PARTITIONS)
    .mapPartitions(numbers => {
      sleepSync(150)
      return numbers
    })
    .toLocalIterator()
  const seen: number[] = []
  let killed: Promise<void> | undefined
  for await (const number of stream) {
    seen.push(number)
    if (seen.length === 45) killed = leader.kill()
  }
  await killed
  expect(seen).toEqual(Array.from({ length: PARTITIONS * 10 }, (_, number) => number))
})

test('when the leader is killed while large results stream, every row arrives exactly once', async () => {
  const leader = await cluster().leader()
  const { mesh } = await attachedAndVictim()
  const rows = mesh.range(0, 16 * 40, 1, 16).mapPartitionsWithIndex((partition, numbers) => {
    sleepSync(100)
    return [...numbers].map(number => `${partition}:${number}:`.padEnd(10_000, '.'))
  })
  const lengths = new Map<string, number>()
  let killed: Promise<void> | undefined
  for await (const row of rows) {
    const key = row.slice(0, row.lastIndexOf(':'))
    lengths.set(key, (lengths.get(key) ?? 0) + row.length)
    if (lengths.size === 100) killed = leader.kill()
  }
  await killed
  expect(lengths.size).toBe(640)
  expect([...lengths.values()].every(length => length === 10_000)).toBe(true)
})

test('saveAsTextFile writes every part and each line exactly once when a peer is killed', async () => {
  const { mesh, victim } = await attachedAndVictim()
  const record = recordFile()
  const path = uniquePath('saved-under-fire')
  const saving = mesh
    .range(0, PARTITIONS * 10, 1, PARTITIONS)
    .mapPartitionsWithIndex((partition, numbers) => {
      recordAttempt(record, 'save', partition)
      sleepSync(150)
      return [...numbers].map(number => `n${number}`)
    })
    .saveAsTextFile(path)
  await waitFor('some parts to be written', () => readAttempts(record).length >= 8)
  await victim.kill()
  await saving
  const parts = await mesh.fs.ls(path)
  expect(parts.filter(entry => entry.name.startsWith('part-'))).toHaveLength(PARTITIONS)
  expect(await mesh.textFile(path).collect()).toEqual(
    Array.from({ length: PARTITIONS * 10 }, (_, number) => `n${number}`),
  )
})

test('a peer with a full disk rejects replicas, and the other peers store them', async () => {
  const { mesh } = await attachedAndVictim()
  const full = await cluster().add({ diskReserveBytes: Number.MAX_SAFE_INTEGER })
  await cluster().ready()
  const path = uniquePath('room')
  const bytes = Buffer.alloc(600_000, 'full\n')
  await mesh.fs.put(path, bytesOf(bytes), { partitionBytes: 50_000 })
  expect((await gatherBytes(mesh.fs.get(path))).equals(bytes)).toBe(true)
  const { partitions } = await mesh.fs.locate(path)
  for (const place of partitions) {
    expect(place.holders).not.toContain(full.id)
    expect(place.holders.length).toBeGreaterThanOrEqual(2)
  }
})
