import { truncateToFit } from '../../../base/printable.ts'
import {
  groupJobs,
  groupStatements,
  statusOf,
  tasksDone,
  type HistoryEntry,
} from '../../../rdd/events/job-entries.ts'
import type { JobOutline, ListedJob, QueryStep } from '../../api/api-types.ts'
import { plural, whole } from './format.ts'

export type ListedEntry = HistoryEntry<ListedJob>

/** Lists cut longer names in the middle, which makes SQL unreadable. */
const NAME_CHARS = 80

/** The list of jobs, with each statement and each other query as one entry. */
export function entriesOf(jobs: readonly ListedJob[], nowMs: number): ListedEntry[] {
  return groupStatements<ListedJob>(queriesAndJobs(jobs, nowMs), nowMs).map(entry =>
    entry.steps === undefined
      ? entry
      : { ...entry, name: beginningOf(entry.name), outline: statementOutline(entry.steps) },
  )
}

/** The list of jobs, with each query as one entry, also within statements. */
export function queriesAndJobs(jobs: readonly ListedJob[], nowMs: number): ListedEntry[] {
  const titled = jobs.map(job => ({ ...job, name: job.title ?? job.name }))
  return groupJobs(titled, nowMs).map(entry =>
    entry.jobs === undefined
      ? entry
      : {
          ...entry,
          name: beginningOf(entry.name),
          ...(entry.jobs.length > 0 && { outline: outlineOf(entry.jobs, entry.tasks ?? 0) }),
        },
  )
}

/** The word on an entry's status pill. */
export function shownStatus(entry: ListedEntry): ReturnType<typeof statusOf> | 'unknown' {
  return entry.isOutcomeUnknown ? 'unknown' : statusOf(entry)
}

/** Whether the entry has every word of the search, in any case. */
export function matchesSearch(entry: ListedEntry, search: string): boolean {
  const { jobId, name, query, callSite, reason, submitted, startedBy, jobs = [], steps = [] } = entry
  const fields = [
    jobId,
    name,
    shownStatus(entry),
    query?.text,
    query?.group,
    callSite,
    reason,
    submitted?.program.file,
    startedBy?.runId,
    entry.statement?.text,
    ...steps.flatMap(step => [step.jobId, step.name]),
    ...stepsOf(entry),
    ...[entry, ...jobs].flatMap(({ paths = [], batch }) => [...paths, batch?.checkpoint]),
  ]
  const text = fields.join(' ').toLowerCase()
  return search
    .toLowerCase()
    .split(/\s+/)
    .every(word => text.includes(word))
}

/** The jobs and queries of a checkpoint's batches, by the number of the batch. */
export function entriesByBatch(
  entries: readonly ListedEntry[],
  checkpointId: string | undefined,
): Map<number, ListedEntry[]> {
  const byBatch = new Map<number, ListedEntry[]>()
  for (const entry of entries) {
    const { batch } =
      [...(entry.jobs ?? []), entry].find(job => job.batch && job.batch.id === checkpointId) ?? {}
    if (batch !== undefined) byBatch.set(batch.number, [...(byBatch.get(batch.number) ?? []), entry])
  }
  return byBatch
}

/** What the entry's jobs do for their statement, in order. A query may compute an RDD's rows before its own work. */
export function stepsOf(entry: ListedEntry): string[] {
  return [
    ...new Set((entry.jobs?.length ? entry.jobs : [entry]).flatMap(({ statement }) => statement?.step ?? [])),
  ]
}

/** What a row change has committed, as a sentence. Its report is on the last of its jobs. */
export function changedRowsText(
  statementId: string | undefined,
  jobs: readonly ListedJob[],
): string | undefined {
  const own = jobs.findLast(({ statement }) => statement?.rowCounts && statement.id === statementId)
  if (own?.statement?.rowCounts === undefined) return undefined
  const { updated, deleted, inserted } = own.statement.rowCounts
  return `The statement updated ${plural(updated, 'row')}, deleted ${whole(deleted)} and inserted ${whole(inserted)}.`
}

/** The records that releases before 0.6.0 stored have no operations. */
export function stepTitle({ operations, how }: QueryStep, at: number): string {
  return `Step ${at + 1}: ${operations?.join(', ') ?? how}`
}

/** The latest query of a job group. */
export function queryOfGroup(
  jobs: readonly ListedJob[],
  group: string,
  nowMs: number,
): ListedEntry | undefined {
  return queriesAndJobs(jobs, nowMs).findLast(({ query }) => query?.group === group)
}

/** The finished tasks of the steps that these jobs run. */
export function doneOf(jobs: readonly ListedJob[]): number {
  return tasksDone(jobs, ({ outline }) => outline && outline.tasks - outline.done)
}

function beginningOf(text: string): string {
  return truncateToFit(text, NAME_CHARS)
}

/** Each step is one bar. */
function statementOutline(steps: readonly ListedEntry[]): JobOutline {
  const tasksOf = ({ tasks, outline }: ListedEntry): number => tasks ?? outline?.tasks ?? 0
  return {
    tasks: steps.reduce((sum, step) => sum + tasksOf(step), 0),
    done: steps.reduce(
      (sum, step) => sum + (step.status === 'done' ? tasksOf(step) : (step.outline?.done ?? 0)),
      0,
    ),
    peersLost: Math.max(...steps.map(({ outline }) => outline?.peersLost ?? 0)),
    stages: steps.map(({ startedMs, endedMs }, id) => ({
      id,
      startedMs,
      ...(endedMs !== undefined && { durationMs: endedMs - startedMs }),
    })),
  }
}

/** Each job is one bar. */
function outlineOf(jobs: readonly ListedJob[], tasks: number): JobOutline {
  return {
    tasks,
    done: doneOf(jobs),
    peersLost: Math.max(...jobs.map(({ outline }) => outline?.peersLost ?? 0)),
    stages: jobs.map(({ query, startedMs, endedMs }, at) => ({
      id: query?.step ?? at,
      startedMs,
      ...(endedMs !== undefined && { durationMs: endedMs - startedMs }),
    })),
  }
}
