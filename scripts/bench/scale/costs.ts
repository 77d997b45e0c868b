import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { sleep } from '../../../src/base/index.ts'
import type { Mesh } from '../../../src/node/index.ts'
import { cpuSeconds, withWorkers, type BenchMesh } from '../bench-mesh.ts'
import { timeMs } from '../figures.ts'
import { treeSeconds } from '../peers/engine.ts'
import { mainThreadSeconds } from '../support/processor-time.ts'
import { trafficOf, type Traffic } from './traffic.ts'

const SETTLE_MS = 15_000
const IDLE_MS = 15_000
const DIRECTORIES = 200
const PARTITIONS = 200
const ROWS = 4_000_000
const KEYS = 1_000_003
const JOB_TIMEOUT_MS = 600_000

/** What is measured, with its unit. Processor times of work leave out what idle peers take meanwhile. */
const MESH_COSTS = {
  up: '`shoal up`, s',
  term: 'Raft term at the end',
  idle: 'idle peer with its worker, % of a core',
  sockets: 'idle peer, sockets',
  mkdir: 'mkdir, processor ms of the mesh',
  mkdirBusiest: 'mkdir, ms of the busiest main thread',
  pause: 'peer with its worker in the pause, % of a core',
  pauseSockets: 'peer after the pause, sockets',
  memory: 'peer with its worker at the end, MiB',
} as const

const SHUFFLE_COSTS = {
  peers: 'processor s of the peers',
  all: 'processor s with workers and client',
  elapsed: 'elapsed s',
  fetches: 'fetches',
  handshakes: 'handshakes',
} as const

export interface Cost {
  kind: keyof typeof MESH_COSTS | keyof typeof SHUFFLE_COSTS
  name: string
  value: number
}

/** In seconds. `all` includes workers and this client, and `busiest` is one main thread. */
type Spent = Record<'elapsed' | 'all' | 'peers' | 'busiest', number>

/**
 * Measures a mesh that has just started, and yields each cost as soon as it is known.
 * @param options.trafficFolder That of `countingBuild`.
 * @param options.pauseSeconds Before the third shuffle, which shows whether the peers have kept their connections.
 */
export async function* measureCosts(
  bench: BenchMesh,
  { trafficFolder, pauseSeconds }: { trafficFolder: string; pauseSeconds: number },
): AsyncGenerator<Cost> {
  const { mesh } = bench
  const pids = bench.peers.map(({ pid }) => pid)
  const coreShare = ({ all, elapsed }: Spent): number => (100 * all) / elapsed / pids.length
  const sockets = (): number => sum(pids.map(socketsOf)) / pids.length
  yield meshCost('up', bench.formedMs / 1_000)

  await sleep(SETTLE_MS)
  const early = await spentOn(pids, () => sleep(IDLE_MS))
  yield meshCost('idle', coreShare(early))
  yield meshCost('sockets', sockets())

  const writes = await spentOn(pids, async () => {
    for (let i = 0; i < DIRECTORIES; i++) await mesh.fs.mkdir(`/directory-${i}`)
  })
  const shuffle = async (value: number): Promise<Spent & Traffic> => {
    const before = await trafficOf(pids, trafficFolder)
    const spent = await spentOn(pids, () => checkedShuffle(mesh, value))
    const { fetches, handshakes } = await trafficOf(pids, trafficFolder)
    return { ...spent, fetches: fetches - before.fetches, handshakes: handshakes - before.handshakes }
  }
  const first = await shuffle(1)
  const warm = await shuffle(2)
  const pause = await spentOn(pids, () => sleep(1_000 * pauseSeconds))
  yield meshCost('pause', coreShare(pause))
  yield meshCost('pauseSockets', sockets())

  // A large mesh that has just started idles at up to twice its later rate.
  const idle = 1_000 * pauseSeconds >= IDLE_MS && coreShare(pause) < coreShare(early) ? pause : early
  yield meshCost('mkdir', (1_000 * beyond(idle, writes).all) / DIRECTORIES)
  yield meshCost('mkdirBusiest', (1_000 * writes.busiest) / DIRECTORIES)
  yield* shuffleCosts('first shuffle', beyond(idle, first))
  yield* shuffleCosts('warm shuffle', beyond(idle, warm))
  yield* shuffleCosts(`shuffle after a pause of ${pauseSeconds} s`, beyond(idle, await shuffle(3)))

  yield meshCost('memory', sum(pids.map(pid => withWorkers(pid, proportionalMib))) / pids.length)
  yield meshCost('term', (await mesh.status()).term)
}

function meshCost(kind: keyof typeof MESH_COSTS, value: number): Cost {
  return { kind, name: MESH_COSTS[kind], value }
}

function shuffleCosts(shuffle: string, measured: Spent & Traffic): Cost[] {
  const kinds = ['peers', 'all', 'elapsed', 'fetches', 'handshakes'] as const
  return kinds.map(kind => ({ kind, name: `${shuffle}, ${SHUFFLE_COSTS[kind]}`, value: measured[kind] }))
}

/** Subtracts the timers of idle peers, which take most of a core if 64 peers share a machine. */
function beyond<Work extends Spent>(idle: Spent, spent: Work): Work {
  const share = spent.elapsed / idle.elapsed
  return { ...spent, all: spent.all - share * idle.all, peers: spent.peers - share * idle.peers }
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

async function spentOn(pids: readonly number[], work: () => Promise<unknown>): Promise<Spent> {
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
