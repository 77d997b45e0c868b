import { randomBytes } from 'node:crypto'
import { PassThrough } from 'node:stream'
import { afterAll, expect, test } from 'vitest'
import { below, shuffled, sleep, type Random } from '../../src/base/index.ts'
import { FILE_DEFAULTS } from '../../src/dht/index.ts'
import { ChaosRounds, ROUNDS } from '../support/chaos/chaos-rounds.ts'
import { gatherBytes } from '../support/file-bytes.ts'
import { ClusterLoad } from '../support/chaos/cluster-load.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'
import { waitFor } from '../support/wait-for.ts'

const MIB = 2 ** 20
/** Changes that are acknowledged before the fault, and again after it. */
const CHANGES = 30

const cluster = useCluster(5)
const report = new ChaosRounds()
afterAll(() => console.log(`\n${report.table()}`))
const heal = (): Promise<void> => cluster().heal()

async function killLeaderUnder(load: ClusterLoad, random: Random): Promise<void> {
  await waitFor('changes', () => load.acknowledged() >= CHANGES)
  await sleep(below(random, 500))
  await (await cluster().leader()).kill()
  const before = load.acknowledged()
  await waitFor('changes under the next leader', () => load.acknowledged() >= before + CHANGES)
  await load.stop()
  await load.audit()
}

function countOf(load: ClusterLoad, kind: string, outcome: string): number {
  return load.recorder
    .operations()
    .filter(
      ({ op, output }) =>
        op === kind && output !== null && ('ok' in output ? 'ok' : output.error) === outcome,
    ).length
}

test('append, concat, truncate and replace stay linearizable when the leader is killed', async () => {
  const kinds = ['append', 'concat', 'truncate', 'replace'] as const
  const failures = await report.run(
    'kill the leader during splices',
    ROUNDS,
    async ({ round, random }) => {
      const mix = [
        'create',
        'create',
        'create',
        ...kinds,
        'append',
        'truncate',
        'read',
        'read',
        'read',
        'stat',
      ] as const
      await using load = new ClusterLoad(cluster(), { name: `splices/${round}`, clients: 6, random, mix })
      await waitFor('each operation to succeed', () => kinds.every(kind => countOf(load, kind, 'ok') > 0))
      await killLeaderUnder(load, random)
    },
    heal,
  )
  expect(failures).toEqual([])
})

test('concurrent creates of the same file have one winner when the leader is killed', async () => {
  const failures = await report.run(
    'kill the leader during racing creates',
    ROUNDS,
    async ({ round, random, took }) => {
      await using load = new ClusterLoad(cluster(), {
        name: `races/${round}`,
        clients: 8,
        random,
        files: 2,
        // The deletes start the next race.
        mix: ['create', 'create', 'create', 'read', 'read', 'delete'],
      })
      await killLeaderUnder(load, random)
      took('refused creates', countOf(load, 'create', 'ALREADY_EXISTS'))
      expect(countOf(load, 'create', 'ALREADY_EXISTS')).toBeGreaterThan(0)
    },
    heal,
  )
  expect(failures).toEqual([])
})

test('a paused put and a paused append complete after a rolling restart of all other peers', async () => {
  const failures = await report.run(
    'restart peers during a pause',
    Math.ceil(ROUNDS / 10),
    async ({ round, random }) => {
      const [writer, ...others] = shuffled(random, cluster().running())
      await using mesh = await cluster().connect(writer)
      const bytes = randomBytes(3 * MIB)
      const paths = [`/paused-put-${round}`, `/paused-append-${round}`] as const
      await mesh.fs.put(paths[1], '', { format: 'binary' })
      const sources = [new PassThrough(), new PassThrough()] as const
      const uploads = Promise.all([mesh.fs.put(paths[0], sources[0]), mesh.fs.append(paths[1], sources[1])])
      uploads.catch(() => {})
      for (const source of sources) source.write(bytes.subarray(0, 2 * MIB))
      await sleep(1.5 * FILE_DEFAULTS.pauseMs)
      for (const peer of others) {
        await peer.kill()
        await heal()
      }
      for (const source of sources) source.end(bytes.subarray(2 * MIB))
      for (const { degraded = 0 } of await uploads) expect(degraded).toBe(0)
      for (const path of paths) expect((await gatherBytes(mesh.fs.get(path))).equals(bytes)).toBe(true)
    },
    heal,
  )
  expect(failures).toEqual([])
})
