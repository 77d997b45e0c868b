/**
 * How much faster several machines run a job than one, simulated on one computer with two cores or more.
 *
 * Each machine is a network namespace and a cgroup with one peer, which has 2 GB for each worker. Each mesh has one more
 * such host for its client. While a job is measured, each of the several machines gets a fifth of a core for each of its
 * workers (4 ms in each 20 ms), and so does their client. Together that is 1.8 cores, so they do not compete. The client
 * measures the job's elapsed time, planning and collecting included, and that time is divided by five. The one machine and
 * its client get a whole core each, and their time counts as it is. On a machine of four workers, no single process gets
 * more than a fifth.
 *
 * - The speedup is the one machine's elapsed time, divided by that of the several.
 * - The work is the processor time of the several machines, divided by that of the one. Clients are shown apart.
 * - Busy is the machines' processor time, as a part of what their quotas allowed.
 * - Sent is what the switch has counted from all hosts.
 * - Tasks are those of all its jobs. Unlike the times, their number does not depend on the computer.
 *
 * Peers cache fetched columns, so the jobs keep their order and run once each, after four unmeasured queries. The two
 * controls exchange no data, and show the method's ceiling: the machines share processor caches, and an idle peer's timers
 * count five times.
 */
import assert from 'node:assert/strict'
import { resolve } from 'node:path'
import type { Figures } from '../figures.ts'
import { Lab } from '../network/lab.ts'
import type { BaselineOptions } from '../releases/previous-release.ts'
import type { TpcdsOptions } from '../tpcds/tpcds.ts'
import { questions } from '../tpch/questions.ts'
import { Contender, type Setup } from './contender.ts'
import { contest, groupOf, prepare, warmUp, type ContestOptions } from './contest.ts'
import type { DataOptions } from './inputs.ts'
import { otherJobs, tpchJobs, type Job, type Selection } from './jobs.ts'
import { keep, perform, reopen, type KeptAction } from './kept.ts'
import { addGains, addRatio, addSpeedups } from './targets.ts'
import { THIS_CHECKOUT, Workspace, type NamedBuild } from './workspace.ts'

const SLOWDOWN = 5

export const SHAPES = { '8x1': { machines: 8, workers: 1 }, '2x4': { machines: 2, workers: 4 } } as const

const TEMPORARY = { permanent: 3, temporary: 5, questions: [1, 13] }

export interface MachinesOptions extends BaselineOptions, ContestOptions, Selection, TpcdsOptions {
  /** Of TPC-H. The other jobs run only at the first, with data that grows with it. */
  scales: number[]
  tpch?: string
  machines: keyof typeof SHAPES
  /** Whether the one machine runs the baseline, rather than this checkout. */
  baseline: boolean
  /** Adds several machines of the baseline. */
  baselineMesh?: boolean
  /** Leaves out all but the several machines of this checkout. */
  alone?: boolean
  keep?: boolean
  /** The folder that `keep` has printed. */
  kept?: string
  keptAction?: KeptAction
}

export async function machines(figures: Figures, options: MachinesOptions): Promise<void> {
  const obstacle = Lab.obstacle({ hasQuotas: true })
  if (obstacle !== undefined) return console.log(`  skipped: ${obstacle}`)
  const { kept, keptAction, scales } = options
  if (keptAction !== undefined) {
    assert(kept !== undefined, '--kept-action needs --kept')
    return await perform(keptAction, kept)
  }
  if (kept !== undefined) return await onKeptMeshes(figures, kept, options)
  for (const [at, scale] of scales.entries()) {
    using workspace = new Workspace()
    const data = { scale, folder: workspace.folder, tpch: options.tpch }
    const jobs = [...(await tpchJobs(data, options)), ...(at === 0 ? await otherJobs(data, options) : [])]
    const temporary = at === 0 ? await temporaryJobs(data, options) : []
    assert(
      at > 0 || jobs.length + temporary.length > 0,
      '--match selects no job, such as tpch/q5 or rdd/sort',
    )
    if (jobs.length > 0) await onNewMeshes(figures, workspace, jobs, data, options)
    if (temporary.length > 0) await withTemporaryMachines(figures, temporary, data, options)
  }
}

async function onNewMeshes(
  figures: Figures,
  workspace: Workspace,
  jobs: readonly Job[],
  data: DataOptions,
  options: MachinesOptions,
): Promise<void> {
  using stack = new DisposableStack()
  const contenders: Contender[] = []
  for (const setup of await setupsOf(workspace, options))
    contenders.push(stack.use(await Contender.start(setup)))
  await prepare(contenders, jobs)
  if (options.keep) {
    const { tpch, tpcds, tpcdsScale } = options
    const folders = { ...(tpch && { tpch: resolve(tpch) }), ...(tpcds && { tpcds: resolve(tpcds) }) }
    workspace.keep()
    keep(workspace.folder, contenders, { scale: data.scale, tpcdsScale, ...folders })
  }
  await warmUp(contenders, jobs, data)
  const title = `machines ${data.scale}`
  const results = await contest(figures, title, contenders, jobs, options)
  if (options.alone) return
  const isComplete = results.filter(result => groupOf(result) === 'tpch').length === questions(1).length
  const hasTargets = (name: string): boolean =>
    options.baseline && options.machines === '8x1' && (isComplete || groupOf({ name }) !== 'tpch')
  addSpeedups(figures, title, results, data.scale, hasTargets)
  if (options.baselineMesh) addGains(figures, title, results, (await workspace.baseline(options)).name)
}

/** The one machine, the several, and those of the baseline, in this order. */
async function setupsOf(workspace: Workspace, options: MachinesOptions): Promise<Setup[]> {
  const several = (build: NamedBuild): Setup => ({
    ...build,
    ...SHAPES[options.machines],
    name: `${options.machines} of ${build.name}`,
    slowdown: SLOWDOWN,
  })
  if (options.alone) return [several(THIS_CHECKOUT)]
  const single = options.baseline ? await workspace.baseline(options) : THIS_CHECKOUT
  return [
    { ...single, name: `one of ${single.name}`, machines: 1, workers: 1, slowdown: 1 },
    several(THIS_CHECKOUT),
    ...(options.baselineMesh ? [several(await workspace.baseline(options))] : []),
  ]
}

/** Earlier runs have filled the peers' caches, so these times get no place among the figures. */
async function onKeptMeshes(figures: Figures, folder: string, options: MachinesOptions): Promise<void> {
  const kept = reopen(folder)
  using stack = new DisposableStack()
  const contenders = kept.contenders
    .filter(({ setup }) => !options.alone || (setup.program === undefined && setup.machines > 1))
    .map(contender => stack.use(contender))
  const data = { tpch: options.tpch, ...kept.data, folder }
  const jobs = [...(await tpchJobs(data, options)), ...(await otherJobs(data, { ...options, ...kept.data }))]
  assert(jobs.length > 0, '--match selects no job, such as tpch/q5 or rdd/sort')
  // An interrupted run may have left them on.
  for (const contender of contenders) contender.setQuotas(false)
  await prepare(contenders, jobs)
  // The clients are new, and have yet to read the tables' metadata and to compile the planner.
  for (const contender of contenders)
    for (const { query } of jobs) if (query !== undefined) await contender.ask({ kind: 'dry run', ...query })
  await contest(figures, `kept machines ${data.scale}`, contenders, jobs, options)
}

function temporaryJobs(data: DataOptions, options: Selection): Promise<Job[]> {
  const numbers = TEMPORARY.questions.filter(number => options.questions?.includes(number) ?? true)
  return tpchJobs(data, { ...options, questions: numbers }, 'temporary')
}

/** Both meshes run this checkout, on slowed machines. No query runs before, so the temporary peers have cached nothing. */
async function withTemporaryMachines(
  figures: Figures,
  jobs: readonly Job[],
  data: DataOptions,
  options: ContestOptions,
): Promise<void> {
  const { permanent, temporary } = TEMPORARY
  const machine = { workers: 1, slowdown: SLOWDOWN }
  using few = await Contender.start({ ...machine, name: `${permanent} permanent`, machines: permanent })
  using more = await Contender.start({
    ...machine,
    name: `and ${temporary} temporary`,
    machines: permanent + temporary,
    temporary,
  })
  await prepare([few, more], jobs)
  const title = `temporary machines ${data.scale}`
  for (const result of await contest(figures, title, [few, more], jobs, options))
    addRatio(figures, `machines ${data.scale}, ${result.name}: speedup`, result, 0, 1)
}
