import type { z } from 'zod'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { humanTime } from '../../base/units.ts'
import type { RunOptions } from './ports/job-runner.ts'
import type { Plan, PlanNode } from './plan.ts'
import type { detachedTerms } from './schema/detached-schema.ts'

/** Detached jobs run without a client. This file has their directory layout and their public interface. */

export type DetachedTerms = z.infer<typeof detachedTerms>
export type DetachedOutput = DetachedTerms['output']
export type DetachedFold = Extract<DetachedOutput, { kind: 'result' }>['fold']

/** Where a detached job keeps its plan and its finished parts while it runs, and its result until that is taken. */
export function detachedDirectory(jobId: string): string {
  return `${DETACHED_ROOT}/${jobId.replace('/', '-')}`
}

/** The subdirectory that holds only the parts. @param partsRun the last run that started over, if any did */
export function partsDirectory({
  jobId,
  partsRun,
}: {
  jobId: string
  partsRun?: number | undefined
}): string {
  return `${detachedDirectory(jobId)}/out${partsRun === undefined ? '' : `-${partsRun}`}`
}

/**
 * The id by which scheduler and executors know the current run of a job. Each run has its own session, so it shares no attempts,
 * map outputs or workers with earlier ones.
 */
export function runIdOf({ jobId, run = 0 }: { jobId: string; run?: number | undefined }): string {
  return run === 0 ? jobId : jobId.replace('/', `_${run}/`)
}

/** The job that a run belongs to. Other ids stay as they are. */
export function jobIdOf(runId: string): string {
  return runId.replace(/_\d+\/1$/, '/1')
}

export const DETACHED_ROOT = '/.jobs'

/** Whether a node reads the stored result of a query. That ends with its session, so a detached job gets a copy. */
export function readsStoredResult(node: PlanNode & { op: 'files' }): boolean {
  return /^\/\.sessions\/[^/]+\/result-\d+$/.test(node.path)
}

export function partName(partition: number, suffix: string): string {
  return `part-${String(partition).padStart(5, '0')}${suffix}`
}

/** Which part of which detached job a file is; undefined for every other file. */
export function detachedPartAt(path: string): { jobId: string; partition: number } | undefined {
  const found = /^\/\.jobs\/([0-9a-z]+)-1\/out(?:-\d+)?\/part-(\d{5,})(?:\.[^/]*)?$/.exec(path)
  if (found === null) return undefined
  return { jobId: `${found[1]}/1`, partition: Number(found[2]) }
}

/** The partitions that are finished, from a listing of the job's `partsDirectory`. */
export function finishedParts(entries: readonly { path: string }[]): number[] {
  return entries.flatMap(({ path }) => detachedPartAt(path)?.partition ?? [])
}

/** Explains what is left of a failed save, and how to resume or remove it. */
export function resumeAdvice(
  jobId: string,
  { done, of }: DetachedStatus['parts'],
  { keptUntilMs, code }: { keptUntilMs: number; code?: string | undefined },
): string {
  const resume =
    code === 'TASK_NONDETERMINISTIC' && done > 0
      ? ''
      : `\`shoal job resume ${jobId}\` computes the rest, and `
  return (
    `${done} of ${of} parts are finished and stay until ${humanTime(keptUntilMs)}: ` +
    `${resume}\`shoal job cancel ${jobId}\` removes them`
  )
}

/** The status of a detached job. */
export interface DetachedStatus {
  /** The id of the job. */
  jobId: string
  /** The name from `detached({ name })`, or that of the action. */
  name: string
  /** Whether the job is still running, or how it ended. */
  status: 'running' | 'done' | 'failed' | 'cancelled'
  /** When the job started, in milliseconds since the epoch. */
  startedMs: number
  /** When it ended, in milliseconds since the epoch. */
  endedMs?: number
  /** Why it failed or was cancelled. */
  reason?: string
  /** How many partitions are finished, and how many there are. A finished one is durable, and is recomputed only if an upgrade of DuckDB makes the job start over. */
  parts: { done: number; of: number }
  /** The output directory of a save. */
  path?: string
  /**
   * When the result, or the finished parts of a failed save, will expire, in milliseconds since the epoch. Time during
   * which the mesh is down postpones it.
   */
  keptUntilMs?: number
  /** For a resumable save: how many parts are finished, when they expire, and the command to resume. */
  advice?: string
}

/** Options of {@link DetachedJob.result}. */
export interface ResultOptions extends AbortOptions {
  /** Retains the result for other readers until it expires, instead of deleting it once it is read. @default false */
  keep?: boolean
}

/**
 * The handle of a job that outlives its program. {@link RDD.detached} submits one, and any program can get its handle
 * with `mesh.detachedJob(jobId)`.
 * @example
 * const { jobId } = await mesh.range(4).detached().reduce((a, b) => a + b)
 * await mesh.detachedJob<number>(jobId).result() // → 6
 */
export interface DetachedJob<R> {
  /** The id of the job, such as `1f0c9a2b3d4e/1`. */
  readonly jobId: string
  /**
   * Returns the current status and progress.
   * @throws JOB_UNKNOWN if the job never existed or has left the history
   */
  status(options?: AbortOptions): Promise<DetachedStatus>
  /**
   * Resolves when the job has succeeded. Aborting `signal` stops the wait, not the job.
   * @throws the error of the job, JOB_CANCELLED or JOB_UNKNOWN
   */
  wait(options?: AbortOptions): Promise<void>
  /**
   * Waits for the job, and returns the result of its action, or undefined for a save. This deletes the result from the
   * mesh unless `keep` is set, but this handle can return it again.
   * @throws the errors of `wait`; RESULT_GONE if the result was already fetched or has expired
   */
  result(options?: ResultOptions): Promise<R>
  /**
   * Cancels the job, or removes the finished parts of a failed save.
   * @throws JOB_UNKNOWN if the job is neither running nor resumable
   */
  cancel(reason?: string, options?: AbortOptions): Promise<void>
  /**
   * Resumes a failed save: the job keeps its id and its stored plan, and computes only the missing parts. It resolves
   * once the job runs again, and does nothing if it is already running.
   * @throws RESUME_REFUSED if an input has changed, the parts have expired, or the job is not a failed save;
   * JOB_UNKNOWN
   */
  resume(options?: AbortOptions): Promise<void>
}

/** Options of {@link RDD.detached}. Its `signal` aborts the submission, but does not cancel a job that was accepted. */
export interface DetachOptions extends AbortOptions {
  /** The name of the job in job lists. @default the name of the action */
  name?: string
  /** The time limit of each task, as in {@link ActionOptions.taskTimeoutMs}. @default no limit */
  taskTimeoutMs?: number
  /**
   * Whether slow tasks may also be started on a second peer, as in {@link ActionOptions.speculation}.
   * @default the option of connect(), which is true by default
   */
  speculation?: boolean
  /** Whether only what the functions use is read, as in {@link ActionOptions.optimize}. @default the option of connect() */
  optimize?: boolean
  /**
   * How long the mesh retains a result that nobody has fetched, or the finished parts of a failed save: at most 30
   * days. Only time during which the mesh is running counts.
   * @default 86_400_000 (one day)
   */
  ttlMs?: number
}

/** The port through which datasets submit detached jobs. */
export interface Detacher {
  /** Resolves when the plan is stored with three owners and the job is committed to the log. */
  detach<R>(plan: Plan, terms: DetachedTerms, options: SubmitOptions): Promise<DetachedJob<R>>
}

export type SubmitOptions = Pick<RunOptions, 'signal' | 'callSite' | 'subject'> & { name: string }
