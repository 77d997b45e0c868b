import { setTimeout as delay } from 'node:timers/promises'
import { invalidOption, ShoalError } from '../../../base/errors.ts'
import {
  isOrdinary,
  isQueryId,
  isRunId,
  JobViewer,
  viewJob,
  type JobEvent,
  type JobView,
  type MeshOperations,
} from '../../../node/control.ts'
import { attached, peerNames } from '../../attached.ts'
import { withFailedSave } from '../../job/failed-save.ts'
import { followRun, printOutput } from '../../job/follow-run.ts'
import { describeJob, noteLine } from '../../job/job-report.ts'
import type { Settings } from '../../settings.ts'
import { print, printJson } from '../../terminal/terminal.ts'
import { describeQuery, listedQuery, queryDetails } from './query-report.ts'
import { describeRun, listedRun, runDetails } from './run-report.ts'

export interface ShowJobOptions {
  /** Streams events until the job ends. */
  follow?: boolean
  timeline?: boolean
  /** The events themselves, as JSON lines. */
  events?: boolean
  /** Only the output of a run. */
  output?: boolean
}

/** Width of the output where there is no terminal. */
const WIDTH = 100
/** How often `--follow` polls for the next job of a query or run. */
const NEXT_JOB_MS = 200

/** `shoal job`. @param jobId The latest one, when it is not given. */
export async function showJob(
  jobId: string | undefined,
  options: ShowJobOptions,
  settings: Settings,
): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    // Machine-readable output describes a job, unless another id is given.
    const id = jobId ?? (await latestJob(mesh, signal, options.output || (!settings.json && !options.events)))
    if (isRunId(id)) await showRun(mesh, id, options, settings, signal)
    else if (options.output) {
      const reason = `${id} is not a run; the web UI and --events show what its tasks printed`
      throw invalidOption('--output', reason)
    } else if (isQueryId(id) && (options.follow || options.events))
      await showEachJob(mesh, id, options, settings, signal)
    else if (isQueryId(id) && settings.json) printJson(await queryDetails(mesh, id, signal))
    else if (options.follow) await followJob(mesh, id, options, settings, signal)
    else if (options.events) for await (const event of mesh.jobEvents(id, { signal })) printLine(event)
    else if (settings.json) {
      const { events, silent } = await mesh.jobHistory(id, { signal })
      printJson({ ...(await withFailedSave(mesh, viewJob(id, events), signal)), silent })
    } else print(await jobText(mesh, id, options.timeline === true, signal))
  })
}

async function showRun(
  mesh: MeshOperations,
  runId: string,
  options: ShowJobOptions,
  settings: Settings,
  signal: AbortSignal,
): Promise<void> {
  if (options.events) await showEachJob(mesh, runId, options, settings, signal)
  else if (options.follow) process.exitCode = await followRun(mesh, runId, settings, signal)
  else if (options.output)
    for await (const piece of mesh.runOutput(runId, { signal })) await printOutput(piece, settings.json)
  else if (settings.json) printJson(await runDetails(mesh, runId, signal))
  else print(await jobText(mesh, runId, options.timeline === true, signal))
}

/** The report of a job, query or run, as far as it is known now. */
export async function jobText(
  mesh: MeshOperations,
  jobId: string,
  withTimeline: boolean,
  signal: AbortSignal,
): Promise<string> {
  if (isQueryId(jobId) || isRunId(jobId)) {
    const details = await (isRunId(jobId) ? runDetails : queryDetails)(mesh, jobId, signal)
    const parts = [
      'output' in details
        ? describeRun(details, await peerNames(mesh, signal), Date.now())
        : describeQuery(details, Date.now()),
    ]
    if (withTimeline) for (const job of details.jobs) parts.push(await jobText(mesh, job.jobId, true, signal))
    return parts.join('\n\n')
  }
  const [history, nameOf] = await Promise.all([mesh.jobHistory(jobId, { signal }), peerNames(mesh, signal)])
  const view = await withFailedSave(mesh, viewJob(jobId, history.events), signal)
  return report(view, nameOf, history.silent, withTimeline)
}

/** The id of the latest job, or of its run or query. @throws JOB_UNKNOWN if the job history is empty */
export async function latestJob(mesh: MeshOperations, signal: AbortSignal, orParent = true): Promise<string> {
  const jobs = await mesh.jobs({ signal })
  const last = jobs.findLast(({ jobId }) => orParent || !(isRunId(jobId) || isQueryId(jobId))) ?? jobs.at(-1)
  const run = jobs.find(({ jobId }) => jobId === last?.startedBy?.runId)
  if (last !== undefined) return (orParent ? (run?.jobId ?? last.query?.id) : undefined) ?? last.jobId
  throw new ShoalError('JOB_UNKNOWN', { job: '' }, 'the job history is empty')
}

/** `--follow` and `--events` of a query, and `--events` of a run, go through its jobs in the order of their starts. */
async function showEachJob(
  mesh: MeshOperations,
  id: string,
  options: ShowJobOptions,
  settings: Settings,
  signal: AbortSignal,
): Promise<void> {
  const shown = new Set<string>()
  for (;;) {
    const { jobs, status } = await (isRunId(id) ? listedRun : listedQuery)(mesh, id, signal)
    for (const { jobId } of jobs.filter(job => job.small === undefined && !shown.has(job.jobId))) {
      shown.add(jobId)
      if (options.follow) await followJob(mesh, jobId, options, settings, signal)
      else for await (const event of mesh.jobEvents(jobId, { signal })) printLine(event)
    }
    if (!options.follow || status !== 'running') break
    await delay(NEXT_JOB_MS, undefined, { signal })
  }
  if (!options.events && !settings.json) print(`\n${await jobText(mesh, id, false, signal)}`)
}

async function followJob(
  mesh: MeshOperations,
  jobId: string,
  options: ShowJobOptions,
  settings: Settings,
  signal: AbortSignal,
): Promise<void> {
  const nameOf = await peerNames(mesh, signal)
  const viewer = new JobViewer(jobId)
  for await (const event of mesh.jobEvents(jobId, { follow: true, signal })) {
    viewer.add(event)
    if (options.events || settings.json) printLine(event)
    else if (isNotable(event)) print(noteLine(event, viewer.view(), nameOf))
  }
  if (options.events || settings.json) return
  print(
    `\n${report(await withFailedSave(mesh, viewer.view(), signal), nameOf, [], options.timeline === true)}`,
  )
}

/** False for events of single tasks that went well, which are too many to read. */
function isNotable(event: JobEvent): boolean {
  if (event.type === 'task-started') return false
  return event.type !== 'task-ended' || !isOrdinary(event.outcome)
}

function report(
  view: JobView,
  nameOf: (peer: string) => string,
  silent: readonly string[],
  withTimeline: boolean,
): string {
  const width = process.stdout.columns ?? WIDTH
  return describeJob(view, { nameOf, nowMs: Date.now(), width, timeline: withTimeline, silent })
}

function printLine(event: JobEvent): void {
  print(JSON.stringify(event))
}
