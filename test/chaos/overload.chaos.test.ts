import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { afterAll, expect, test } from 'vitest'
import { ChaosRounds, ROUNDS } from '../support/chaos/chaos-rounds.ts'
import { KnownFiles } from '../support/chaos/known-files.ts'
import { LocalCluster } from '../support/cluster/local-cluster.ts'

const PEERS = 12
const OVERLOAD_MS = 60_000
const LOOPS_PER_CORE = 30
const CALM_WITHIN_MS = 30_000

const report = new ChaosRounds()

afterAll(() => console.log(`\n${report.table()}`))

/** Busy loops in other processes. They also end if this process dies. */
function overloadProcessors() {
  const loops = Array.from({ length: LOOPS_PER_CORE * availableParallelism() }, () =>
    spawn('sh', ['-c', 'while kill -0 $PPID; do :; done'], { stdio: 'ignore', timeout: OVERLOAD_MS }),
  )
  return {
    isOver: () => loops.every(loop => loop.killed),
    [Symbol.dispose]() {
      for (const loop of loops) loop.kill()
    },
  }
}

test('a minute of CPU overload fails no operation, causes no election and marks no peer as down', async () => {
  const failures = await report.run(
    'overload',
    Math.ceil(ROUNDS / 10),
    async ({ random, took }) => {
      await using cluster = await LocalCluster.start(PEERS)
      const mesh = await cluster.connect()
      const files = new KnownFiles(random)
      const before = await mesh.status()
      const logLengths = cluster.peers.map(({ logFile }) => readFileSync(logFile, 'utf8').length)

      using overload = overloadProcessors()
      const repeat = async (what, peer, work) => {
        for (let turn = 1; !overload.isOver(); turn++) {
          const startMs = performance.now()
          await using client = await cluster.connect(peer)
          await work(client, turn)
          took(what, performance.now() - startMs)
        }
      }
      await Promise.all([
        repeat('a shuffle', cluster.peers.at(-1), async (client, turn) => {
          const pairs = client.range(0, 24_000, 1, 2 * PEERS).map(n => [n % 100, turn])
          const sums = await pairs
            .reduceByKey((a, b) => a + b)
            .values()
            .collect()
          expect(sums).toEqual(Array.from({ length: 100 }, () => 240 * turn))
        }),
        repeat('a put and a get', cluster.peers.at(-2), async (client, turn) => {
          await files.put(client, `/file-${turn}`, 1024 * 1024)
          await files.check(client, [`/file-${turn}`])
        }),
      ])

      const endedMs = performance.now()
      await cluster.ready(CALM_WITHIN_MS)
      took('all agree afterwards', performance.now() - endedMs)
      expect(await mesh.status()).toMatchObject({
        term: before.term,
        voters: before.voters,
        files: { underReplicated: 0, missing: 0 },
      })
      const logged = cluster.peers.flatMap(({ logFile }, i) =>
        readFileSync(logFile, 'utf8').slice(logLengths[i]).split('\n'),
      )
      expect(logged.filter(line => /peer-down|through a relay/.test(line))).toEqual([])
      await files.check(mesh)
    },
    async () => {},
  )
  expect(failures).toEqual([])
})
