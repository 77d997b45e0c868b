import { median, type Figures } from '../figures.ts'
import type { Contender, Cost, Engine } from './engine.ts'
import { plainNode, PYTHON_ENGINES, pythonEngines } from './other-engine.ts'
import { RELEASE_NAME } from '../releases/previous-release.ts'
import { releasedShoal } from './released-engine.ts'
import { NODE, report, SHOAL, table, type Result } from './report.ts'
import { PEERS, startShoal } from './shoal-engine.ts'
import { Trial } from './trial.ts'
import { JOB_NAMES, WORKLOADS, type JobName } from './workloads.ts'

/** What `peers` can compare with, beside plain Node. */
export const RIVALS = [...PYTHON_ENGINES.map(({ id }) => id), 'release']

export interface PeersOptions {
  /** May name jobs of other benchmarks too. */
  jobs: string[]
  engines: string[]
  /** Of the sizes in workloads.ts. */
  part: number
  rounds: number
}

/** The largest data of `growth` is that of `peers`. */
const GROWTH = [0.1, 0.3, 1]
const WORKERS = [1, 2, 4]
/** Two measurements of the same differ by up to this factor. */
export const NOISE = 1.15

/** The highest allowed ratio of a first run to that of the release. */
const FIRST_RUN_MAX = 1.2

/** Runs each job in plain Node, in Shoal, in its previous release, and in the other engines that are installed. */
export async function peers(figures: Figures, options: PeersOptions): Promise<void> {
  await using release = options.engines.includes('release') ? await releasedShoal() : undefined
  const all: Contender[] = [
    plainNode,
    { name: SHOAL, start: () => startShoal(1) },
    ...pythonEngines(options.engines, PEERS),
    ...(release === undefined ? [] : [release]),
  ]
  const results: Result[] = []
  for (const job of chosenJobs(options)) {
    const { title, target } = WORKLOADS[job]
    console.log(`  ${title}`)
    using trial = await Trial.prepare(job, options.part)
    const contenders = all.filter(({ jobs }) => jobs?.includes(job) ?? true)
    const costs = await firstAndWarm(contenders, trial, options.rounds)
    results.push({ title, rows: trial.order.size, costs })
    const [shoal, node, before] = [costs.get(SHOAL)!, costs.get(NODE)!, costs.get(RELEASE_NAME)]
    if (target !== undefined)
      compare(figures, `${job}, warm run against ${NODE}`, shoal.warm, node.warm, target)
    if (before !== undefined)
      compare(figures, `${job}, first run against ${RELEASE_NAME}`, shoal.first, before.first, FIRST_RUN_MAX)
  }
  console.log(`\n${report(results)}`)
}

function chosenJobs({ jobs }: PeersOptions): JobName[] {
  return JOB_NAMES.filter(job => jobs.includes(job))
}

/** A first run is the first job of a new engine, without its start. Warm runs follow the last of them. Engines take turns. */
export async function firstAndWarm<O extends { job: string }>(
  contenders: readonly Contender<O>[],
  trial: Trial<O>,
  rounds: number,
): Promise<Result['costs']> {
  await using running = new AsyncDisposableStack()
  const entries = contenders.map((contender): Entry<O> => ({ contender, first: [], warm: [] }))
  for (let round = 1; round <= rounds; round++) {
    for (const entry of entries.filter(({ engine }) => engine === undefined)) {
      await using started = new AsyncDisposableStack()
      const engine = started.use(await entry.contender.start())
      entry.first.push(await trial.run(engine))
      if (round < rounds && !entry.contender.startsOnce) continue
      entry.engine = engine
      running.use(started.move())
    }
  }
  for (let round = 1; round <= rounds; round++) {
    for (const { engine, warm } of entries) warm.push(await trial.run(engine!))
  }
  for (const { engine, first, warm } of entries)
    console.log(
      `    ${engine!.name}: first ${first.map(seconds).join(', ')}; warm ${warm.map(seconds).join(', ')}`,
    )
  return new Map(
    entries.map(({ contender, first, warm }) => [
      contender.name,
      { first: medianOf(first), warm: medianOf(warm) },
    ]),
  )
}

interface Entry<O> {
  contender: Contender<O>
  /** The one that stays for the warm runs. */
  engine?: Engine<O>
  first: Cost[]
  warm: Cost[]
}

function seconds({ processorSeconds, wallSeconds }: Cost): string {
  return `${processorSeconds.toFixed(2)} s (elapsed ${wallSeconds.toFixed(2)} s)`
}

/** Runs each job over 1, 3 and 10 times the data. Costs are those of a tenth of the largest. */
export async function growth(figures: Figures, options: PeersOptions): Promise<void> {
  await using shoal = await startShoal(1)
  await series(figures, chosenJobs(options), ['1 ×', '3 ×', '10 ×'], async job => {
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
  await series(figures, chosenJobs(options), ['1 worker', '2 workers', '4 workers'], job =>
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
  const rows: string[][] = []
  for (const job of jobs) {
    const costs = await costsOf(job)
    compare(figures, `${job}, ${columns.at(-1)} against ${columns[0]}`, costs.at(-1)!, costs[0]!, NOISE)
    const ratios = costs.map(({ processorSeconds }) => processorSeconds / costs[0]!.processorSeconds)
    rows.push([WORKLOADS[job].title, ...ratios.map(ratio => ratio.toFixed(2))])
  }
  console.log(`\nProcessor time, relative to the first column.\n\n${table(['job', ...columns], rows)}`)
}

/** The median cost of each engine's warm runs. They take turns. */
async function contest(
  engines: readonly Engine[],
  job: JobName,
  { part, rounds }: PeersOptions,
  partitions?: number,
): Promise<Cost[]> {
  using trial = await Trial.prepare(job, part, partitions)
  const costs = engines.map((): Cost[] => [])
  for (let round = 0; round <= rounds; round++) {
    for (const [i, engine] of engines.entries()) costs[i]!.push(await trial.run(engine))
  }
  return costs.map(each => medianOf(each.slice(1)))
}

function medianOf(costs: readonly Cost[]): Cost {
  return {
    processorSeconds: median(costs.map(cost => cost.processorSeconds)),
    wallSeconds: median(costs.map(cost => cost.wallSeconds)),
  }
}

export function compare(figures: Figures, name: string, cost: Cost, base: Cost, atMost: number): void {
  figures.add({
    name: `${name}: processor time`,
    value: `${cost.processorSeconds.toFixed(2)} s`,
    against: `${base.processorSeconds.toFixed(2)} s`,
    score: cost.processorSeconds / base.processorSeconds,
    target: { atMost },
  })
}
