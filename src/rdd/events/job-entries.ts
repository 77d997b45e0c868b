import type { JobQuery, QueryPlan } from '../plan/traces/query-trace.ts'
import type { JobStatement } from '../plan/schema/job-subject.ts'
import type { JobView } from './job-view.ts'

/**
 * Groups the jobs of each query, and the queries and jobs of each statement. The web UI runs this in the browser, so it
 * imports only types.
 */

export interface GroupedJob {
  jobId: string
  name: string
  status: 'running' | 'done' | 'failed' | 'cancelled'
  startedMs: number
  endedMs?: number | undefined
  reason?: string | undefined
  tasks?: number | undefined
  retried?: number | undefined
  query?: JobQuery | undefined
  statement?: JobStatement | undefined
  paths?: string[] | undefined
  /** Set for a query that ran without a job. */
  small?: object | undefined
}

/** A job, or a query in the shape of one. Only a query has `jobs`. */
export type JobEntry<Job> = Job & { jobs?: Job[] }

/** A job, a query, or a statement in the shape of a query. Only a statement has `steps`. */
export type HistoryEntry<Job> = JobEntry<Job> & {
  steps?: JobEntry<Job>[]
  /** Its steps are done, but its program has reported neither success nor failure. */
  isOutcomeUnknown?: true
}

/** A program that dies between two steps reports nothing. Planning a step takes far less than this. */
export const STEP_GAP_MS = 60_000

export function isQueryId(id: string): boolean {
  return /\/q\d+$/.test(id)
}

export function isStatementId(id: string): boolean {
  return /\/s\d+$/.test(id)
}

/** The status to show. A run of a submitted program waits while no peer has an attempt of it. */
export function statusOf({
  status,
  submitted,
}: Pick<GroupedJob, 'status'> & {
  submitted?: { attempts: readonly { end?: object }[] } | undefined
}): GroupedJob['status'] | 'waiting' {
  const isWaiting = status === 'running' && submitted?.attempts.every(({ end }) => end !== undefined)
  return isWaiting === true ? 'waiting' : status
}

/** A query takes the place of its first job. */
export function groupJobs<Job extends GroupedJob>(jobs: readonly Job[], nowMs: number): JobEntry<Job>[] {
  return Array.from(
    Map.groupBy(jobs, ({ query, jobId }) => query?.id ?? jobId),
    ([id, own]) => (isQueryId(id) ? queryEntry(own, nowMs) : own[0]!),
  )
}

/**
 * A statement takes the place of its first step. One that is a single query or a plain write stays that entry, whose
 * page says more. @param entries From `groupJobs`.
 */
export function groupStatements<Job extends GroupedJob>(
  entries: readonly JobEntry<Job>[],
  nowMs: number,
): HistoryEntry<Job>[] {
  return Array.from(
    Map.groupBy(entries, ({ statement, jobId }) => statement?.id ?? jobId).values(),
    steps => {
      const first = steps[0]!
      const { statement, query } = first
      if (statement === undefined) return first
      const hidesOutcome =
        first.status === 'done' && (statement.failure !== undefined || lacksSuccess(first.jobs ?? [first]))
      const isSelfExplaining = statement.text === undefined || statement.text === query?.text
      return steps.length === 1 && isSelfExplaining && !hidesOutcome
        ? first
        : statementEntry(statement, steps, nowMs)
    },
  )
}

/** The finished tasks of the steps that these jobs run. @param leftOf The tasks that a job has still to run, if known. */
export function tasksDone<Job extends GroupedJob>(
  jobs: readonly Job[],
  leftOf: (job: Job) => number | undefined,
): number {
  return stepJobs(jobs).reduce((sum, job) => {
    const tasks = job.query?.tasks ?? 0
    return sum + Math.max(0, tasks - (job.status === 'done' ? 0 : (leftOf(job) ?? tasks)))
  }, 0)
}

/** The plan in the events of a query's latest job, with the size of that job's result. */
export function planOf({ query, status, stages }: JobView): QueryPlan | undefined {
  const { sums, measured, tasks } = stages.at(-1) ?? {}
  if (query === undefined || status !== 'done' || sums === undefined || measured !== tasks) return query
  const output = { rows: sums.outRecords, bytes: sums.outBytes }
  const steps = query.steps.map((each, at) => (at === query.resultStep ? { ...each, ...output } : each))
  return { ...query, steps }
}

/** The latest job of each step. `take` may run a step in several. */
function stepJobs<Job extends GroupedJob>(jobs: readonly Job[]): Job[] {
  return [...new Map(jobs.map(job => [job.query?.step ?? job.jobId, job])).values()]
}

function queryEntry<Job extends GroupedJob>(jobs: Job[], nowMs: number): JobEntry<Job> {
  const last = jobs.at(-1)!
  const { id, text } = last.query!
  return {
    ...last,
    jobId: id,
    name: text,
    startedMs: Math.min(...jobs.map(({ startedMs, query }) => startedMs - query!.leadMs)),
    // A job's own count includes the stages of earlier steps.
    tasks: stepJobs(jobs).reduce((sum, { query }) => sum + query!.tasks, 0),
    retried: jobs.reduce((sum, { retried = 0 }) => sum + retried, 0),
    ...outcomeOf(jobs, nowMs),
    jobs: jobs.filter(({ small }) => small === undefined),
  }
}

function statementEntry<Job extends GroupedJob>(
  { id, text }: JobStatement,
  steps: JobEntry<Job>[],
  nowMs: number,
): HistoryEntry<Job> {
  const jobs = steps.flatMap((step): Job[] => step.jobs ?? [step])
  // An automatic compaction follows the commit, so the statement has succeeded even if that fails.
  const last = steps.findLast(({ statement }) => statement?.step !== 'compact') ?? steps.at(-1)!
  // A save has no text. The steps after its write are named by their conditions.
  const write =
    text === undefined ? steps.findLast(({ statement }) => statement?.step === 'write') : undefined
  const main = write ?? last
  return {
    ...main,
    jobId: id,
    name: text ?? main.name,
    startedMs: Math.min(...jobs.map(({ startedMs, statement }) => startedMs - (statement?.leadMs ?? 0))),
    tasks: steps.reduce((sum, { tasks = 0 }) => sum + tasks, 0),
    retried: steps.reduce((sum, { retried = 0 }) => sum + retried, 0),
    paths: [...new Set([last, ...steps].flatMap(({ paths = [] }) => paths))],
    ...statementOutcome(jobs, steps, last, nowMs),
    jobs,
    steps,
  }
}

/** @param last The step that decides, unless the program reports otherwise. */
function statementOutcome(
  jobs: readonly GroupedJob[],
  steps: readonly GroupedJob[],
  last: GroupedJob,
  nowMs: number,
): Outcome & { isOutcomeUnknown?: true } {
  if (steps.some(({ status }) => status === 'running')) return RUNNING
  const endedMs = Math.max(...steps.map(step => step.endedMs ?? 0))
  if (last.status !== 'done') return { status: last.status, reason: last.reason, endedMs }
  const failure = jobs.findLast(({ statement }) => statement?.failure !== undefined)?.statement?.failure
  if (failure !== undefined) return { status: 'failed', reason: failure, endedMs }
  if (!lacksSuccess(jobs)) return { status: 'done', reason: undefined, endedMs }
  if (nowMs - endedMs < STEP_GAP_MS) return RUNNING
  const reason = 'its program has not reported its end, so it may not have written anything'
  return { status: 'done', reason, endedMs, isOutcomeUnknown: true }
}

/** Whether a statement's program owes the report of its success. A compaction follows the commit, and so proves it too. */
function lacksSuccess(jobs: readonly GroupedJob[]): boolean {
  return (
    jobs.some(({ statement }) => statement?.awaitsSuccess) &&
    !jobs.some(({ statement }) => statement?.hasSucceeded === true || statement?.step === 'compact')
  )
}

type Outcome = Pick<GroupedJob, 'status'> &
  Record<'endedMs', number | undefined> &
  Record<'reason', string | undefined>

const RUNNING: Outcome = { status: 'running', endedMs: undefined, reason: undefined }

function outcomeOf(jobs: readonly GroupedJob[], nowMs: number): Outcome {
  if (jobs.some(({ status }) => status === 'running')) return RUNNING
  const last = jobs.at(-1)!
  const endedMs = Math.max(...jobs.map(job => job.endedMs ?? 0))
  const end = jobs.find(({ query }) => query?.end !== undefined)?.query?.end
  // A cancellation may arrive after success. A failure comes from the requester, which is authoritative.
  if (last.status === 'done' && last.query?.hasNext !== true && end?.status !== 'failed')
    return { status: 'done', endedMs, reason: undefined }
  if (end !== undefined)
    return { status: end.status, reason: end.reason, endedMs: Math.max(endedMs, end.atMs) }
  // When one step fails, the concurrent ones are cancelled.
  const bad = jobs.findLast(({ status }) => status === 'failed') ?? last
  if (last.status !== 'done') return { status: bad.status, reason: bad.reason, endedMs }
  if (nowMs - endedMs < STEP_GAP_MS) return RUNNING
  return { status: 'cancelled', reason: 'its program did not start the next step', endedMs }
}
