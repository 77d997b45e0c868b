import { CHECKOUT, type Build } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import type { Contender, Engine } from '../peers/engine.ts'
import { compare, firstAndWarm, NOISE } from '../peers/peers.ts'
import { RUNS, SHOAL, type Result } from '../peers/report.ts'
import { Trial } from '../peers/trial.ts'
import { onRelease, RELEASE_NAME } from '../releases/previous-release.ts'
import { plainNode, shoal, shoalVariant, sparkRdds, sqlEngines, VARIANTS } from './engines.ts'
import { everyday, type EverydayOptions } from './everyday.ts'
import {
  RECORD_JOBS,
  SHAPE_JOB_NAMES,
  SMALL_JOB_NAMES,
  WIDE_TABLE_JOB_NAMES,
  WIDE_TEXT_JOB_NAMES,
  type RecordJobName,
  type RecordOrder,
} from './jobs.ts'
import { RecordFiles } from './record-files.ts'
import { recordReport } from './report.ts'
import { isNested, SHAPES, type ShapeName } from './shapes.ts'

export interface RecordsOptions extends EverydayOptions {
  shapes: ShapeName[]
  rows: number[]
  /** Scales the rows of the wide programs. */
  part: number
  jobs: string[]
  engines: string[]
  rounds: number
  /** Whether each job gets newly started engines. */
  restart: boolean
}

/** The highest allowed ratio of a wide program as written to its form by hand. */
const BY_HAND_MAX = 1.2

/** Jobs that share their input files. */
interface JobGroup {
  shape: ShapeName
  rows: number
  jobs: readonly RecordJobName[]
}

/** Runs jobs on ordinary objects in Shoal, in the previous release, and in other engines. */
export async function records(figures: Figures, options: RecordsOptions): Promise<void> {
  await everyday(figures, options)
  if (!options.engines.includes('release')) return await allShapes(figures, options)
  await onRelease(release => allShapes(figures, options, release))
}

async function allShapes(figures: Figures, options: RecordsOptions, release?: Build): Promise<void> {
  const contenders = [
    shoal(SHOAL, CHECKOUT),
    ...(['unoptimized', 'by-hand'] as const).filter(id => options.engines.includes(id)).map(shoalVariant),
    ...(release === undefined ? [] : [shoal(RELEASE_NAME, release)]),
    ...(options.engines.includes('node') ? [plainNode] : []),
    ...sqlEngines(options.engines),
    ...sparkRdds(options.engines),
  ]
  async function run({ shape, rows, jobs: all }: JobGroup, firstSize?: Result[]): Promise<Result[]> {
    const jobs = all.filter(job => options.jobs.includes(job))
    if (jobs.length === 0) return []
    const label = `${rows.toLocaleString('en')} ${shape} records`
    console.log(`  ${label}`)
    const results = await allJobs(contenders, { shape, rows, jobs }, options)
    for (const [at, result] of results.entries())
      addFigures(figures, jobs[at]!, label, result, firstSize?.[at])
    const engines = options.restart ? '' : ' Engines are not restarted, so first runs follow other jobs.'
    console.log(`\n${label}.${engines}\n\n${recordReport(results, [VARIANTS['by-hand'], RELEASE_NAME])}\n`)
    return results
  }
  for (const shape of options.shapes) {
    // CSV has no nested values.
    const jobs = SHAPE_JOB_NAMES.filter(job => !(isNested(shape) && job.startsWith('csv-')))
    let firstSize: Result[] | undefined
    for (const size of options.rows) {
      const results = await run({ shape, rows: Math.ceil(size * SHAPES[shape].rowFactor), jobs }, firstSize)
      firstSize ??= results
    }
  }
  await run({ shape: 'daily', rows: Math.ceil(600_000 * options.part), jobs: WIDE_TABLE_JOB_NAMES })
  await run({ shape: 'daily', rows: Math.ceil(200_000 * options.part), jobs: WIDE_TEXT_JOB_NAMES })
  await run({ shape: 'flat', rows: 1_000, jobs: SMALL_JOB_NAMES })
}

async function allJobs(
  all: readonly Contender<RecordOrder>[],
  { shape, rows, jobs }: JobGroup,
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
function addFigures(
  figures: Figures,
  job: RecordJobName,
  label: string,
  result: Result,
  base?: Result,
): void {
  const name = `${job}, ${label}`
  const ours = result.costs.get(SHOAL)!
  const targets = { [RELEASE_NAME]: NOISE, [VARIANTS['by-hand']]: BY_HAND_MAX }
  for (const [rival, atMost] of Object.entries(targets)) {
    const theirs = result.costs.get(rival)
    if (theirs === undefined) continue
    for (const run of RUNS)
      compare(figures, `${name}, ${run} run against ${rival}`, ours[run], theirs[run], atMost)
  }
  if (base === undefined) return
  const times = result.rows / base.rows
  const { processorSeconds, wallSeconds } = base.costs.get(SHOAL)!.warm
  const scaled = { processorSeconds: processorSeconds * times, wallSeconds: wallSeconds * times }
  compare(figures, `${name}, warm run against ${times} × the first size`, ours.warm, scaled, NOISE)
}
