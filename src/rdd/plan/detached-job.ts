import type { z } from 'zod'
import type { AbortOptions } from '../../base/time/deadline.ts'
import { humanTime } from '../../base/units.ts'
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
  jobId: string
  name: string
  status: 'running' | 'done' | 'failed' | 'cancelled'
  /** Milliseconds since the epoch. */
  startedMs: number
  endedMs?: number
  /** Why it failed or was cancelled. */
  reason?: string
  /** Parts that are finished and durable: no crash makes them run again. */
  parts: { done: number; of: number }
  /** The output directory of a save. */
  path?: string
  /** The result, or the finished parts of a failed save, stay until then. */
  keptUntilMs?: number
  /** For a resumable save: how many parts are finished, when they expire, and the command to resume. */
  advice?: string
}

export interface ResultOptions extends AbortOptions {
  /** Retains the result for other readers until it expires. @default false: it is deleted once fully read */
  keep?: boolean
}

/** A job that outlives this program. Other programs get it with `mesh.detachedJob(jobId)`. */
export interface DetachedJob<R> {
  readonly jobId: string
  /** @throws JOB_UNKNOWN if the job ended long ago or never existed */
  status(options?: AbortOptions): Promise<DetachedStatus>
  /** Resolves when it is done. @throws what it failed with, JOB_CANCELLED, JOB_UNKNOWN */
  wait(options?: AbortOptions): Promise<void>
  /**
   * Waits for the job and returns the action's result, or undefined for a save. Taking the result deletes it from the
   * mesh, but this object retains it. @throws as `wait`; RESULT_GONE if it was already taken or has expired
   */
  result(options?: ResultOptions): Promise<R>
  /**
   * Cancels the job, or removes the parts of a failed save. @throws JOB_UNKNOWN if it is neither running nor resumable
   */
  cancel(reason?: string, options?: AbortOptions): Promise<void>
  /**
   * Has the mesh compute the missing parts of a failed save, under the same id. Resolves when the job runs again, and does
   * nothing if it runs already.
   * @throws RESUME_REFUSED when an input has changed, the parts are gone, or the job is no failed save; JOB_UNKNOWN
   */
  resume(options?: AbortOptions): Promise<void>
}

export interface DetachOptions extends AbortOptions {
  /** For job lists. @default the action's name */
  name?: string
  /** As for every action: a task that runs longer is ended. @default no limit */
  taskTimeoutMs?: number
  /** As for every action: false turns speculative attempts off. @default that of `connect()`, true */
  speculation?: boolean
  /** How long a result waits to be taken, or a failed save to be resumed. @default DETACHED.ttlMs, a day */
  ttlMs?: number
}

/** The port through which datasets submit detached jobs. */
export interface Detacher {
  /** Resolves when the plan is stored with three owners and the job is committed to the log. */
  detach<R>(
    plan: Plan,
    terms: DetachedTerms,
    options: AbortOptions & { name: string; callSite?: string },
  ): Promise<DetachedJob<R>>
}
