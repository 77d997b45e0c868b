import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { afterAll, expect, test } from 'vitest'
import { checkOf } from '../../src/cli/mesh/mesh-check.ts'
import type { Mesh } from '../../src/node/index.ts'
import type { RDD } from '../../src/rdd/index.ts'
import { ChaosRounds, ROUNDS } from '../support/chaos/chaos-rounds.ts'
import { ClusterLoad } from '../support/chaos/cluster-load.ts'
import { KnownFiles } from '../support/chaos/known-files.ts'
import { LocalCluster } from '../support/cluster/local-cluster.ts'
import { readAttempts, recordAttempt } from '../support/rdd/attempt-log.ts'
import { sleepSync } from '../support/sleep-sync.ts'
import { WAYS } from '../support/sql/ways.ts'
import { waitFor } from '../support/wait-for.ts'

const TEMPORARY_PEERS = 5
const WAVES = 10
const ROWS = 60_000
const KEYS = 100
/** Long enough, at times, for the leader to give a sleeper's tasks to others. */
const SLEEP_MS_MAX = 15_000
/** A job that never ends is a failure like a wrong answer. */
const JOB_TIMEOUT_MS = 240_000
const SUM = (ROWS * (ROWS - 1)) / 2

const report = new ChaosRounds()

afterAll(() => console.log(`\n${report.table()}`))

test('temporary peers that join, work, sleep and are killed at once cause no wrong answer, failed write, election or copy', async () => {
  const failures = await report.run(
    'waves of temporary peers',
    Math.ceil(ROUNDS / 20),
    async ({ round, random, took }) => {
      // Repair logs its copies at this level.
      await using cluster = await LocalCluster.start(3, { logLevel: 'debug' })
      const permanent = [...cluster.peers]
      const mesh = await cluster.connect(...permanent)
      await waitFor('all slots to rest', async () => (await mesh.status()).files.slotsMoving === 0)
      await mesh.execute(
        `create table numbers as select range::int as n, (range % ${KEYS})::int as key from range(${ROWS})`,
      )
      await mesh.range(0, ROWS, 1, 12).map(String).saveAsTextFile('/numbers')
      const before = await mesh.status()

      const attempts = join(cluster.directory, 'attempts')
      const files = new KnownFiles(random)
      await using load = new ClusterLoad(cluster, { name: `temporary/${round}`, clients: 1, random })
      const checkpoints: Drawn[] = []
      const over = new AbortController()
      const repeat = async (what: string, once: (turn: number) => Promise<unknown>) => {
        let turns = 0
        try {
          for (; !over.signal.aborted; turns++) await once(turns)
        } finally {
          over.abort()
          took(what, turns)
        }
      }
      const working = Promise.allSettled([
        repeat('files written', turn => files.put(mesh, `/kept/${turn}`, 64 * 1024).then(() => wait(250))),
        repeat('RDD jobs', turn => checkRddJob(mesh, turn, attempts)),
        repeat('random checkpoints', () => checkRandomCheckpoint(mesh, checkpoints)),
        repeat('SQL statements', turn => checkSql(mesh, turn)),
      ])

      try {
        for (let wave = 1; wave <= WAVES && !over.signal.aborted; wave++) {
          const startMs = performance.now()
          const seeds = permanent.flatMap(({ addresses }) => [...addresses])
          const peers = Array.from({ length: TEMPORARY_PEERS }, () =>
            cluster.prepare({ temporary: true, join: seeds }),
          )
          await Promise.all(peers.map(peer => peer.start()))
          const haveWorked = () =>
            over.signal.aborted ||
            peers.every(peer => readAttempts(attempts).some(({ pid }) => pid === peer.pid))
          await waitFor('each temporary peer to get a task', haveWorked, JOB_TIMEOUT_MS)
          took('all five have worked', performance.now() - startMs)
          const sleepers = peers.filter(() => random.next() < 0.4)
          for (const peer of sleepers) peer.pause()
          await wait(random.next() * SLEEP_MS_MAX)
          for (const peer of sleepers) peer.resume()
          await wait(random.next() * 3_000)
          await Promise.all(peers.map(peer => peer.kill()))
        }
      } finally {
        over.abort()
      }
      for (const outcome of await working) if (outcome.status === 'rejected') throw outcome.reason

      await load.stop()
      await load.audit()
      await files.check(mesh)
      await waitFor('the temporary peers to have left', async () => {
        const { members } = await mesh.status()
        return members.filter(({ state }) => state !== 'left').length === permanent.length
      })
      const after = await mesh.report()
      expect(checkOf(after)).toMatchObject({ state: 'well', reasons: [] })
      expect(after.status).toMatchObject({ term: before.term, leader: before.leader, voters: before.voters })
      const logs = permanent.map(({ name }) =>
        readFileSync(join(cluster.directory, 'log', `${name}.log`), 'utf8'),
      )
      const lines = logs.flatMap(log => log.split('\n'))
      const copied = lines
        .filter(line => /"a copy (?:was made|failed)"/.test(line))
        .map(line => JSON.parse(line).block)
      // The other lines about a block tell why it was copied.
      expect(lines.filter(line => copied.some(block => line.includes(block)))).toEqual([])
    },
    async () => {},
  )
  expect(failures).toEqual([])
})

/** A scan, a broadcast, two shuffles, a local checkpoint, and a save that is read back. */
async function checkRddJob(mesh: Mesh, turn: number, attempts: string) {
  const options = { signal: AbortSignal.timeout(JOB_TIMEOUT_MS) }
  const offset = mesh.broadcast({ turn })
  const sums = mesh
    .textFile('/numbers')
    .mapPartitionsWithIndex((index, lines) => {
      recordAttempt(attempts, 'scan', index)
      sleepSync(300)
      return lines
    })
    .map(line => [Number(line) % KEYS, Number(line) + offset.value.turn])
    .reduceByKey((a, b) => a + b, 8)
  const kept = await sums.localCheckpoint(options)
  await kept.sortByKey().values().map(String).saveAsTextFile(`/sums/${turn}`, options)
  const perKey = ROWS / KEYS
  const expected = Array.from(
    { length: KEYS },
    (_, key) => (key + turn) * perKey + (KEYS * perKey * (perKey - 1)) / 2,
  )
  expect((await mesh.textFile(`/sums/${turn}`).collect(options)).map(Number)).toEqual(expected)
  expect(await kept.values().sum(options)).toBe(SUM + turn * ROWS)
  kept.unpersist()
}

interface Drawn {
  rows: RDD<number>
  first: number[]
}

/** Checkpoints random rows, and reads the earlier checkpoints again, which a peer that has woken since may have disturbed. */
async function checkRandomCheckpoint(mesh: Mesh, earlier: Drawn[]) {
  const options = { signal: AbortSignal.timeout(JOB_TIMEOUT_MS), speculation: false }
  const terms = mesh.accumulator(0)
  const rows = await mesh
    .range(0, 16, 1, 16)
    .map(() => {
      terms.add(1)
      sleepSync(300)
      return Math.random()
    })
    .localCheckpoint(options)
  expect(terms.value).toBe(16)
  earlier.push({ rows, first: await rows.collect(options) })
  for (const each of earlier) expect(await each.rows.collect(options)).toEqual(each.first)
  if (earlier.length > 4) earlier.shift()!.rows.unpersist()
}

/** A join and an aggregation that are shuffled, stored in a table, and read back. */
async function checkSql(mesh: Mesh, turn: number) {
  const options = { signal: AbortSignal.timeout(JOB_TIMEOUT_MS) }
  const tuning = { ...WAYS['by key'], parts: 8, reuse: false }
  await mesh
    .sql(
      `select a.key, sum(b.n + ${turn})::double as total from numbers a join numbers b on a.n = ${ROWS - 1} - b.n group by a.key`,
      { tuning },
    )
    .saveAsTable('totals', { mode: 'overwrite', ...options })
  const rows = await mesh
    .sql('select count(*)::int as keys, sum(total) as total from totals')
    .collect(options)
  expect(rows).toEqual([{ keys: KEYS, total: SUM + turn * ROWS }])
}
