import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { tempFolder } from '../../../test/support/temp-folder.ts'
import { waitFor } from '../../../test/support/wait-for.ts'
import { BenchMesh, CHECKOUT, childrenOf, type Build } from '../bench-mesh.ts'
import { median, type Figures } from '../figures.ts'
import { settle } from '../network/settle.ts'
import { onRelease, type BaselineOptions } from '../releases/previous-release.ts'
import { SqlClient } from '../releases/sql-client.ts'

export interface TaskCostOptions extends BaselineOptions {
  baseline: boolean
  rounds: number
  sizes: number[]
}

const FILES_PER_PEER = 3
const WARM_UP_QUERIES = 10
const ROUND_QUERIES = 8
/** What a query leaves to be done afterwards is part of its cost. */
const SETTLE_MS = 1_200
const KINDS = ['request', 'message', 'file', 'statement']

/** Each run has another literal, so that nothing is reused. */
const QUERIES = {
  'one task': (run: number) => `select k from tiny where x + k < ${run}`,
  scan: (run: number) => `select k from tiny where x + k < ${run}`,
  shuffle: (run: number) => `select k, max(x) from tiny where x > ${run} group by 1`,
}
type Query = keyof typeof QUERIES

/** Processor time in ms by role, and the counts of `call-counter.ts`. */
type Usage = Record<string, number>

/**
 * The fixed cost of a task, from queries of 3,000 rows for each peer that are forced to spread over all peers. It needs Linux, but no
 * quiet machine: the figures are processor time and counts, less those of an idle mesh. Clients' calls are not counted.
 */
export async function taskCost(figures: Figures, options: TaskCostOptions): Promise<void> {
  for (const peers of options.sizes) {
    const compare = (builds: Build[]): Promise<void> => compareBuilds(figures, builds, peers, options.rounds)
    if (options.baseline) await onRelease(build => compare([CHECKOUT, build]), options.baselineCommit)
    else await compare([CHECKOUT])
  }
}

async function compareBuilds(
  figures: Figures,
  builds: Build[],
  peers: number,
  rounds: number,
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const sides: Side[] = []
  for (const build of builds) sides.push(await Side.start(build, peers, stack))
  const names = Object.keys(QUERIES) as Query[]
  for (const side of sides) for (const name of names) await side.run(name, WARM_UP_QUERIES)
  for (const side of sides) await side.measureIdle()
  for (let round = 0; round < rounds; round++)
    for (const name of names)
      for (const side of round % 2 ? sides.toReversed() : sides) await side.measure(name)
  for (const name of names) {
    const [ours = '', theirs] = await Promise.all(sides.map(side => side.describe(name)))
    figures.add({ name: `${peers} peers, ${name}`, value: ours, ...(theirs && { against: theirs }) })
    if (name === 'one task') continue
    const [ourMs = 0, theirMs] = await Promise.all(sides.map(side => side.furtherTaskMs(name)))
    figures.add({
      name: `${peers} peers, a further task of the ${name}`,
      value: `${ourMs.toFixed(1)} ms`,
      ...(theirMs && {
        against: `${theirMs.toFixed(1)} ms`,
        score: ourMs / theirMs,
        target: { atMost: 0.5 },
      }),
    })
  }
}

/** The mesh and the client of one build. */
class Side {
  readonly #bench: BenchMesh
  readonly #client: SqlClient
  readonly #countsFolder: string
  readonly #measured = new Map<Query, Usage[]>()
  #idlePerMs: Usage = {}
  #runs = 0

  private constructor(bench: BenchMesh, client: SqlClient, countsFolder: string) {
    this.#bench = bench
    this.#client = client
    this.#countsFolder = countsFolder
  }

  static async start(build: Build, peers: number, stack: AsyncDisposableStack): Promise<Side> {
    const { path } = stack.use(await tempFolder('counts'))
    const preload = `--import=${new URL('call-counter.ts', import.meta.url).href}`
    const env = { ...process.env, NODE_OPTIONS: preload, SHOAL_BENCH_COUNTS: path }
    const options = { peers, workers: 1, memory: '2gb', http: false, build: { ...build, env } }
    const bench = stack.use(await BenchMesh.start(options))
    const client = stack.use(await SqlClient.start(bench))
    for (let file = 0; file < FILES_PER_PEER * peers; file++) {
      const rows = `select (i % 200)::int k, hash(i, ${file})::double x from range(1000) r(i)`
      await client.call('execute', `${file === 0 ? 'create table tiny as' : 'insert into tiny'} ${rows}`)
    }
    await settle(bench.mesh)
    return new Side(bench, client, path)
  }

  async run(name: Query, count: number): Promise<void> {
    for (let at = 0; at < count; at++)
      await this.#client.call('collectTuned', QUERIES[name](this.#runs++), this.#tuningOf(name))
  }

  async measureIdle(): Promise<void> {
    await sleep(SETTLE_MS)
    const usage = await this.#usageOf(() => sleep(3 * SETTLE_MS))
    this.#idlePerMs = mapped(usage, value => value / usage['elapsed']!)
  }

  async measure(name: Query): Promise<void> {
    const usage = await this.#usageOf(() => this.run(name, ROUND_QUERIES))
    const net = mapped(usage, (value, key) => value - (this.#idlePerMs[key] ?? 0) * usage['elapsed']!)
    this.#measured.getOrInsert(name, []).push(mapped(net, value => value / ROUND_QUERIES))
  }

  async describe(name: Query): Promise<string> {
    const roles = ['client', 'peers', 'workers'].map(
      role => `${role} ${this.#median(name, `ms ${role}`).toFixed(0)}`,
    )
    const counts = KINDS.map(
      kind => `${this.#median(name, kind).toFixed(0)} ${kind === 'file' ? 'file call' : kind}s`,
    )
    return `${this.#median(name, 'ms').toFixed(0)} ms (${roles.join(', ')}), ${await this.#tasksOf(name)} tasks, ${counts.join(', ')}`
  }

  async furtherTaskMs(name: Query): Promise<number> {
    return (this.#median(name, 'ms') - this.#median('one task', 'ms')) / ((await this.#tasksOf(name)) - 1)
  }

  /** Of the sums of all entries whose names begin so. */
  #median(name: Query, prefix: string): number {
    const sumOf = (usage: Usage): number =>
      Object.entries(usage).reduce((sum, [key, value]) => sum + (key.startsWith(prefix) ? value : 0), 0)
    return median(this.#measured.get(name)!.map(sumOf))
  }

  #tasksOf(name: Query): Promise<number> {
    return this.#client.call('countTasks', QUERIES[name](0), this.#tuningOf(name))
  }

  #tuningOf(name: Query): object {
    const parts = name === 'one task' ? 1 : this.#bench.peers.length
    return { reuse: false, wholeBytes: 0, parts, network: true, mergeRows: 0 }
  }

  async #usageOf(work: () => Promise<void>): Promise<Usage> {
    const before = await this.#usage()
    await work()
    await sleep(SETTLE_MS)
    return mapped(await this.#usage(), (value, key) => value - (before[key] ?? 0))
  }

  async #usage(): Promise<Usage> {
    const peers = this.#bench.peers.map(({ pid }) => pid)
    const workers = peers.flatMap(childrenOf)
    const usage: Usage = {
      elapsed: performance.now(),
      'ms client': processorMs([this.#client.pid]),
      'ms peers': processorMs(peers),
      'ms workers': processorMs(workers),
    }
    for (const pid of [...peers, ...workers]) {
      const path = join(this.#countsFolder, String(pid))
      process.kill(pid, 'SIGUSR2')
      await waitFor('the counts of a process', () => existsSync(path))
      const counts: Usage = JSON.parse(readFileSync(path, 'utf8'))
      for (const [key, count] of Object.entries(counts)) usage[key] = (usage[key] ?? 0) + count
      rmSync(path)
    }
    return usage
  }
}

function mapped(usage: Usage, change: (value: number, key: string) => number): Usage {
  return Object.fromEntries(Object.entries(usage).map(([key, value]) => [key, change(value, key)]))
}

/** Of the living threads. The totals of a process have a resolution of 10 ms, which is more than a task's share. */
function processorMs(pids: readonly number[]): number {
  const threads = pids.flatMap(pid =>
    readdirSync(`/proc/${pid}/task`).map(thread => `/proc/${pid}/task/${thread}`),
  )
  return threads.reduce(
    (sum, path) => sum + Number.parseInt(readFileSync(`${path}/schedstat`, 'utf8'), 10) / 1e6,
    0,
  )
}
