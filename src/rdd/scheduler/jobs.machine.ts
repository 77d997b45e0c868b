import type { z } from 'zod'
import { invariant, ShoalError, toWire, type ErrorCode, type WireError } from '../../base/errors.ts'
import { nextEvicted, type HistoryEntry } from '../../base/history-eviction.ts'
import type { ApplyContext, SubMachine } from '../../base/submachine.ts'
import { DETACHED, JOBS } from '../config.ts'
import type { DetachedTerms } from '../plan/detached-job.ts'
import type { JobQuery } from '../plan/traces/query-trace.ts'
import type { JobSubject } from '../plan/schema/job-subject.ts'
import type { jobsCommand } from './jobs-command.ts'
import { judgeReads, type ShuffleRecord } from './shuffle-record.ts'

/**
 * Attached jobs are recorded only so that every peer can list them. For a detached job, which runs without its program,
 * the record is authoritative: each new leader resumes the job from it.
 */

export type JobStatus = 'running' | 'done' | 'failed' | 'cancelled'

export interface JobRecord extends JobSubject {
  jobId: string
  name: string
  /** Where the program called the action, as "job.ts:12". */
  callSite?: string
  /** The submitting client, and the peer it was attached to when the job started. */
  requester: string
  relay: string
  planHash: string
  status: JobStatus
  startedMs: number
  endedMs?: number
  /** Why it failed or was cancelled. */
  reason?: string
  /** Code of the error that it failed with. */
  code?: ErrorCode
  /** What the failed task of a detached job threw. Never listed. */
  thrown?: string
  tasks?: number
  retried?: number
  /** The query whose step it runs. */
  query?: JobQuery
  /** Set if the job runs without a client. */
  detached?: DetachedTerms
  /** Decrypts the environment variables in its stored plan. Never listed. */
  variablesKey?: string
  /** The log time until which a result, or the parts of a failed save, are retained. `age-results` postpones it. */
  keptUntilMs?: number
  /** Incremented when a detached job is resumed, or must recompute its shuffles. @default 0 */
  run?: number
  /** The last run that started over, in a directory of its own. */
  partsRun?: number
  resumedMs?: number
  /** A map output changed while tasks wrote parts from it, so these may not fit each other. Only starting over helps. */
  hasMixedParts?: true
  /** Present while the job runs or is resumable. */
  shuffles?: ShuffleRecord
}

export type JobsCommand = z.infer<typeof jobsCommand>
type CommandOf<Type> = Extract<JobsCommand, { type: Type }>
export type DetachJob = CommandOf<'detach'>
export type ResumeJob = CommandOf<'resume'>
export type JobChangeBatch = CommandOf<'jobs'>
export type JobChange = JobChangeBatch['changes'][number]

type Aged = Pick<ApplyContext, 'term' | 'timeMs'>

export type JobsResult = { ok: true } | { ok: false; error: WireError }

const MIXED =
  'a shuffle changed while its parts were written, so they may not fit each other; run the job again'

/** The mesh version from which `nextEvicted` bounds the history. Earlier entries of stored logs keep their effect. */
const SHARES_SINCE = 5

/** The id becomes a directory name, so its characters are restricted. */
const DETACHED_ID = /^[0-9a-z]{1,64}\/1$/

/**
 * The job table, a part of the replicated state that every peer builds by applying the Raft log. Its size is bounded by
 * session leases for running attached jobs, `DETACHED.jobsMax` for detached jobs that run or retain output, and
 * `JOBS.historyMax` for ended jobs.
 */
export class Jobs implements SubMachine<JobsCommand, JobsResult> {
  readonly #jobs = new Map<string, JobRecord>()
  /** The last `age-results`. */
  #aged: Aged | undefined
  readonly #version: { readonly logged: number }

  constructor(version: { readonly logged: number } = { logged: SHARES_SINCE }) {
    this.#version = version
  }

  apply(command: JobsCommand, context: ApplyContext): JobsResult {
    if (command.type === 'detach') return this.#detach(command.job, context)
    if (command.type === 'resume') return this.#resume(command, context)
    if (command.type === 'read-shuffles') return this.#readShuffles(command, context)
    if (command.type === 'age-results') this.#age(context)
    else if (command.type === 'start-over') this.#startOver(command)
    else for (const change of command.changes) this.#change(change, context)
    return { ok: true }
  }

  #age({ term, timeMs }: ApplyContext): void {
    const last = this.#aged
    this.#aged = { term, timeMs }
    if (term === last?.term) return
    for (const job of this.#jobs.values()) {
      if (job.keptUntilMs !== undefined)
        job.keptUntilMs += timeMs - Math.max(last?.timeMs ?? 0, job.endedMs ?? 0)
    }
  }

  #detach(job: DetachJob['job'], { timeMs }: ApplyContext): JobsResult {
    const known = this.#jobs.get(job.jobId)
    if (known !== undefined && known.detached !== undefined && known.planHash === job.planHash)
      return { ok: true }
    const refused =
      known !== undefined || !DETACHED_ID.test(job.jobId)
        ? badId(job.jobId)
        : this.#detachedCount() >= DETACHED.jobsMax
          ? tooMany(this.list().filter(isResumable).length)
          : undefined
    if (refused !== undefined) return { ok: false, error: toWire(refused) }
    this.#jobs.set(job.jobId, { ...job, status: 'running', startedMs: timeMs })
    return { ok: true }
  }

  #resume({ jobId, run, startsOver }: ResumeJob, { timeMs }: ApplyContext): JobsResult {
    const job = this.#jobs.get(jobId)
    if (job?.detached === undefined) return refusal(unknownJob(jobId))
    if (job.status === 'running' || run < (job.run ?? 0)) return { ok: true }
    const { hasMixedParts, ...unmixed } = job
    const refused =
      whyNotResumable(job) ?? (hasMixedParts && !startsOver ? resumeRefused(jobId, MIXED) : undefined)
    if (refused !== undefined) return refusal(refused)
    const {
      endedMs: _ended,
      reason: _reason,
      code: _code,
      thrown: _thrown,
      keptUntilMs: _kept,
      shuffles,
      ...rest
    } = unmixed
    const next = (job.run ?? 0) + 1
    this.#jobs.set(jobId, {
      ...rest,
      status: 'running',
      run: next,
      resumedMs: timeMs,
      ...(startsOver ? { partsRun: next } : shuffles?.is === 'writing' && { shuffles }),
    })
    return { ok: true }
  }

  #startOver({ jobId, run }: CommandOf<'start-over'>): void {
    const job = this.#jobs.get(jobId)
    if (job?.detached === undefined || job.status !== 'running' || (job.run ?? 0) !== run) return
    job.run = job.partsRun = run + 1
    delete job.shuffles
  }

  #readShuffles(command: CommandOf<'read-shuffles'>, { term }: ApplyContext): JobsResult {
    const { jobId, run } = command
    const job = this.#jobs.get(jobId)
    if (job?.detached === undefined || job.status !== 'running' || (job.run ?? 0) !== run)
      return refusal(unknownJob(jobId))
    if (command.term !== term)
      return refusal(new ShoalError('STALE_LEADER', { term: command.term, seen: term }))
    const verdict = judgeReads(job.shuffles, command, term)
    if (verdict.type === 'refuse') return refusal(shuffleChanged(jobId, verdict.node))
    if (verdict.type === 'admit') job.shuffles = verdict.record
    else {
      job.run = run + 1
      delete job.shuffles
    }
    return { ok: true }
  }

  #change(command: JobChange, context: ApplyContext): void {
    switch (command.type) {
      case 'job-start': {
        // A new leader may propose the same start again. It must not revive an ended job.
        if (this.#jobs.has(command.jobId)) break
        const { type: _, agoMs, ...fields } = command
        const startedMs = context.timeMs - agoMs
        this.#jobs.set(command.jobId, { ...fields, status: 'running', startedMs })
        this.#boundHistory()
        break
      }
      case 'job-end': {
        const job = this.#jobs.get(command.jobId)
        if (job === undefined) {
          this.#endQuery(command, context)
          this.#endStatement(command)
          break
        }
        const { type: _, jobId: _jobId, run = 0, agoMs = 0, replacesDone, ...fields } = command
        const isCancellation = command.status === 'cancelled'
        if (isCancellation && isResumable(job)) this.#release(job)
        const isOpen = job.status === 'running' || (job.status === 'done' && replacesDone && !job.detached)
        if (!isOpen || (!isCancellation && run !== (job.run ?? 0))) break
        Object.assign(job, fields, { endedMs: Math.max(job.startedMs, context.timeMs - agoMs) })
        const retentionMs = retentionMsOf(job)
        if (retentionMs !== undefined) job.keptUntilMs = context.timeMs + retentionMs
        if (!isResumable(job)) delete job.shuffles
        this.#boundHistory()
        break
      }
      case 'result-gone': {
        const job = this.#jobs.get(command.jobId)
        if (job?.keptUntilMs === undefined) break
        if (!command.taken && job.keptUntilMs > context.timeMs) break
        this.#release(job)
        break
      }
    }
  }

  /** Records the end on the query's latest job. The first end wins. */
  #endQuery(
    { jobId, status, reason = '', agoMs = 0 }: JobChange & { type: 'job-end' },
    { timeMs }: ApplyContext,
  ): void {
    if (status === 'done') return
    const jobs = this.list().filter(({ query }) => query?.id === jobId)
    const last = jobs.at(-1)
    if (last?.query === undefined || jobs.some(({ query }) => query?.end !== undefined)) return
    last.query = { ...last.query, end: { status, reason, atMs: timeMs - agoMs } }
  }

  /** Records the failure or success on the statement's latest job. */
  #endStatement({ jobId, status, reason = '', rowCounts }: JobChange & { type: 'job-end' }): void {
    if (status === 'cancelled') return
    const last = this.list().findLast(({ statement }) => statement?.id === jobId)
    if (last?.statement === undefined) return
    const end =
      status === 'done'
        ? ({ hasSucceeded: true, ...(rowCounts && { rowCounts }) } as const)
        : { failure: reason }
    last.statement = { ...end, ...last.statement }
  }

  #release(job: JobRecord): void {
    delete job.keptUntilMs
    delete job.shuffles
    this.#boundHistory()
  }

  list(): JobRecord[] {
    return [...this.#jobs.values()]
  }

  get(jobId: string): JobRecord | undefined {
    return this.#jobs.get(jobId)
  }

  snapshot(): unknown {
    return { jobs: this.list(), ...(this.#aged !== undefined && { aged: this.#aged }) }
  }

  restore(snapshot: unknown): void {
    this.#jobs.clear()
    const { jobs, aged } = snapshot as { jobs: JobRecord[]; aged?: Aged }
    for (const job of jobs) this.#jobs.set(job.jobId, { ...job })
    this.#aged = aged
  }

  assertInvariants(): void {
    let history = 0
    for (const job of this.#jobs.values()) {
      invariant(
        (job.status === 'running') === (job.endedMs === undefined),
        `${job.jobId} has ended without an end`,
      )
      invariant(
        job.keptUntilMs === undefined || retentionMsOf(job) !== undefined,
        `${job.jobId} keeps a result or parts that it cannot have`,
      )
      invariant(
        job.shuffles === undefined || job.status === 'running' || isResumable(job),
        `${job.jobId} remembers shuffles that nothing will read`,
      )
      invariant((job.partsRun ?? 0) <= (job.run ?? 0), `${job.jobId} has the parts of a later run`)
      if (!isHeld(job)) history += 1
    }
    invariant(history <= JOBS.historyMax, `${history} ended jobs are listed`)
    invariant(this.#detachedCount() <= DETACHED.jobsMax, 'detached jobs are bounded')
  }

  #detachedCount(): number {
    let count = 0
    for (const job of this.#jobs.values()) if (job.detached !== undefined && isHeld(job)) count += 1
    return count
  }

  #boundHistory(): void {
    const ended = this.list().filter(job => !isHeld(job))
    // Each change adds at most one job to the history.
    if (ended.length <= JOBS.historyMax) return
    const jobId =
      this.#version.logged < SHARES_SINCE
        ? oldestOf(ended)
        : nextEvicted(historyOf(ended), JOBS.historyShares)
    if (jobId !== undefined) this.#jobs.delete(jobId)
  }
}

/** A call site stays the same when a program restarts or runs on a schedule. All steps of a failed query count as failed. */
function historyOf(ended: readonly JobRecord[]): HistoryEntry[] {
  const failed = ended.filter(({ status, query }) => status === 'failed' || query?.end?.status === 'failed')
  const failedIds = new Set(failed.map(({ jobId, query }) => query?.id ?? jobId))
  return ended.map(({ jobId, callSite, name, query, endedMs = 0 }) => ({
    id: jobId,
    origin: callSite ?? (query === undefined ? name : 'a query'),
    hasFailed: failedIds.has(query?.id ?? jobId),
    endedMs,
  }))
}

/** The job that releases up to 0.5.0 evict: the first to start, or the first to end if that one is a save. */
function oldestOf(ended: readonly JobRecord[]): string | undefined {
  const output = ended[0]?.detached?.output
  const ends =
    output?.kind === 'files' && output.ttlMs !== undefined ? ended.map(job => job.endedMs ?? 0) : [0]
  return ended[ends.indexOf(Math.min(...ends))]?.jobId
}

/** Whether the record is exempt from eviction. */
function isHeld({ status, keptUntilMs }: JobRecord): boolean {
  return status === 'running' || keptUntilMs !== undefined
}

/** How long an ended job retains its directory. */
function retentionMsOf({ status, detached }: JobRecord): number | undefined {
  return status === (detached?.output.kind === 'result' ? 'done' : 'failed')
    ? detached?.output.ttlMs
    : undefined
}

/** Whether the job is a failed save whose parts are retained. */
export function isResumable({ status, keptUntilMs }: Pick<JobRecord, 'status' | 'keptUntilMs'>): boolean {
  return status === 'failed' && keptUntilMs !== undefined
}

/** The job must have ended. */
export function whyNotResumable(
  job: Pick<JobRecord, 'jobId' | 'status' | 'keptUntilMs' | 'detached'>,
): ShoalError | undefined {
  if (isResumable(job)) return undefined
  const { jobId, status, detached } = job
  if (status === 'done') return resumeRefused(jobId, 'it is done')
  const reason =
    status === 'cancelled'
      ? 'it was cancelled'
      : detached?.output.kind !== 'files'
        ? 'only saves to the mesh keep their parts when they fail'
        : detached.output.ttlMs === undefined
          ? 'it was submitted by Shoal 0.2.0 or older'
          : 'its parts have expired or were removed'
  return resumeRefused(jobId, `${reason}; run the job again`)
}

export function resumeRefused(jobId: string, reason: string, path?: string): ShoalError {
  const details = { job: jobId, reason, ...(path !== undefined && { path }) }
  return new ShoalError('RESUME_REFUSED', details, `job ${jobId} cannot be resumed: ${reason}`)
}

function refusal(error: ShoalError): JobsResult {
  return { ok: false, error: toWire(error) }
}

function unknownJob(jobId: string): ShoalError {
  return new ShoalError('JOB_UNKNOWN', { job: jobId }, `${jobId} is not a known detached job`)
}

function shuffleChanged(jobId: string, node: number): ShoalError {
  const text =
    `a shuffle of job ${jobId} came out different when it was computed again, so it no longer fits the finished parts: ` +
    'a closure before it uses time, chance or outside state; make it depend on its input alone, or checkpoint before the ' +
    'shuffle, and run the job again'
  return new ShoalError('TASK_NONDETERMINISTIC', { job: jobId, shuffle: String(node) }, text)
}

function badId(jobId: string): ShoalError {
  const reason = `${jobId} is not the id of a new detached job`
  return new ShoalError('BAD_MESSAGE', { type: 'detach', reason }, reason)
}

function tooMany(failed: number): ShoalError {
  const limit = DETACHED.jobsMax
  const text =
    `the mesh holds at most ${limit} detached jobs that run or whose results wait: ` +
    'take results (shoal job result), or cancel jobs' +
    (failed === 0
      ? ''
      : `. ${failed} of them are failed saves that keep their parts: resume or cancel those (shoal jobs)`)
  return new ShoalError('BUSY', { what: 'detached jobs', limit }, text)
}
