/**
 * The rows that the plans of TPC-H build and fetch over all their tasks, on 8 peers of 16 workers. The eight peers really
 * have one worker each, but their clients plan for sixteen. So the queries run with all their tasks, and the counts are
 * those of real steps.
 */
import type { QueryStep } from '../../../src/rdd/plan/traces/query-trace.ts'
import type { Figures } from '../figures.ts'
import { Lab } from '../network/lab.ts'
import type { BaselineOptions } from '../releases/previous-release.ts'
import { Contender, type Measurement } from './contender.ts'
import { addCount, faultOf, prepare } from './contest.ts'
import { tpchJobs, type Selection } from './jobs.ts'
import { THIS_CHECKOUT, Workspace } from './workspace.ts'

const MESH = { machines: 8, workers: 1, plannedWorkers: 16 } as const

/** The operations of a step that build hash tables of its inputs. */
const JOINING = new Set(['join', 'subquery'])

interface PlanRowsOptions extends BaselineOptions, Selection {
  scales: number[]
  tpch?: string
}

/** Sums over all tasks of a query. An input counts with all rows that a task reads, before that task's filters. */
interface PlanCounts {
  tasks: number
  /** The inputs of steps that join, except for the largest one that is not broadcast, which is taken to probe. */
  built: number
  /** The outputs of earlier steps. A broadcast counts for each task, even if the workers of a peer share its transfer. */
  fetched: number
}

type Counts = PlanCounts & { sentBytes: number }

const COLUMNS: Record<keyof Counts, { title: string; textOf: (count: number) => string }> = {
  tasks: { title: 'tasks', textOf: String },
  built: { title: 'million rows built', textOf: millions },
  fetched: { title: 'million rows fetched', textOf: millions },
  sentBytes: { title: 'MB sent', textOf: millions },
}
const KEYS = ['tasks', 'built', 'fetched', 'sentBytes'] as const

export async function planRows(figures: Figures, options: PlanRowsOptions): Promise<void> {
  const obstacle = Lab.obstacle({})
  if (obstacle !== undefined) return console.log(`  skipped: ${obstacle}`)
  for (const scale of options.scales) {
    using workspace = new Workspace()
    const jobs = await tpchJobs({ scale, folder: workspace.folder, tpch: options.tpch }, options)
    if (jobs.length === 0) return console.log('  skipped: --match selects no query')
    using ours = await Contender.start({ ...THIS_CHECKOUT, ...MESH })
    using theirs = await Contender.start({ ...(await workspace.baseline(options)), ...MESH })
    await prepare([ours, theirs], jobs)
    console.log(`\n  Of ${ours.name} / of ${theirs.name}`)
    printRow(['query', ...KEYS.map(key => COLUMNS[key].title)])
    const rows: Counts[][] = []
    const differing: string[] = []
    for (const job of jobs) {
      const runs = [await job.run(ours), await job.run(theirs)] as const
      if (faultOf(...runs) !== undefined) differing.push(job.name)
      const row = [await countsOfRun(ours, runs[0]), await countsOfRun(theirs, runs[1])]
      rows.push(row)
      printRow([job.name, ...KEYS.map(key => row.map(each => COLUMNS[key].textOf(each[key])).join(' / '))])
    }
    const name = `TPC-H ${scale} on ${MESH.machines} × ${MESH.plannedWorkers} workers`
    for (const key of KEYS) {
      const { title, textOf } = COLUMNS[key]
      const now = sum(rows.map(([counts]) => counts![key]))
      const before = sum(rows.map(([, counts]) => counts![key]))
      const against = `${textOf(before)} in ${theirs.name}`
      figures.add({ name: `${name}, ${title}`, value: textOf(now), against, score: now / before })
    }
    addCount(figures, `${name}, different answers`, differing, jobs.length)
    if (differing.length > 0) process.exitCode = 1
  }
}

/** A query's last job knows all of its steps. A small query has none. */
async function countsOfRun(contender: Contender, { steps, sentBytes }: Measurement): Promise<Counts> {
  const last = steps.at(-1)
  const reply = last && (await contender.ask({ kind: 'plan of job', jobId: last.jobId }))
  return { ...countsOf(reply?.plan ?? []), sentBytes }
}

export function countsOf(plan: readonly QueryStep[]): PlanCounts {
  const counts = { tasks: 0, built: 0, fetched: 0 }
  for (const { tasks, inputs, operations = [] } of plan) {
    const reads = inputs.map(({ step, rows, isBroadcast }) => ({
      isBroadcast,
      isFetched: step !== undefined,
      rows: (isBroadcast ? tasks : 1) * ((step === undefined ? rows : plan[step]?.rows) ?? 0),
    }))
    const probing = Math.max(0, ...reads.filter(read => !read.isBroadcast).map(({ rows }) => rows))
    counts.tasks += tasks
    if (operations.some(name => JOINING.has(name)))
      counts.built += sum(reads.map(({ rows }) => rows)) - probing
    counts.fetched += sum(reads.filter(read => read.isFetched).map(({ rows }) => rows))
  }
  return counts
}

function sum(values: readonly number[]): number {
  return values.reduce((all, each) => all + each, 0)
}

function millions(count: number): string {
  return (count / 1e6).toFixed(1)
}

function printRow(cells: readonly string[]): void {
  console.log(`  ${cells.map((cell, at) => (at === 0 ? cell.padEnd(9) : cell.padStart(22))).join('')}`)
}
