import { join } from 'node:path'
import { afterEach, expect, test } from 'vitest'
import { sleepSync } from '../../support/sleep-sync.ts'
import { uniquePath } from '../../support/unique-path.ts'
import { recordAttempt, readAttempts, repeatsElsewhere } from '../../support/rdd/attempt-log.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

/** Three peers tolerate the loss of any one. */
const cluster = useCluster(3)

const PARTITIONS = 24

let records = 0
function recordFile(): string {
  return join(cluster().directory, `reattached-${++records}`)
}

afterEach(async () => {
  await cluster().heal()
})

test('when the attached peer is killed, the job continues and tasks on other peers do not run again', async () => {
  const [attached] = await cluster().followers()
  const mesh = await cluster().connect(attached)
  const moved: string[] = []
  mesh.onJobEvent(event => void moved.push(event.type))
  const record = recordFile()
  const { pid } = attached!
  const job = mesh
    .range(0, PARTITIONS * 10, 1, PARTITIONS)
    .mapPartitionsWithIndex((partition, numbers) => {
      recordAttempt(record, 'only', partition)
      sleepSync(300)
      return numbers
    })
    .collect()
  await waitFor('some tasks to have run', () => readAttempts(record).length >= 10)
  await attached!.kill()
  expect(await job).toEqual(Array.from({ length: PARTITIONS * 10 }, (_, i) => i))
  expect(moved).toContain('reattached')
  expect(repeatsElsewhere(record, 'only', pid)).toBeLessThan(PARTITIONS / 6)
  // Later jobs and file operations work too.
  expect(await mesh.range(0, 10).count()).toBe(10)
  await mesh.fs.mkdir(uniquePath('after'))
})

test('when the attached peer is killed while large results stream, no element is lost or repeated', async () => {
  const [attached] = await cluster().followers()
  const mesh = await cluster().connect(attached)
  const perPartition = 30_000
  const stream = mesh
    .range(0, PARTITIONS * perPartition, 1, PARTITIONS)
    .map(number => number)
    .toLocalIterator()
  let seen = 0
  for await (const number of stream) {
    // An expect() per element would dominate the run time.
    if (number !== seen) expect.fail(`${number} came in place of ${seen}`)
    seen += 1
    if (seen === 5 * perPartition) await attached!.kill()
  }
  expect(seen).toBe(PARTITIONS * perPartition)
})

test('when the attached peer is the leader and is killed, the job continues under the next leader', async () => {
  const leader = await cluster().leader()
  const mesh = await cluster().connect(leader)
  const record = recordFile()
  const job = mesh
    .range(0, PARTITIONS * 10, 1, PARTITIONS)
    .mapPartitionsWithIndex((partition, numbers) => {
      recordAttempt(record, 'only', partition)
      sleepSync(300)
      return [...numbers].map((number): [number, number] => [number % 3, number])
    })
    .reduceByKey((left, right) => left + right, 3)
    .collect()
  await waitFor('some tasks to have run', () => readAttempts(record).length >= 6)
  await leader.kill()
  const sums = new Map<number, number>()
  for (let i = 0; i < PARTITIONS * 10; i++) sums.set(i % 3, (sums.get(i % 3) ?? 0) + i)
  expect(new Map(await job)).toEqual(sums)
})

test('when the attached peer hangs, the client fails over and the job continues', async () => {
  const [attached] = await cluster().followers()
  const mesh = await cluster().connect(attached)
  const record = recordFile()
  const job = mesh
    .range(0, PARTITIONS * 10, 1, PARTITIONS)
    .mapPartitionsWithIndex((partition, numbers) => {
      recordAttempt(record, 'only', partition)
      sleepSync(300)
      return numbers
    })
    .count()
  await waitFor('some tasks to have run', () => readAttempts(record).length >= 6)
  attached!.pause()
  try {
    expect(await job).toBe(PARTITIONS * 10)
  } finally {
    attached!.resume()
  }
})
