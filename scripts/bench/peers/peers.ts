import assert from 'node:assert/strict'
import { median, type Figures } from '../figures.ts'
import type { Cost, Engine, Turn } from './engine.ts'
import { startNode, startOther } from './other-engine.ts'
import { RELEASE, releasedShoal } from './released-engine.ts'
import { PEERS, startShoal } from './shoal-engine.ts'
import { WORKLOADS, writeInputs, type JobName, type Order } from './workloads.ts'

export interface PeersOptions {
  jobs: JobName[]
  engines: string[]
  /** Of the sizes in workloads.ts. */
  part: number
  rounds: number
}

/** Sums of fractions in another order differ in their last digits. */
const TOLERANCE = 1e-8
/** The largest data of `growth` is that of `peers`. */
const GROWTH = [0.1, 0.3, 1]
const WORKERS = [1, 2, 4]
/** Two measurements of the same differ by up to this factor. */
const NOISE = 1.15

/** A first run may cost so many times that of the release. */
const FIRST_RUN_MAX = 1.2

export async function peers(figures: Figures, options: PeersOptions): Promise<void> {
  await warmRuns(figures, options)
  await firstRuns(figures, options)
}

/** Runs each job as the first of a new mesh, in the last release and in this checkout. */
async function firstRuns(figures: Figures, options: PeersOptions): Promise<void> {
  await using release = await releasedShoal()
  const engines = [release.start, startShoal].map((start, i): Engine => ({
    name: i === 0 ? RELEASE.version : 'shoal',
    isCold: true,
    async run(order) {
      await using engine = await start(1)
      return await engine.run(order)
    },
    async [Symbol.asyncDispose]() {},
  }))
  const columns = engines.map(({ name }) => `${name}, first run`)
  const jobs = options.jobs.filter(job => release.jobs.includes(job))
  for (const [job, [before, now]] of await table(jobs, columns, each => contest(engines, each, options)))
    compare(figures, `${job}, first run against ${RELEASE.version}`, now!, before!, FIRST_RUN_MAX)
}

/** Runs each job in plain Node, in Shoal, and in the other engines that are installed. */
async function warmRuns(figures: Figures, options: PeersOptions): Promise<void> {
  await using running = new AsyncDisposableStack()
  const engines = [running.use(await startNode()), running.use(await startShoal(1))]
  for (const name of options.engines.filter(each => each !== 'node')) {
    const engine = running.use(await startOther(name, PEERS))
    if (engine !== undefined) engines.push(engine)
  }
  const names = engines.map(({ name }) => name)
  const results = await table(options.jobs, names, job => contest(engines, job, options))
  for (const [job, [node, shoal]] of results) {
    compare(figures, `${job}, against plain Node`, shoal!, node!, WORKLOADS[job].target)
  }
}

/** Runs each job over 1, 3 and 10 times the data. Costs are those of a tenth of the largest. */
export async function growth(figures: Figures, options: PeersOptions): Promise<void> {
  await using shoal = await startShoal(1)
  await series(figures, options.jobs, ['1 ×', '3 ×', '10 ×'], async job => {
    const costs: Cost[] = []
    // The largest comes first, so that the smallest does not pay for cold code.
    for (const part of GROWTH.toReversed()) {
      const [cost] = await contest([shoal], job, { ...options, part: options.part * part })
      const times = part / GROWTH[0]!
      costs.unshift({
        processorSeconds: cost!.processorSeconds / times,
        wallSeconds: cost!.wallSeconds / times,
      })
    }
    return costs
  })
}

/** Runs each job on peers with 1, 2 and 4 workers, with a partition for each worker of the largest mesh. */
export async function cores(figures: Figures, options: PeersOptions): Promise<void> {
  await using running = new AsyncDisposableStack()
  const meshes: Engine[] = []
  for (const workers of WORKERS) meshes.push(running.use(await startShoal(workers)))
  const partitions = PEERS * Math.max(...WORKERS)
  await series(figures, options.jobs, ['1 worker', '2 workers', '4 workers'], job =>
    contest(meshes, job, options, partitions),
  )
}

/** Prints costs that should not rise from the first column to the last. */
async function series(
  figures: Figures,
  jobs: readonly JobName[],
  columns: readonly string[],
  costsOf: (job: JobName) => Promise<Cost[]>,
): Promise<void> {
  for (const [job, costs] of await table(jobs, columns, costsOf)) {
    compare(figures, `${job}, ${columns.at(-1)} against ${columns[0]}`, costs.at(-1)!, costs[0]!, NOISE)
  }
}

/** Has the engines take turns, and compares every answer with the first. Gives the median cost of each. */
async function contest(
  engines: readonly Engine[],
  job: JobName,
  { part, rounds }: PeersOptions,
  partitions?: number,
): Promise<Cost[]> {
  using files = new DisposableStack()
  const size = Math.ceil(WORKLOADS[job].size * part)
  const order: Order = {
    job,
    size,
    inputs: await writeInputs(job, size, files),
    output: '/sorted',
    partitions,
  }
  const turns = engines.map((): Turn[] => [])
  let expected: number[] | undefined
  for (let round = engines.every(({ isCold }) => isCold) ? 1 : 0; round < rounds + 1; round++) {
    for (const [i, engine] of engines.entries()) {
      const turn = await engine.run(order)
      expected ??= turn.answer
      assert.ok(
        agrees(turn.answer, expected),
        `${job}: ${engine.name} says ${turn.answer.join()}, not ${expected.join()}`,
      )
      if (round > 0) turns[i]!.push(turn)
    }
  }
  return turns.map(each => ({
    processorSeconds: median(each.map(turn => turn.processorSeconds)),
    wallSeconds: median(each.map(turn => turn.wallSeconds)),
  }))
}

function agrees(answer: readonly number[], expected: readonly number[]): boolean {
  const isNear = (number: number, i: number): boolean =>
    Number.isSafeInteger(number) ? answer[i] === number : Math.abs(answer[i]! / number - 1) < TOLERANCE
  return answer.length === expected.length && expected.every(isNear)
}

/** Prints a table in Markdown, each row when it is measured. */
async function table(
  jobs: readonly JobName[],
  columns: readonly string[],
  costsOf: (job: JobName) => Promise<Cost[]>,
): Promise<Map<JobName, Cost[]>> {
  console.log('\nProcessor time where the first column has 1 (seconds of processor / seconds on the clock)\n')
  console.log(`| job | ${columns.join(' | ')} |\n|${' --- |'.repeat(columns.length + 1)}`)
  const rows = new Map<JobName, Cost[]>()
  for (const job of jobs) {
    const costs = await costsOf(job)
    const cells = costs.map(
      ({ processorSeconds: spent, wallSeconds: took }) =>
        `${(spent / costs[0]!.processorSeconds).toFixed(2)} (${spent.toFixed(2)} / ${took.toFixed(2)})`,
    )
    console.log(`| ${job} | ${cells.join(' | ')} |`)
    rows.set(job, costs)
  }
  return rows
}

function compare(figures: Figures, name: string, cost: Cost, base: Cost, atMost: number): void {
  figures.add({
    name: `${name}: processor time`,
    value: `${cost.processorSeconds.toFixed(2)} s`,
    against: `${base.processorSeconds.toFixed(2)} s`,
    score: cost.processorSeconds / base.processorSeconds,
    target: { atMost },
  })
}
