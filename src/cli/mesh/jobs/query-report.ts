import { ShoalError } from '../../../base/errors.ts'
import {
  groupJobs,
  planOf,
  profileLines,
  profileOf,
  viewJob,
  type JobEntry,
  type JobListing,
  type MeshOperations,
  type QueryStep,
  type StepProfile,
} from '../../../node/control.ts'
import { runLines } from '../../job/job-report.ts'
import { STATUS_COLORS } from '../../job/status-colors.ts'
import { table } from '../../terminal/table.ts'
import { colors } from '../../terminal/terminal.ts'
import { counted, humanBytes, humanMs, humanTime } from '../../../base/units.ts'

type ListedQuery = JobEntry<JobListing> & { jobs: JobListing[] }

/** What `shoal job --json` prints for a query. */
export interface QueryDetails extends ListedQuery {
  text: string
  /** Empty when no peer that answers has the events of its latest job. */
  steps: (QueryStep & { profile?: StepProfile | undefined })[]
  /** The calls that built a DataFrame. */
  frameSteps?: string[] | undefined
}

/** @throws JOB_UNKNOWN */
export async function listedQuery(
  mesh: MeshOperations,
  id: string,
  signal: AbortSignal,
): Promise<ListedQuery> {
  const entry = groupJobs(await mesh.jobs({ signal }), Date.now()).find(({ jobId }) => jobId === id)
  if (entry?.jobs === undefined)
    throw new ShoalError('JOB_UNKNOWN', { job: id }, `the mesh does not remember a query ${id}`)
  return { ...entry, jobs: entry.jobs }
}

/** @throws JOB_UNKNOWN */
export async function queryDetails(
  mesh: MeshOperations,
  id: string,
  signal: AbortSignal,
): Promise<QueryDetails> {
  const entry = await listedQuery(mesh, id, signal)
  if (entry.small !== undefined) return { ...entry, text: entry.small.text, steps: [] }
  const { jobId } = entry.jobs.at(-1)!
  const { events } = await mesh.jobHistory(jobId, { signal })
  const { text = entry.name, steps = [], frameSteps } = planOf(viewJob(jobId, events)) ?? {}
  const profiled: QueryDetails['steps'] = []
  for (const [at, step] of steps.entries()) {
    const job = entry.jobs.findLast(({ query }) => query?.step === at)
    const history = job && (await mesh.jobHistory(job.jobId, { signal }))
    profiled.push({ ...step, profile: history && profileOf(history.events) })
  }
  return { ...entry, text, steps: profiled, frameSteps }
}

/** The text of `shoal job` for a query. */
export function describeQuery(query: QueryDetails, nowMs: number): string {
  const { jobId, status, startedMs, endedMs = nowMs, reason, text, jobs, tasks = 0, small } = query
  const took = `${status === 'running' ? 'for' : 'in'} ${humanMs(Math.max(0, endedMs - startedMs))}`
  const work =
    small && jobs.length === 0
      ? query.statement === undefined
        ? `ran without a job, read ${humanBytes(small.readBytes)} and returned ${counted(small.rows, 'row')}`
        : 'needed no job'
      : `${counted(jobs.length, 'job')}, ${counted(tasks, 'task')}`
  const head = [
    `query ${colors.bold(jobId)}  ${STATUS_COLORS[status](status)} ${took}`,
    `  began ${humanTime(startedMs)}, ${work}`,
    ...runLines(jobId),
    ...(reason === undefined ? [] : [indented(reason)]),
  ]
  const source = query.frameSteps ? [query.name, ...query.frameSteps].join('\n  ') : text
  const profiles = query.steps.flatMap(({ profile }, at) =>
    profile ? [`step ${at + 1}`, ...profileLines(profile)].join('\n') : [],
  )
  const steps = jobs.length === 0 ? [] : [stepTable(query, nowMs)]
  return [head.join('\n'), indented(source), ...steps, ...profiles].join('\n\n')
}

function stepTable({ steps, jobs }: QueryDetails, nowMs: number): string {
  const planned = steps.flatMap((step, at) => {
    const own = jobs.filter(({ query }) => query?.step === at)
    const name = step.operations ? `[${step.operations.join(', ')}] ` : ''
    const what = `${name}${step.how}, ${step.what}${readsOf(step)}`
    const row = { step: at + 1, tasks: step.tasks, output: amountOf(step), what }
    return (own.length === 0 ? [undefined] : own).map(job => ({ ...row, job }))
  })
  const others = jobs
    .filter(({ query }) => query?.step === undefined || query.step >= steps.length)
    .map(job => ({ step: undefined, tasks: job.query?.tasks, output: '', what: job.name, job }))
  const rows = [...planned, ...others]
  return table(rows, [
    ['STEP', ({ step }) => step, 'right'],
    ['JOB', ({ job }) => job?.jobId],
    ['STATUS', ({ job }) => (job ? STATUS_COLORS[job.status](job.status) : 'ran earlier')],
    ['TOOK', ({ job }) => job && humanMs(Math.max(0, (job.endedMs ?? nowMs) - job.startedMs)), 'right'],
    ['TASKS', ({ tasks }) => tasks, 'right'],
    ['OUTPUT', ({ output }) => output],
    ['WHAT', ({ what }) => what],
  ])
}

function readsOf({ inputs }: QueryStep): string {
  const named = inputs.map(input => {
    const notes = [amountOf(input), input.isBroadcast ? 'broadcast' : ''].filter(Boolean).join(', ')
    return `${input.step === undefined ? input.table : `step ${input.step + 1}`}${notes && ` (${notes})`}`
  })
  return named.length === 0 ? '' : `; reads ${named.join(', ')}`
}

function amountOf({ rows, bytes }: Pick<QueryStep, 'rows' | 'bytes'>): string {
  return [rows !== undefined && counted(rows, 'row'), bytes !== undefined && humanBytes(bytes)]
    .filter(Boolean)
    .join(', ')
}

/** Indents users' text, and escapes its control characters. */
export function indented(text: string): string {
  return text
    .split(/\r?\n/)
    .map(line => `  ${line.replaceAll('\t', '  ')}`)
    .join('\n')
}
