import { inspect, isDeepStrictEqual } from 'node:util'
import { ms, type Figures } from '../figures.ts'
import { difference } from '../tpch/judge.ts'
import type { Contender, Measurement } from './contender.ts'
import { inputsOf, tpchJobs, type Job } from './jobs.ts'
import type { DataOptions } from './inputs.ts'

/** These queries of TPC-H run unmeasured on new meshes, as far as their tables are loaded. */
const WARM_UP = [1, 3, 5, 13]
const WIDTHS = [30, 26, 9, 8, 5, 5, 9, 9, 6]

export interface ContestOptions {
  /** Prints when each step ran. */
  steps?: boolean
  /** Prints each query's analyzed plan, from another run. */
  explain?: boolean
}

/** A job, or the total of several. */
export interface Result {
  name: string
  /** In the order of the contenders. */
  costs: Cost[]
}

export type Cost = Pick<
  Measurement,
  'tookMs' | 'processorMs' | 'clientMs' | 'availableMs' | 'sentBytes' | 'tasks'
>

/** Loads what the jobs need. */
export async function prepare(contenders: readonly Contender[], jobs: readonly Job[]): Promise<void> {
  for (const contender of contenders) {
    console.log(`  preparing ${contender.name}`)
    await contender.prepare(inputsOf(jobs))
  }
}

export async function warmUp(
  contenders: readonly Contender[],
  jobs: readonly Job[],
  data: DataOptions,
): Promise<void> {
  const loaded = new Set(inputsOf(jobs).map(({ path }) => path))
  for (const { query, inputs } of await tpchJobs(data, { questions: WARM_UP })) {
    if (query === undefined || !inputs.every(({ path }) => loaded.has(path))) continue
    for (const contender of contenders) await contender.ask({ kind: 'query', ...query })
  }
}

/**
 * Runs each job once on each contender in turn, because the speed of a host drifts. Speedup and work are relative to the
 * first contender. A different answer sets the exit code.
 */
export async function contest(
  figures: Figures,
  title: string,
  contenders: readonly Contender[],
  jobs: readonly Job[],
  options: ContestOptions = {},
): Promise<Result[]> {
  console.log()
  printRow([title, '', 'elapsed', 'speedup', 'work', 'busy', 'client', 'sent', 'tasks'])
  const results: Result[] = []
  const differing: string[] = []
  for (const [index, job] of jobs.entries()) {
    const runs = new Map<Contender, Measurement>()
    // The contenders take turns to go first, because the next one meets the background work of the one before.
    for (const contender of index % 2 === 0 ? contenders : contenders.toReversed())
      runs.set(contender, await job.run(contender))
    const costs = contenders.map(contender => runs.get(contender)!)
    results.push({ name: job.name, costs })
    printResult(contenders, { name: job.name, costs })
    const fault = costs.map(each => faultOf(each, costs[0]!)).find(Boolean)
    if (fault !== undefined) {
      differing.push(job.name)
      console.log(`  ${job.name} has different answers: ${fault}`)
    }
    for (const contender of contenders) await printDetails(job, contender, runs.get(contender)!, options)
  }
  for (const total of totalsOf(results)) printResult(contenders, total)
  console.log()
  if (differing.length > 0) process.exitCode = 1
  if (contenders.length > 1)
    addCount(figures, `${title}, jobs with different answers`, differing, jobs.length)
  return results
}

/** A figure for jobs of which there should be none. */
export function addCount(figures: Figures, name: string, failed: readonly string[], all: number): void {
  const value = [`${failed.length} of ${all}`, ...failed].join(', ')
  figures.add({ name, value, score: failed.length, target: { atMost: 0 } })
}

export function groupOf({ name }: Pick<Result, 'name'>): string {
  return name.slice(0, name.indexOf('/'))
}

/** A result named `GROUP/total` for each suite of queries. */
export function totalsOf(results: readonly Result[]): Result[] {
  return ['tpch', 'tpcds', 'analytics'].flatMap(group => {
    const members = results.filter(result => groupOf(result) === group)
    const [first] = members
    if (first === undefined) return []
    const costs = first.costs.map((_, contender): Cost => {
      const sum = (key: keyof Cost): number =>
        members.reduce((all, each) => all + each.costs[contender]![key], 0)
      return {
        tookMs: sum('tookMs'),
        processorMs: sum('processorMs'),
        clientMs: sum('clientMs'),
        availableMs: sum('availableMs'),
        sentBytes: sum('sentBytes'),
        tasks: sum('tasks'),
      }
    })
    return [{ name: `${group}/total`, costs }]
  })
}

/** How two answers differ, if they do. */
export function faultOf(given: Measurement, wanted: Measurement): string | undefined {
  // Some queries of TPC-DS leave the order of ties open.
  if (given.rows !== undefined && wanted.rows !== undefined)
    return difference(given.rows, wanted.rows) && difference(given.rows, wanted.rows, { isOrdered: false })
  if (isDeepStrictEqual(given.value, wanted.value)) return undefined
  return [given, wanted].map(({ value }) => inspect(value, { maxArrayLength: 5 })).join(' instead of ')
}

function printResult(contenders: readonly Contender[], { name, costs }: Result): void {
  const base = costs[0]!
  for (const [at, { tookMs, processorMs, clientMs, availableMs, sentBytes, tasks }] of costs.entries()) {
    const isCounted = processorMs > 0
    printRow([
      at === 0 ? name : '',
      contenders[at]!.name,
      ms(tookMs),
      at > 0 ? (base.tookMs / tookMs).toFixed(2) : '',
      at > 0 && isCounted ? (processorMs / base.processorMs).toFixed(2) : '',
      isCounted ? `${Math.round((100 * processorMs) / availableMs)} %` : '',
      isCounted ? ms(clientMs) : '',
      `${(sentBytes / 1e6).toFixed(1)} MB`,
      String(tasks),
    ])
  }
}

/** Only this checkout's are of interest. */
async function printDetails(
  { query }: Job,
  contender: Contender,
  { steps }: Measurement,
  options: ContestOptions,
): Promise<void> {
  if (contender.setup.program !== undefined) return
  for (const { name, startMs, endMs } of options.steps ? steps : [])
    console.log(`      at ${ms(startMs).padStart(8)} for ${ms(endMs - startMs).padStart(8)}  ${name}`)
  if (!options.explain || query === undefined) return
  const { value } = await contender.ask({ kind: 'explain', ...query })
  console.log(String(value).replaceAll(/^/gm, '      '))
}

function printRow(cells: readonly string[]): void {
  const padded = cells.map((cell, at) => (at < 2 ? cell.padEnd(WIDTHS[at]!) : cell.padStart(WIDTHS[at]!)))
  console.log(`  ${padded.join(' ')}`)
}
