import {
  groupJobs,
  isQueryId,
  isRunId,
  statusOf,
  tasksDone,
  viewJob,
  type JobListing,
  type JobView,
  type MeshOperations,
} from '../../../node/control.ts'
import { attached } from '../../attached.ts'
import { STATUS_COLORS } from '../../job/status-colors.ts'
import type { Settings } from '../../settings.ts'
import { compactTable } from '../../terminal/table.ts'
import { colors, print, printJson } from '../../terminal/terminal.ts'
import { humanMs, humanTime } from '../../../base/units.ts'

/** `shoal jobs`. */
export async function showJobs(settings: Settings): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    if (settings.json) printJson(await mesh.jobs({ signal }))
    else print(await jobsText(mesh, signal))
  })
}

/** The job history as a table, with the progress of running jobs. */
export async function jobsText(mesh: MeshOperations, signal: AbortSignal): Promise<string> {
  const jobs = await mesh.jobs({ signal })
  const running = jobs
    .filter(({ status, jobId }) => status === 'running' && !isRunId(jobId))
    .slice(-PROGRESS_JOBS_MAX)
  const views = await Promise.all(
    running.map(async ({ jobId }) => {
      // The job may have ended and left the history meanwhile.
      const history = await mesh.jobHistory(jobId, { signal }).catch(() => undefined)
      return viewJob(jobId, history?.events ?? [])
    }),
  )
  return jobs.length === 0 ? 'no jobs yet' : jobTable(jobs, Date.now(), views)
}

/** `shoal cancel`. @throws JOB_UNKNOWN when it does not run. */
export async function cancelRunning(
  jobId: string,
  { reason = 'cancelled with `shoal cancel`' }: { reason?: string },
  settings: Settings,
): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    await mesh.cancelJob(jobId, reason, { signal })
    if (settings.json) printJson({ jobId, cancelled: true })
    else print(`${isQueryId(jobId) ? 'query' : isRunId(jobId) ? 'run' : 'job'} ${jobId} is cancelled`)
  })
}

/** The jobs of a query are one row. @param views the progress of running jobs, from their events */
export function jobTable(
  jobs: readonly JobListing[],
  nowMs: number,
  views: readonly Pick<JobView, 'jobId' | 'stages'>[] = [],
): string {
  const progress = new Map(views.map(view => [view.jobId, progressOf(view)]))
  const entries = groupJobs(jobs, nowMs).map(entry => {
    if (entry.jobs === undefined && entry.submitted === undefined) return entry
    const { reason, status, tasks } = entry
    if (status === 'running' && entry.jobs !== undefined) {
      const done = tasksDone(entry.jobs, ({ jobId }) => progress.get(jobId)?.left)
      progress.set(entry.jobId, { tasks: `${done}/${tasks}` })
    }
    return { ...entry, reason: reason && reason.split('\n', 1)[0]! }
  })
  return compactTable(entries, [
    ['JOB', job => job.jobId],
    ['STATUS', job => STATUS_COLORS[statusOf(job)](statusOf(job))],
    ['STARTED', job => humanTime(job.startedMs)],
    ['TOOK', job => humanMs(Math.max(0, (job.endedMs ?? nowMs) - job.startedMs)), 'right'],
    ['TASKS', job => (progress.get(job.jobId) ?? job).tasks, 'right'],
    ['RETRIED', job => (progress.get(job.jobId) ?? job).retried || '', 'right'],
    // `shoal job ID` shows the full reason.
    ['NAME', job => nameWithReason(job) + detachedNote(job, nowMs) + runNote(job), 'cut'],
  ])
}

function nameWithReason({
  jobId,
  name,
  reason,
}: Pick<JobListing, 'jobId' | 'name'> & { reason?: string | undefined }): string {
  return reason === undefined ? name : `${name}: ${reason.replace(`job ${jobId} was cancelled: `, '')}`
}

function progressOf({ stages }: Pick<JobView, 'stages'>): {
  tasks?: string
  retried?: number
  left?: number
} {
  const sum = (pick: (stage: JobView['stages'][number]) => number): number =>
    stages.reduce((total, stage) => total + pick(stage), 0)
  // Skipped tasks count as done, as in the record of a job that has ended.
  const finished = sum(({ state, tasks, done }) => (state === 'skipped' ? tasks : done))
  const all = sum(({ tasks }) => tasks)
  return stages.length === 0
    ? {}
    : { tasks: `${finished}/${all}`, left: all - finished, retried: sum(({ retried }) => retried) }
}

/** Maximum number of running jobs whose events are fetched to show progress. */
const PROGRESS_JOBS_MAX = 20

/** Marks detached jobs, and those whose result is retained. */
function detachedNote(
  { detached, keptUntilMs }: Pick<JobListing, 'detached' | 'keptUntilMs'>,
  nowMs: number,
): string {
  if (detached === undefined) return ''
  const { output } = detached
  const what =
    output.kind === 'files'
      ? `detached, to ${output.path}${keptUntilMs === undefined ? '' : ', can be resumed'}`
      : keptUntilMs === undefined
        ? 'detached'
        : `detached, its result expires in ${humanMs(Math.max(0, keptUntilMs - nowMs))}`
  return colors.dim(` (${what})`)
}

/** Marks runs, and the jobs that they have started. */
function runNote({ submitted, startedBy }: Pick<JobListing, 'submitted' | 'startedBy'>): string {
  if (startedBy !== undefined) return colors.dim(` (attempt ${startedBy.attempt} of run ${startedBy.runId})`)
  if (submitted === undefined) return ''
  const attempt = (submitted.earlierAttempts ?? 0) + submitted.attempts.length
  return colors.dim(
    ` (${submitted.isScheduled ? 'scheduled ' : ''}run${attempt > 1 ? `, attempt ${attempt}` : ''})`,
  )
}
