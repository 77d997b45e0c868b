/** The client of one build, on the client's host of a lab: `client-main.ts PROGRAM PLANNED_WORKERS`. */
import assert from 'node:assert/strict'
import { pathToFileURL } from 'node:url'
import type { connect, ShoalError, Table } from '../../../src/index.ts'
import type { MeshControl } from '../../../src/node/client/mesh-control.ts'
import type { PeerStatus } from '../../../src/node/control.ts'
import type { QueryStep } from '../../../src/rdd/plan/traces/query-trace.ts'
import { settle } from '../network/settle.ts'
import { NO_REUSE } from '../releases/job.ts'
import { tasksOf } from '../support/tasks-of.ts'
import { answerOf, type Answer } from '../tpch/judge.ts'
import { serve } from './host-process.ts'
import { programOf, type ProgramName } from './programs.ts'

export interface Query {
  sql: string
  /** The paths of tables that are stored under another name than the query uses. */
  tables?: Record<string, string>
}

export type Request =
  | { kind: 'settle' }
  | { kind: 'warm up'; workers: number }
  | { kind: 'has'; path: string }
  | { kind: 'plan of job'; jobId: string }
  | { kind: 'tasks'; jobIds: string[] }
  | { kind: 'upload'; file: string; path: string }
  | { kind: 'create table'; file: string; table: string }
  | ({ kind: 'query' | 'dry run' | 'explain' } & Query)
  | { kind: 'run' | 'finish'; program: ProgramName; scale: number }

/** A job of the mesh. Each step of a query is one. */
export interface TimedStep {
  jobId: string
  name: string
  /** Since the request began. */
  startMs: number
  endMs: number
}

export interface Reply {
  tookMs: number
  steps: TimedStep[]
  /** Of a query. */
  rows?: Answer
  plan?: QueryStep[]
  /** Of any other request. */
  value?: unknown
}

const [program, plannedWorkers] = process.argv.slice(2)
assert(program !== undefined)
if (Number(plannedWorkers) > 1) await multiplyWorkers(pathToFileURL(program), Number(plannedWorkers))
const library: { connect: typeof connect; ShoalError: typeof ShoalError } = await import(
  new URL('library.js', pathToFileURL(program)).href
)
const mesh = await library.connect()

/** The planner learns the size of the mesh from each peer's status, so it then plans for a mesh that no small computer holds. */
async function multiplyWorkers(command: URL, factor: number): Promise<void> {
  const control: { MeshControl: typeof MeshControl } = await import(
    new URL('../src/node/client/mesh-control.ts', command).href
  )
  const { prototype } = control.MeshControl
  const multiplied = <Args extends unknown[]>(
    ask: (this: MeshControl, ...args: Args) => Promise<PeerStatus>,
  ) =>
    async function (this: MeshControl, ...args: Args): Promise<PeerStatus> {
      const status = await ask.apply(this, args)
      const { workers, tasksBytes = Infinity } = status
      return { ...status, workers: factor * workers, tasksBytes: factor * tasksBytes }
    }
  prototype.status = multiplied(Reflect.get(prototype, 'status'))
  prototype.statusOf = multiplied(Reflect.get(prototype, 'statusOf'))
}

function tableOf({ sql, tables = {} }: Query): Table {
  return mesh.sql(sql, { ...NO_REUSE, asText: true, tables })
}

async function has(path: string): Promise<boolean> {
  try {
    await mesh.fs.stat(path)
    return true
  } catch (error) {
    if (error instanceof library.ShoalError && error.code === 'NOT_FOUND') return false
    throw error
  }
}

/** The steps of a job's query, up to the one that the job runs. */
async function planOf(jobId: string): Promise<QueryStep[]> {
  for await (const event of mesh.jobEvents(jobId, { follow: true }))
    if (event.type === 'job-started' && event.query !== undefined) return event.query.steps
  throw new Error(`the events of job ${jobId} have no plan of a query`)
}

/** Starts all workers and loads DuckDB in them, or that would be charged to the first job. */
async function warmUp(workers: number): Promise<void> {
  const tasks = 3 * workers
  const tuning = { parts: tasks, wholeBytes: 0, mergeRows: 0, reuse: false }
  await mesh
    .range(0, tasks, 1, tasks)
    .mapAsync(id => new Promise<{ id: number }>(resolve => setTimeout(resolve, 250, { id })))
    .saveAsParquet('/warm-up', { mode: 'overwrite' })
  await mesh.sql(`select id % 100, count(*) from '/warm-up' group by 1`, { tuning }).collect()
}

/** The source file has one replica and is deleted at once, because the largest tables fill a disk. */
async function createTable(table: string, file: string): Promise<void> {
  const path = `/${table}.parquet`
  await mesh.fs.upload(file, path, { replication: 1, overwrite: true })
  await mesh.execute(`create table ${table} as from '${path}'`)
  await mesh.fs.rm(path, { skipTrash: true })
}

async function perform(request: Request): Promise<Pick<Reply, 'rows' | 'plan' | 'value'> | void> {
  switch (request.kind) {
    case 'settle':
      return await settle(mesh)
    case 'warm up':
      return await warmUp(request.workers)
    case 'has':
      return { value: await has(request.path) }
    case 'plan of job':
      return { plan: await planOf(request.jobId) }
    case 'tasks':
      return { value: await tasksOf(mesh, ({ jobId }) => request.jobIds.includes(jobId)) }
    case 'upload':
      return void (await mesh.fs.upload(request.file, request.path))
    case 'create table':
      return await createTable(request.table, request.file)
    case 'query':
      return { rows: await answerOf(tableOf(request)) }
    case 'dry run':
      return void (await tableOf(request).steps())
    case 'explain':
      return { value: await tableOf(request).explain({ analyze: true }) }
    case 'run': {
      const chosen = programOf(request.program)
      const value = await chosen.run(mesh, request.scale)
      return chosen.finish === undefined ? { value } : {}
    }
    case 'finish':
      return { value: await programOf(request.program).finish?.(mesh) }
  }
}

serve(async (request: Request): Promise<Reply> => {
  const beganMs = performance.now()
  const steps = new Map<string, TimedStep>()
  using _events = mesh.onJobEvent(event => {
    const atMs = performance.now() - beganMs
    const { jobId } = event
    const step = steps.get(jobId)
    if (event.type === 'submitted') steps.set(jobId, { jobId, name: event.name, startMs: atMs, endMs: atMs })
    if (event.type === 'settled' && step !== undefined) step.endMs = atMs
  })
  const result = await perform(request)
  return { ...result, tookMs: performance.now() - beganMs, steps: [...steps.values()] }
})
