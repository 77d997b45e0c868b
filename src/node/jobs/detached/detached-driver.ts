import { randomBytes } from 'node:crypto'
import {
  asFileId,
  fromWire,
  hasCode,
  ShoalError,
  sleep,
  toWire,
  withDeadline,
  type StallTimeout,
  type WireError,
} from '../../../base/index.ts'
import { decodeThrown, encodeThrown } from '../../../base/values/thrown-value.ts'
import {
  DETACHED_ROOT,
  detachedDirectory,
  detachedPartAt,
  isResumable,
  jobIdOf,
  partsDirectory,
  REASON_MAX,
  runIdOf,
  type DetachJob,
  type JobChange,
  type JobRecord,
  type JobsResult,
  type ResumeJob,
  type ShuffleReads,
} from '../../../rdd/index.ts'
import { DETACHED_DRIVER } from '../../config.ts'
import { awaitsTime, directoriesOf, reconcileRuns } from '../runs/reconcile-runs.ts'
import type { DetachedPorts, DetachedScheduling } from './detached-ports.ts'
import { DetachedRecords } from './detached-records.ts'
import { EffectRunner } from './effect-runner.ts'
import { endOf, reconcileDetached, type DetachedEffect } from './reconcile-detached.ts'

type JobEnd = Extract<JobChange, { type: 'job-end' }>

/**
 * Stands in for the program of each detached job, as part of one term's `JobLeader`. It *adopts* (schedules) the jobs
 * that the log lists as running, counts their *parts* (the stored output of each partition) as done, commits the output
 * and cleans up. A *run* is one execution of a job; resuming starts another. All that the next leader needs is in the
 * log and in files. It also performs the effects that `reconcileRuns` computes for submitted programs.
 */
export class DetachedDriver {
  readonly #ports: DetachedPorts
  readonly #scheduling: DetachedScheduling
  readonly #jobs: DetachedRecords
  /** These four are keyed by run id. `DetachedView` describes them. */
  readonly #adopted = new Set<string>()
  readonly #complete = new Map<string, { tasks: number; retried: number }>()
  readonly #pendingEnds = new Map<string, JobEnd>()
  readonly #startingOver = new Set<string>()
  /**
   * Runs that DuckDB 1.5 may have begun. Its shuffles never match those of 2.0, so such a job starts over once instead of
   * failing.
   */
  readonly #mayStartOver = new Set<string>()
  /** Functions that abort the unfinished uploads of runs that save to S3. */
  readonly #aborters = new Map<string, () => Promise<boolean>>()
  /** Runs with parts that became durable since the last tick. They are counted a tick later, even if unreported. */
  #landed = new Set<string>()
  #landedBefore = new Set<string>()
  #renewedMs = -Infinity
  /** The time of the first tick, and the time from it to the latest one. */
  #firstMs: number | undefined
  #ledMs = 0
  /** `#ledMs` at the last `age-results`. */
  #agedMs: number | undefined
  readonly #stopped = new AbortController()
  readonly #runner: EffectRunner

  constructor(ports: DetachedPorts, scheduling: DetachedScheduling) {
    this.#ports = ports
    this.#scheduling = scheduling
    this.#jobs = new DetachedRecords(ports)
    this.#runner = new EffectRunner(
      { due: () => this.#dueEffects(), perform: (effect, signal) => this.#perform(effect, signal) },
      ports.log,
      this.#stopped.signal,
    )
  }

  stop(): void {
    this.#stopped.abort(new ShoalError('CANCELLED', { what: 'the lead of this peer' }))
  }

  /** Resolves when the job is committed to the log. @throws BUSY, BAD_MESSAGE, NO_QUORUM */
  async accept(job: DetachJob['job']): Promise<JobsResult> {
    const result = await this.#ports.record({ type: 'detach', job }, { signal: this.#stopped.signal })
    this.reconcile()
    return result
  }

  /** Resolves when the next run has begun, so that its history does not end with the failure. */
  async resume(request: Omit<ResumeJob, 'type'>): Promise<JobsResult> {
    const result = await this.#ports.record({ type: 'resume', ...request }, { signal: this.#stopped.signal })
    this.reconcile()
    const job = this.#jobs.recordOf(request.jobId)
    if (job !== undefined) await this.#runner.attemptAt({ type: 'adopt', job })
    return result
  }

  /** Resolves when the cancellation is committed. @returns false if no such detached job is running or resumable */
  async cancel(jobId: string, reason: string): Promise<boolean> {
    if (!this.manages(jobId)) return false
    const abortUploads = this.#aborters.get(runIdOf(this.#jobs.recordOf(jobId)!))
    await this.#recordCancellation(jobId, reason, this.#stopped.signal)
    this.reconcile()
    await this.#abort(jobId, abortUploads)
    return true
  }

  onFailure(runId: string, abortUploads: (() => Promise<boolean>) | undefined): void {
    if (abortUploads !== undefined) this.#aborters.set(runId, abortUploads)
  }

  async #abort(jobId: string, abortUploads: (() => Promise<boolean>) | undefined): Promise<void> {
    if ((await abortUploads?.()) === false)
      this.#ports.log.warn({ jobId }, 'the unfinished uploads of a job could not be aborted')
  }

  async #recordCancellation(jobId: string, reason: string, signal: AbortSignal): Promise<void> {
    const job = this.#jobs.recordOf(jobId)
    if (job === undefined) return
    const end = endOf(job, { status: 'cancelled', reason: reason.slice(0, REASON_MAX) })
    if (job.status === 'running') this.#pendingEnds.set(runIdOf(job), end)
    await this.#ports.record({ type: 'jobs', changes: [end] }, { signal })
  }

  /**
   * Logs the versions of the shuffles that tasks are about to read, and fails the job if they do not fit its parts.
   * @returns true when the tasks may be launched; otherwise the run is over
   */
  async admit(runId: string, term: number, reads: ShuffleReads): Promise<boolean> {
    const { signal: stopped } = this.#stopped
    for (
      let job = this.#jobs.jobOf(runId);
      job !== undefined && !stopped.aborted;
      job = this.#jobs.jobOf(runId)
    ) {
      const command = { type: 'read-shuffles', jobId: job.jobId, run: job.run ?? 0, term, ...reads } as const
      try {
        using signal = withDeadline('logging the shuffles of a job', DETACHED_DRIVER.effectTimeoutMs, stopped)
        const result = await this.#ports.record(command, { signal })
        if (!result.ok && result.error.code === 'TASK_NONDETERMINISTIC') this.#fail(runId, result.error)
        this.reconcile()
        return result.ok && this.#jobs.jobOf(runId) !== undefined
      } catch (error) {
        this.#ports.log.debug({ runId, error: toWire(error) }, 'the shuffles of a job will be logged again')
        await sleep(DETACHED_DRIVER.retryMs, { signal: stopped }).catch(() => {})
      }
    }
    return false
  }

  /** The client has read the whole result. */
  async resultFetched(jobId: string): Promise<void> {
    const changes: JobChange[] = [{ type: 'result-gone', jobId, taken: true }]
    await this.#ports.record({ type: 'jobs', changes }, { signal: this.#stopped.signal })
    this.reconcile()
  }

  /** True when the job is detached, and runs or can be resumed. */
  manages(jobId: string): boolean {
    const job = this.#jobs.recordOf(jobId)
    return job !== undefined && (job.status === 'running' || isResumable(job))
  }

  /** The scheduler has finished the run: all parts are durable. */
  completed(runId: string, totals: { tasks: number; retried: number }): void {
    if (!this.#adopted.has(runId)) return
    this.#complete.set(runId, totals)
    this.reconcile()
  }

  /** The scheduler has failed the run. It notices a changed map output only after tasks may have read it. */
  failed(runId: string, error: WireError, tasks: number): void {
    const isMixed = error.code === 'TASK_NONDETERMINISTIC'
    this.#fail(runId, error, { tasks, ...(isMixed && { hasMixedParts: true }) })
  }

  #fail(
    runId: string,
    { code, message, details }: WireError,
    more: Pick<JobEnd, 'tasks' | 'hasMixedParts'> = {},
  ): void {
    const job = this.#jobs.jobOf(runId)
    if (job === undefined || this.#pendingEnds.has(runId) || this.#startingOver.has(runId)) return
    if (code === 'TASK_NONDETERMINISTIC' && this.#mayStartOver.has(runId)) {
      this.#startingOver.add(runId)
      return this.reconcile()
    }
    const reason = message.replaceAll(runId, job.jobId).slice(0, REASON_MAX)
    const status = code === 'JOB_CANCELLED' ? 'cancelled' : 'failed'
    const { thrown } = details
    const cause = typeof thrown === 'string' && { thrown: encodeThrown(decodeThrown(thrown), REASON_MAX) }
    this.#pendingEnds.set(runId, endOf(job, { status, reason, code, ...cause, ...more }))
    this.reconcile()
  }

  /** A file of the mesh became visible. It may be a part of a detached job. */
  onFile(path: string): void {
    const part = detachedPartAt(path)
    const job = part && this.#jobs.recordOf(part.jobId)
    if (job !== undefined) this.#landed.add(runIdOf(job))
  }

  /**
   * Counts durable parts as done, whichever attempt wrote them. It is called before tasks are retried, because an
   * executor may have died between writing a part and reporting it.
   */
  countParts(runIds: Iterable<string> = this.#adopted): void {
    for (const runId of runIds) {
      const job = this.#adopted.has(runId) ? this.#jobs.jobOf(runId) : undefined
      if (job !== undefined) this.#scheduling.accept(runId, this.#jobs.partsOf(job))
    }
  }

  /**
   * Counts unreported parts, renews leases, and starts the effects that are due.
   * @param nowMs Monotonic time, excluding process pauses.
   */
  tick(nowMs: number): void {
    this.#firstMs ??= nowMs
    this.#ledMs = nowMs - this.#firstMs
    this.countParts(this.#landedBefore)
    this.#landedBefore = this.#landed
    this.#landed = new Set()
    if (nowMs - this.#renewedMs >= DETACHED_DRIVER.renewEveryMs) {
      this.#renewedMs = nowMs
      this.#scheduling.renew(this.#jobs.running().map(runIdOf))
    }
    this.reconcile()
  }

  /** Whether nothing can fall due until the replicated state changes. */
  get isIdle(): boolean {
    const isOpen = ({ status, keptUntilMs }: JobRecord): boolean =>
      status === 'running' || keptUntilMs !== undefined
    const runs = this.#ports.runs?.view()
    const claimed = new Set(runs && directoriesOf(runs).claimed)
    const directories = (this.#ports.list(DETACHED_ROOT) ?? []).filter(({ path }) => !claimed.has(path))
    return (
      this.#adopted.size + this.#pendingEnds.size + directories.length === 0 &&
      (runs === undefined || !awaitsTime(runs)) &&
      !this.#ports.jobs().some(isOpen)
    )
  }

  /** Starts every due effect that is not already in flight. */
  reconcile(): void {
    this.#runner.startDue()
  }

  #dueEffects(): DetachedEffect[] {
    const jobs = this.#ports.jobs().filter(({ detached }) => detached !== undefined)
    const directories = this.#ports.list(DETACHED_ROOT) ?? []
    const runs = this.#ports.runs?.view()
    const ofRuns = runs === undefined ? [] : reconcileRuns(runs)
    if (jobs.length === 0 && directories.length === 0 && this.#adopted.size === 0) return ofRuns
    return reconcileDetached({
      ...(runs && { ofRuns: directoriesOf(runs) }),
      nowMs: this.#ports.epochMs(),
      ledMs: this.#ledMs,
      sinceAgedMs: this.#agedMs === undefined ? undefined : this.#ledMs - this.#agedMs,
      jobs,
      adopted: this.#adopted,
      complete: this.#complete,
      pendingEnds: this.#pendingEnds,
      startingOver: this.#startingOver,
      directories,
      hasParts: job => this.#ports.exists(partsDirectory(job)),
      orphanMs: DETACHED_DRIVER.orphanMs,
    }).concat(ofRuns)
  }

  async #perform(effect: DetachedEffect, signal: StallTimeout): Promise<void> {
    switch (effect.type) {
      case 'adopt':
        await this.#adopt(effect.job, signal)
        break
      case 'commit':
        await this.#commit(effect, signal)
        break
      case 'start-over': {
        const { jobId, run = 0 } = effect.job
        await this.#ports.mkdir(partsDirectory({ jobId, partsRun: run + 1 }), { signal })
        await this.#ports.record({ type: 'start-over', jobId, run }, { signal })
        break
      }
      case 'end':
        // Abort before the end is published, or this could abort the uploads of the next save to that path.
        if (effect.end.status === 'failed' && this.#aborters.size > 0)
          await this.#abort(effect.end.jobId, this.#aborters.get(runIdOf(effect.end)))
        await this.#ports.record({ type: 'jobs', changes: [effect.end] }, { signal })
        this.#pendingEnds.delete(runIdOf(effect.end))
        break
      case 'forget':
        this.#forget(effect.runId)
        break
      case 'release':
        // A cancellation, unlike `result-gone`, also ends a run that has begun meanwhile.
        await this.#recordCancellation(effect.jobId, 'its parts were removed', signal)
        break
      case 'age':
        await this.#ports.record({ type: 'age-results' }, { signal })
        this.#agedMs = this.#ledMs
        break
      case 'expire':
        await this.#ports.record(
          { type: 'jobs', changes: [{ type: 'result-gone', jobId: effect.jobId, taken: false }] },
          { signal },
        )
        break
      case 'propose': {
        const result = await this.#ports.runs?.propose(effect.command, { signal })
        if (result?.ok === false) throw fromWire(result.error)
        break
      }
      case 'cancel-job':
        await this.#scheduling.cancel(effect.jobId, effect.reason)
        // The end of an attached job reaches the log a moment later.
        await sleep(DETACHED_DRIVER.retryMs, { signal })
        break
      case 'remove':
        // A stale leader may have seen a directory, but not its job.
        await this.#ports.readBarrier({ signal })
        if (this.#runner.isDue(effect)) await this.#ports.remove(effect.directory, { signal })
        break
    }
  }

  #forget(runId: string): void {
    this.#aborters.delete(runId)
    this.#complete.delete(runId)
    this.#pendingEnds.delete(runId)
    this.#startingOver.delete(runId)
    this.#mayStartOver.delete(runId)
    if (!this.#adopted.delete(runId)) return
    const job = this.#jobs.recordOf(jobIdOf(runId))
    const { code = 'JOB_CANCELLED', reason: message = 'a new run takes its place' } = job ?? {}
    this.#scheduling.forget(runId, job?.status === 'done' ? undefined : { code, message, details: {} })
  }

  async #adopt(job: JobRecord, signal: StallTimeout): Promise<void> {
    const { jobId } = job
    const runId = runIdOf(job)
    let plan: Uint8Array
    try {
      plan = await this.#ports.read(`${detachedDirectory(jobId)}/plan`, {
        signal,
        onProgress: signal.onProgress,
      })
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND')) throw error
      this.#fail(runId, toWire(error))
      return
    }
    // The job was cancelled meanwhile, or this peer has lost leadership.
    if (signal.aborted || this.#jobs.jobOf(runId) === undefined) return
    this.#adopted.add(runId)
    const done = this.#jobs.partsOf(job)
    this.#ports.log.info({ jobId, name: job.name, parts: done.length }, 'scheduling a detached job')
    try {
      const hasFormerSql = this.#scheduling.adopt(job, plan, done)
      if (hasFormerSql && job.partsRun === undefined) this.#mayStartOver.add(runId)
    } catch (error) {
      this.#fail(runId, toWire(error))
    }
  }

  /** Publishes the output with one idempotent log entry. */
  async #commit(effect: Extract<DetachedEffect, { type: 'commit' }>, signal: AbortSignal): Promise<void> {
    const { type: _, job, ...totals } = effect
    const { jobId, detached } = job
    const runId = runIdOf(job)
    const done = endOf(job, { status: 'done', ...totals })
    if (detached?.output.kind !== 'files') return
    const { path, overwrite, merge } = detached.output
    const gathered = { directory: partsDirectory(job), files: detached.partitions }
    const marker = asFileId(randomBytes(FILE_ID_BYTES).toString('hex'))
    const refusal = await this.#ports.commitOutput(
      { path, winner: jobId, gathered, overwrite, marker, ...(merge && { merge }) },
      { signal },
    )
    if (refusal === undefined) this.#pendingEnds.set(runId, done)
    else this.#fail(runId, refusal)
  }
}

const FILE_ID_BYTES = 16
