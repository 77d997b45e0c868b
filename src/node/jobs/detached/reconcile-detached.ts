import {
  DETACHED_ROOT,
  detachedDirectory,
  isResumable,
  runIdOf,
  type JobChange,
  type JobRecord,
} from '../../../rdd/index.ts'
import { DETACHED_DRIVER } from '../../config.ts'
import type { RunEffect } from '../runs/reconcile-runs.ts'

type JobEnd = Extract<JobChange, { type: 'job-end' }>

/** The state of all detached jobs, as their leader sees it. */
export interface DetachedView {
  /** This peer's estimate of the log time, in epoch milliseconds. */
  nowMs: number
  /** How long this leader has led. */
  ledMs: number
  /** How long ago it last logged `age-results`; undefined when it has not. */
  sinceAgedMs: number | undefined
  /** The records of all detached jobs in the replicated state. */
  jobs: readonly JobRecord[]
  /** Runs whose plan the scheduler of this leader has. These three are by `runIdOf`. */
  adopted: ReadonlySet<string>
  /** The adopted runs that have all their parts, with their task counts. */
  complete: ReadonlyMap<string, { tasks: number; retried: number }>
  /** Ends of runs that this leader has decided on, and that are not in the log yet. */
  pendingEnds: ReadonlyMap<string, JobEnd>
  /** The adopted runs whose job is to start over. */
  startingOver: ReadonlySet<string>
  /** The directories below `/.jobs`. */
  directories: readonly { name: string; modifiedMs: number }[]
  /** The directories of submitted programs: those still in use (`claimed`), and those of past runs (`known`). */
  ofRuns?: { claimed: readonly string[]; known: readonly string[] }
  /** True while the job's directory of parts exists. */
  hasParts(job: JobRecord): boolean
  /** The grace period of a directory without a job. Its client may be about to submit the job. */
  orphanMs: number
}

export type DetachedEffect =
  | RunEffect
  /** Adopt the job: read its plan, count its finished parts, and schedule the others. */
  | { type: 'adopt'; job: JobRecord }
  /** Make the output visible. An earlier leader may have done so already. */
  | { type: 'commit'; job: JobRecord; tasks?: number; retried?: number }
  /** Discard its parts, and compute all of them in another run. */
  | { type: 'start-over'; job: JobRecord }
  | { type: 'end'; end: JobEnd }
  | { type: 'forget'; runId: string }
  /** The parts of a failed save are gone, so nothing is left to resume. */
  | { type: 'release'; jobId: string }
  /** Log that the mesh has been up until now, so that downtime does not count towards the TTL of results. */
  | { type: 'age' }
  /** Drop a result that was not fetched, or parts that were not resumed, within the TTL. */
  | { type: 'expire'; jobId: string }
  | { type: 'remove'; directory: string }

/**
 * Computes the effects that are due for detached jobs, which `DetachedDriver` then performs. It is pure and depends
 * only on the current state, so it does not matter which leader started an effect or how far it got.
 */
export function reconcileDetached(view: DetachedView): DetachedEffect[] {
  const effects: DetachedEffect[] = []
  const current = new Set(view.jobs.filter(({ status }) => status === 'running').map(runIdOf))
  for (const runId of new Set([...view.adopted, ...view.pendingEnds.keys()]))
    if (!current.has(runId)) effects.push({ type: 'forget', runId })
  const claimed = new Set(view.ofRuns?.claimed)
  const known = new Set(view.ofRuns?.known)
  for (const job of view.jobs) {
    const { jobId, status, detached, keptUntilMs } = job
    if (detached === undefined) continue
    const directory = detachedDirectory(jobId)
    known.add(directory)
    if (status === 'running') {
      claimed.add(directory)
      effects.push(...effectsOf(job, view))
      continue
    }
    if (keptUntilMs === undefined) continue
    claimed.add(directory)
    if (isResumable(job) && !view.hasParts(job)) effects.push({ type: 'release', jobId })
    // Until this leader has aged the results, the deadline may include time in which the mesh was down.
    const isReliable = view.sinceAgedMs !== undefined || view.ledMs >= ttlOf(job)
    if (isReliable && keptUntilMs <= view.nowMs) effects.push({ type: 'expire', jobId })
  }
  if (view.jobs.some(job => needsAging(job, view))) effects.push({ type: 'age' })
  for (const { name, modifiedMs } of view.directories) {
    const directory = `${DETACHED_ROOT}/${name}`
    if (claimed.has(directory)) continue
    if (known.has(directory) || modifiedMs + view.orphanMs <= view.nowMs)
      effects.push({ type: 'remove', directory })
  }
  return effects
}

/** 0 for a job that retains nothing after it ends. */
function ttlOf({ detached }: JobRecord): number {
  return detached?.output.ttlMs ?? 0
}

/** `age` is due once per term, if possible before a result exists, and then at intervals for the next leader's sake. */
function needsAging(job: JobRecord, { sinceAgedMs }: DetachedView): boolean {
  if (job.keptUntilMs === undefined)
    return sinceAgedMs === undefined && job.status === 'running' && ttlOf(job) > 0
  const { agingsPerTtl, ageEveryMinMs } = DETACHED_DRIVER
  return (sinceAgedMs ?? Infinity) >= Math.max(ageEveryMinMs, ttlOf(job) / agingsPerTtl)
}

function effectsOf(job: JobRecord, view: DetachedView): DetachedEffect[] {
  const { detached } = job
  const runId = runIdOf(job)
  const pendingEnd = view.pendingEnds.get(runId)
  if (pendingEnd !== undefined) return [{ type: 'end', end: pendingEnd }]
  if (view.startingOver.has(runId)) return [{ type: 'start-over', job }]
  const totals = view.complete.get(runId)
  const saves = detached?.output.kind === 'files'
  if (!view.hasParts(job)) {
    // The commit moves the parts atomically. If they are gone, an earlier leader committed them and died before it
    // logged the job's end.
    if (saves) return [{ type: 'commit', job, ...totals }]
    const reason = 'its parts were removed while it ran'
    return [{ type: 'end', end: endOf(job, { status: 'failed', reason, code: 'NOT_FOUND' }) }]
  }
  if (totals !== undefined) {
    if (saves) return [{ type: 'commit', job, ...totals }]
    return [{ type: 'end', end: endOf(job, { status: 'done', ...totals }) }]
  }
  return view.adopted.has(runId) ? [] : [{ type: 'adopt', job }]
}

/** The log change that ends the job's current run. A first run has no number. */
export function endOf({ jobId, run }: JobRecord, fields: Omit<JobEnd, 'type' | 'jobId' | 'run'>): JobEnd {
  return { type: 'job-end', jobId, ...fields, ...(run !== undefined && { run }) }
}
