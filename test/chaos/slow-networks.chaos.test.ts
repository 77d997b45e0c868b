import { setTimeout as wait } from 'node:timers/promises'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Random } from '../../src/base/index.ts'
import type { LinkFault } from '../support/net/link-table.ts'
import type { Mesh } from '../../src/node/index.ts'
import { ChaosRounds, percentile, ROUNDS } from '../support/chaos/chaos-rounds.ts'
import { sleepSync } from '../support/sleep-sync.ts'
import { bytesOf } from '../support/file-bytes.ts'
import { ClusterLoad } from '../support/chaos/cluster-load.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'
import { countWords } from '../support/rdd/word-oracle.ts'

const DELAY_MS = 200
/** Probability that one direction of a link stalls for the next `STALL_MS`. */
const STALL_SHARE = 0.05
const STALL_MS = 250
/** 1 Mbit/s. */
const SLOW_BYTES_PER_SECOND = 125_000
/** Duration of the network fault. At most one election is allowed per such period. */
const BAD_MS = 60_000
const TASKS = 40
const TASK_MS = 1_000
const JOB_TIMEOUT_MS = 120_000

const cluster = useCluster(5, { throughProxies: true })
const report = new ChaosRounds()
let baselineMs = 0
let operations = 0

const TEXT = Array.from({ length: 20_000 }, (_, at) => `w${at % 97} w${at % 31} w${at % 7}`).join('\n')
const ORACLE = new Map(countWords(TEXT))

afterAll(() =>
  console.log(
    `\n${report.table()}\nundisturbed job: ${baselineMs.toFixed(0)} ms; ${operations} operations in checked histories`,
  ),
)

/** A job of about ten seconds that mostly sleeps, with two stages and a shuffle of a few KiB. */
async function job(mesh: Mesh): Promise<number> {
  const startMs = performance.now()
  const counts = await mesh
    .textFile('/text', TASKS)
    .mapPartitions(lines => {
      sleepSync(TASK_MS)
      return lines
    })
    .flatMap(line => line.split(' '))
    .map(word => [word, 1])
    .reduceByKey((left, right) => left + right, 5)
    .collect({ signal: AbortSignal.timeout(JOB_TIMEOUT_MS) })
  expect(new Map(counts)).toEqual(ORACLE)
  return performance.now() - startMs
}

beforeAll(async () => {
  const writer = await cluster().connect()
  await writer.fs.put('/text', bytesOf(TEXT), { partitionBytes: Math.ceil(TEXT.length / TASKS) })
  const { partitions } = await writer.fs.locate('/text')
  expect(partitions.length).toBeGreaterThanOrEqual(TASKS - 1)
  await writer.close()
  const times: number[] = []
  for (let i = 0; i < 3; i++) {
    // Use a new client each time, because a second job of one client would reuse its map outputs.
    const mesh = await cluster().connect()
    times.push(await job(mesh))
    await mesh.close()
  }
  baselineMs = percentile(times, 0.5)
})

const heal = (): Promise<void> => cluster().heal()

/** Checks that a degraded network causes at most one election and at most triples the time of a job. */
async function bear(
  bad: () => Promise<AsyncDisposable>,
  name: string,
  random: Random,
  took: (what: string, value: number) => void,
): Promise<void> {
  const term = (await (await cluster().leader()).status()).term
  await using load = new ClusterLoad(cluster(), { name, clients: 4, random, operationTimeoutMs: 30_000 })
  const startMs = performance.now()
  {
    await using _bad = await bad()
    const known = load.acknowledged()
    const mesh = await cluster().connect()
    const jobMs = await job(mesh)
    took('job, in percent of undisturbed', (jobMs / baselineMs) * 100)
    expect(jobMs).toBeLessThan(3 * baselineMs)
    await mesh.close()
    await wait(Math.max(0, BAD_MS - (performance.now() - startMs)))
    const elapsedMs = performance.now() - startMs
    took('acknowledged changes per minute', ((load.acknowledged() - known) * BAD_MS) / elapsedMs)
    expect(load.acknowledged()).toBeGreaterThan(known)
    const terms = (await Promise.all(cluster().peers.map(peer => peer.status()))).map(status => status.term)
    took('new terms', Math.max(...terms) - term)
    expect(Math.max(...terms) - term).toBeLessThanOrEqual(Math.ceil(elapsedMs / BAD_MS))
  }
  operations += await load.stop()
  await load.audit()
}

test(`with ${DELAY_MS} ms of latency each way and 5% of links stalled, leadership is stable and jobs finish`, async () => {
  const failures = await report.run(
    'delay and stalls',
    Math.ceil(ROUNDS / 4),
    ({ round, random, took }) =>
      bear(
        async () => {
          const over = new AbortController()
          const stalling = stallAtRandom(random, over.signal)
          return {
            async [Symbol.asyncDispose]() {
              over.abort()
              await stalling
              cluster().links.heal()
            },
          }
        },
        `delay/${round}`,
        random,
        took,
      ),
    heal,
  )
  expect(failures).toEqual([])
})

async function stallAtRandom(random: Random, signal: AbortSignal): Promise<void> {
  const names = cluster().peers.map(({ name }) => name)
  while (!signal.aborted) {
    for (const from of names) {
      for (const to of names) {
        const fault: LinkFault = { delayMs: DELAY_MS, stall: random.next() < STALL_SHARE }
        if (from !== to) cluster().links.set(from, to, fault)
      }
    }
    await wait(STALL_MS, undefined, { signal }).catch(() => {})
  }
}

test('with one peer limited to 1 Mbit/s, leadership is stable and jobs finish', async () => {
  const failures = await report.run(
    'one slow peer',
    Math.ceil(ROUNDS / 4),
    async ({ round, random, took }) => {
      const leader = await cluster().leader()
      // The slow peer alternates between the leader and a follower.
      const slow = round % 2 === 0 ? leader : (await cluster().followers())[0]!
      const others = cluster().peers.filter(peer => peer !== slow)
      await bear(
        async () => {
          cluster().links.between(
            [slow.name],
            others.map(({ name }) => name),
            {
              bytesPerSecond: SLOW_BYTES_PER_SECOND,
            },
          )
          return { [Symbol.asyncDispose]: async () => cluster().links.heal() }
        },
        `slow/${round}`,
        random,
        took,
      )
    },
    heal,
  )
  expect(failures).toEqual([])
})
