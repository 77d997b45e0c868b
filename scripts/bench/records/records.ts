import { CHECKOUT, type Build } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import type { Contender, Engine } from '../peers/engine.ts'
import { compare, firstAndWarm, NOISE } from '../peers/peers.ts'
import { RUNS, SHOAL, type Result } from '../peers/report.ts'
import { Trial } from '../peers/trial.ts'
import { onRelease, PREVIOUS_RELEASE } from '../throughput/against-release.ts'
import { plainNode, shoal, sqlEngines } from './engines.ts'
import { RECORD_JOB_NAMES, RECORD_JOBS, type RecordJobName, type RecordOrder } from './jobs.ts'
import { RecordFiles } from './record-files.ts'
import { recordReport } from './report.ts'
import { isNested, SHAPES, type ShapeName } from './shapes.ts'

export interface RecordsOptions {
  shapes: ShapeName[]
  rows: number[]
  jobs: string[]
  engines: string[]
  rounds: number
  /** Whether each job gets newly started engines. */
  restart: boolean
}

const RELEASE_NAME = `Shoal ${PREVIOUS_RELEASE.version}`

/** Runs jobs on ordinary objects in Shoal, in the previous release, and in other engines. */
export async function records(figures: Figures, options: RecordsOptions): Promise<void> {
  if (!options.engines.includes('release')) return await allShapes(figures, options)
  await onRelease(release => allShapes(figures, options, release), PREVIOUS_RELEASE)
}

async function allShapes(figures: Figures, options: RecordsOptions, release?: Build): Promise<void> {
  const contenders = [
    shoal(SHOAL, CHECKOUT),
    ...(release === undefined ? [] : [shoal(RELEASE_NAME, release)]),
    ...(options.engines.includes('node') ? [plainNode] : []),
    ...sqlEngines(options.engines),
  ]
  for (const shape of options.shapes) {
    // CSV has no nested values.
    const jobs = RECORD_JOB_NAMES.filter(
      job => options.jobs.includes(job) && !(isNested(shape) && job.startsWith('csv-')),
    )
    let firstSize: Result[] | undefined
    for (const size of options.rows) {
      const rows = Math.ceil(size * SHAPES[shape].rowFactor)
      const label = `${rows.toLocaleString('en')} ${shape} records`
      console.log(`  ${label}`)
      const results = await allJobs(contenders, { shape, rows, jobs }, options)
      for (const [at, result] of results.entries())
        addFigures(figures, `${jobs[at]}, ${label}`, result, firstSize?.[at])
      firstSize ??= results
      const engines = options.restart ? '' : ' Engines are not restarted, so first runs follow other jobs.'
      console.log(`\n${label}.${engines}\n\n${recordReport(results, RELEASE_NAME)}\n`)
    }
  }
}

async function allJobs(
  all: readonly Contender<RecordOrder>[],
  { shape, rows, jobs }: { shape: ShapeName; rows: number; jobs: readonly RecordJobName[] },
  { rounds, restart }: RecordsOptions,
): Promise<Result[]> {
  await using files = new RecordFiles(shape, rows)
  await using running = new AsyncDisposableStack()
  const contenders = restart ? all : all.map(contender => keptRunning(contender, running))
  const results: Result[] = []
  for (const job of jobs) {
    const { title } = RECORD_JOBS[job]
    console.log(`  ${title}`)
    const able = contenders.filter(contender => contender.jobs?.includes(job) ?? true)
    const costs = await firstAndWarm(able, new Trial(await files.orderOf(job)), rounds)
    results.push({ title, rows, costs })
  }
  return results
}

/** A contender whose engine starts once, and ends with `running`. */
function keptRunning(
  contender: Contender<RecordOrder>,
  running: AsyncDisposableStack,
): Contender<RecordOrder> {
  let engine: Engine<RecordOrder> | undefined
  return {
    ...contender,
    startsOnce: true,
    async start() {
      engine ??= running.use(await contender.start())
      return { ...engine, async [Symbol.asyncDispose]() {} }
    },
  }
}

/** @param base The same job at the first size of `--rows`. A row should cost no more than it did there. */
function addFigures(figures: Figures, name: string, result: Result, base?: Result): void {
  const ours = result.costs.get(SHOAL)!
  const theirs = result.costs.get(RELEASE_NAME)
  if (theirs !== undefined)
    for (const run of RUNS)
      compare(figures, `${name}, ${run} run against ${RELEASE_NAME}`, ours[run], theirs[run], NOISE)
  if (base === undefined) return
  const times = result.rows / base.rows
  const { processorSeconds, wallSeconds } = base.costs.get(SHOAL)!.warm
  const scaled = { processorSeconds: processorSeconds * times, wallSeconds: wallSeconds * times }
  compare(figures, `${name}, warm run against ${times} × the first size`, ours.warm, scaled, NOISE)
}
