import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { sleep } from '../../../src/base/index.ts'
import type { Mesh } from '../../../src/node/index.ts'
import { cpuSeconds, withWorkers, type BenchMesh } from '../bench-mesh.ts'
import { timeMs } from '../figures.ts'
import { treeSeconds } from '../peers/engine.ts'
import { mainThreadSeconds } from '../support/processor-time.ts'

const SETTLE_MS = 15_000
const IDLE_MS = 15_000
const DIRECTORIES = 200
const PARTITIONS = 200
const ROWS = 4_000_000
const KEYS = 1_000_003
const JOB_TIMEOUT_MS = 600_000

/** What is measured, with its unit. */
export const COST_NAMES = {
  up: '`shoal up`, s',
  term: 'Raft term at the end',
  idle: 'idle peer with its worker, % of a core',
  sockets: 'idle peer, sockets',
  mkdir: 'mkdir, processor ms of the mesh',
  mkdirBusiest: 'mkdir, ms of the busiest main thread',
  firstShuffle: 'first shuffle, processor s of the peers',
  shuffle: 'warm shuffle, processor s of the peers',
  memory: 'peer with its worker at the end, MiB',
} as const

export type Cost = keyof typeof COST_NAMES

/** Measures a mesh that has just started, and yields each cost as soon as it is known. */
export async function* measureCosts(bench: BenchMesh): AsyncGenerator<[Cost, number]> {
  const { mesh } = bench
  const pids = bench.peers.map(({ pid }) => pid)
  yield ['up', bench.formedMs / 1_000]

  await sleep(SETTLE_MS)
  const idle = await spentOn(pids, () => sleep(IDLE_MS))
  yield ['idle', (100 * idle.all) / idle.elapsed / pids.length]
  yield ['sockets', sum(pids.map(socketsOf)) / pids.length]

  const writes = await spentOn(pids, async () => {
    for (let i = 0; i < DIRECTORIES; i++) await mesh.fs.mkdir(`/directory-${i}`)
  })
  yield ['mkdir', (1_000 * writes.all) / DIRECTORIES]
  yield ['mkdirBusiest', (1_000 * writes.busiest) / DIRECTORIES]

  yield ['firstShuffle', (await spentOn(pids, () => checkedShuffle(mesh, 1))).peers]
  yield ['shuffle', (await spentOn(pids, () => checkedShuffle(mesh, 2))).peers]
  yield ['memory', sum(pids.map(pid => withWorkers(pid, proportionalMib))) / pids.length]
  yield ['term', (await mesh.status()).term]
}

/** An all-to-all shuffle. Each `value` makes a different one, so that no map output is reused. @throws if it is wrong */
export async function checkedShuffle(mesh: Mesh, value: number): Promise<void> {
  const total = await mesh
    .range(0, ROWS, 1, PARTITIONS)
    .map((n): [string, number] => [`k${(n * 7_919) % KEYS}`, value])
    .reduceByKey((a, b) => a + b, PARTITIONS)
    .map(([, keyTotal]) => keyTotal + 1)
    .sum({ signal: AbortSignal.timeout(JOB_TIMEOUT_MS) })
  if (total !== ROWS * value + KEYS) throw new Error(`the shuffle gave ${total}, not ${ROWS * value + KEYS}`)
}

/** In seconds. `all` includes workers and this client, and `busiest` is one main thread. */
async function spentOn(
  pids: readonly number[],
  work: () => Promise<unknown>,
): Promise<Record<'elapsed' | 'all' | 'peers' | 'busiest', number>> {
  const read = () => ({
    all: sum(pids.map(treeSeconds)) + cpuSeconds(process.pid),
    peers: sum(pids.map(pid => cpuSeconds(pid))),
    main: pids.map(mainThreadSeconds),
  })
  const before = read()
  const elapsed = (await timeMs(work)) / 1_000
  const after = read()
  const busiest = Math.max(...after.main.map((seconds, i) => seconds - (before.main[i] ?? 0)))
  return { elapsed, all: after.all - before.all, peers: after.peers - before.peers, busiest }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function socketsOf(pid: number): number {
  return readdirSync(`/proc/${pid}/fd`).filter(fd => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${fd}`).startsWith('socket:')
    } catch {
      // It was closed meanwhile.
      return false
    }
  }).length
}

/** Shared pages count in proportion, so the figures of many processes add up. */
function proportionalMib(pid: number): number {
  return Number(/^Pss:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8'))?.[1] ?? 0) / 1_024
}
