import { setTimeout as wait } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { below, shuffled } from '../../src/base/index.ts'
import type { Mesh } from '../../src/node/index.ts'
import { ChaosRounds, percentile, ROUNDS, type Round } from '../support/chaos/chaos-rounds.ts'
import { sleepSync } from '../support/sleep-sync.ts'
import { bytesOf } from '../support/file-bytes.ts'
import type { PeerProcess } from '../support/cluster/peer-process.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'
import { countWords, sampleText } from '../support/rdd/word-oracle.ts'

/** Five peers, five voters: two may be gone at any time. */
const cluster = useCluster(5)
const report = new ChaosRounds()

const TEXT = sampleText(40_000, 2026)
const PARTITION_BYTES = 128 * 1024
/** A job that never ends is a failure like a wrong answer. */
const JOB_TIMEOUT_MS = 120_000

/** The answer by plain loops: how many distinct words occur n times, for each n. */
const ORACLE = new Map<number, number>()
for (const count of countWords(TEXT).values()) ORACLE.set(count, (ORACLE.get(count) ?? 0) + 1)

/** The same histogram as a three-stage job. Tasks sleep briefly so that a fault can hit mid-job. */
async function histogram(mesh: Mesh): Promise<Map<number, number>> {
  const pairs = await mesh
    .textFile('/chaos.txt')
    .mapPartitions(lines => {
      sleepSync(100)
      return lines
    })
    .flatMap(line => line.split(' '))
    .filter(word => word !== '')
    .map(word => [word, 1])
    .reduceByKey((left, right) => left + right, 8)
    .mapPartitions(counted => {
      sleepSync(100)
      return counted
    })
    .map(([, count]) => [count, 1])
    .reduceByKey((left, right) => left + right, 4)
    .collect({ signal: AbortSignal.timeout(JOB_TIMEOUT_MS) })
  expect(new Map(pairs).size).toBe(pairs.length)
  return new Map(pairs)
}

let undisturbedMs = 0

beforeAll(async () => {
  const writer = await cluster().connect()
  await writer.fs.put('/chaos.txt', bytesOf(TEXT), { partitionBytes: PARTITION_BYTES })
  await writer.close()
  const times: number[] = []
  for (let i = 0; i < 5; i++) {
    // Use a new client each time, because a second job of one client would reuse its map outputs.
    const mesh = await cluster().connect()
    const startMs = performance.now()
    expect(await histogram(mesh)).toEqual(ORACLE)
    times.push(performance.now() - startMs)
    await mesh.close()
  }
  // The first ones start the workers.
  undisturbedMs = percentile(times.slice(2), 0.5)
  console.log(`undisturbed: ${undisturbedMs.toFixed(0)} ms`)
})

afterAll(() => {
  console.log(`\n${report.table()}\nundisturbed job: ${undisturbedMs.toFixed(0)} ms`)
})

/** Runs the job, injects a fault while it runs, and checks its result. */
async function runWithFault(
  { took, random }: Round,
  attached: PeerProcess,
  injectFault: (mesh: Mesh) => Promise<void>,
): Promise<void> {
  const mesh = await cluster().connect(attached)
  try {
    const startMs = performance.now()
    const job = histogram(mesh)
    job.catch(() => {})
    await wait(random.next() * undisturbedMs * 0.9)
    await injectFault(mesh)
    expect(await job).toEqual(ORACLE)
    took('job', performance.now() - startMs)
  } finally {
    await mesh.close()
  }
}

const heal = (): Promise<void> => cluster().heal()

test('a job returns the correct result when an executor is killed at a random moment', async () => {
  const failures = await report.run(
    'kill an executor',
    ROUNDS,
    async round => {
      const [attached, victim] = shuffled(round.random, await cluster().followers())
      await runWithFault(round, attached!, () => victim!.kill())
    },
    heal,
  )
  expect(failures).toEqual([])
})

test('the leader is killed at a random moment of a job', async () => {
  const failures = await report.run(
    'kill the leader',
    ROUNDS,
    async round => {
      const leader = await cluster().leader()
      const [attached] = shuffled(round.random, await cluster().followers())
      await runWithFault(round, attached!, async mesh => {
        await leader.kill()
        const startMs = performance.now()
        await mesh.fs.mkdir(`/led/${round.round}-${startMs}`, { parents: true })
        round.took('new leader serves', performance.now() - startMs)
      })
    },
    heal,
  )
  expect(failures).toEqual([])
})

test('a job returns the correct result when any two peers are killed one after the other', async () => {
  const failures = await report.run(
    'kill two peers',
    ROUNDS,
    async round => {
      const [attached, first, second] = shuffled(round.random, cluster().running())
      await runWithFault(round, attached!, async () => {
        await first!.kill()
        await wait(below(round.random, undisturbedMs))
        await second!.kill()
      })
    },
    heal,
  )
  expect(failures).toEqual([])
})

test('a job returns the correct result when the leader is paused for 10 s and a new one is elected', async () => {
  const failures = await report.run(
    'stop the leader 10 s',
    Math.ceil(ROUNDS / 5),
    async round => {
      const leader = await cluster().leader()
      const [attached] = shuffled(round.random, await cluster().followers())
      const before = await attached!.status()
      await runWithFault(round, attached!, async mesh => {
        leader.pause()
        const startMs = performance.now()
        await mesh.fs.mkdir(`/stood/${round.round}-${startMs}`, { parents: true })
        round.took('new leader serves', performance.now() - startMs)
        await wait(10_000 - (performance.now() - startMs))
        leader.resume()
      })
      await cluster().ready()
      const after = await leader.status()
      expect(after.term).toBeGreaterThan(before.term)
    },
    heal,
  )
  expect(failures).toEqual([])
})
