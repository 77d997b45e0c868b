import { randomBytes } from 'node:crypto'
import {
  asFileId,
  hasCode,
  ShoalError,
  sleep,
  toWire,
  withDeadline,
  type AbortOptions,
  type Logger,
  type WireError,
} from '../../../base/index.ts'
import type { FileStatus } from '../../../dht/index.ts'
import {
  DETACHED_ROOT,
  detachedDirectory,
  detachedPartAt,
  partsDirectory,
  REASON_MAX,
  type DetachJob,
  type JobChange,
  type JobRecord,
  type JobsCommand,
  type JobsResult,
} from '../../../rdd/index.ts'
import { DETACHED_DRIVER } from '../../config.ts'
import { reconcileDetached, type DetachedEffect } from './reconcile-detached.ts'

/** What the keeper needs from its peer. */
export interface DetachedPorts {
  jobs(): JobRecord[]
  /** Lists a directory of the mesh from this peer's copy of the log; undefined when there is none. */
  list(path: string): FileStatus[] | undefined
  exists(path: string): boolean
  read(path: string, options: AbortOptions): Promise<Uint8Array>
  record(command: JobsCommand, options: AbortOptions): Promise<JobsResult>
  /** Resolves with the log's answer, refusals included. Rejects when the outcome is unknown. */
  commitOutput(
    output: {
      path: string
      winner: string
      gathered: { directory: string; files: number }
      overwrite: boolean
      marker: ReturnType<typeof asFileId>
    },
    options: AbortOptions,
  ): Promise<WireError | undefined>
  /** Deletes a path without the trash. It is no error when nothing is there. */
  remove(path: string, options: AbortOptions): Promise<void>
  /** False while some peers do not know `age-results`. */
  mayAge(): boolean
  /** Log time, as well as this peer knows it. */
  epochMs(): number
  log: Logger
}

/** What the keeper has the leader of jobs do. */
export interface DetachedScheduling {
  takeUp(job: JobRecord, planBytes: Uint8Array, done: readonly number[]): void
  accept(jobId: string, partitions: readonly number[]): void
  letGo(jobId: string): void
  /** Renews the leases of these jobs' sessions, which have no client. */
  renew(jobIds: readonly string[]): void
}

type JobEnd = Extract<JobChange, { type: 'job-end' }>

/**
 * The requester of detached jobs, as part of the leader of one term. It takes up the jobs that run according to the
 * log, counts durable parts as done, commits outputs, and cleans up. The next leader finds everything it needs in the
 * log and in files.
 */
export class DetachedDriver {
  readonly #ports: DetachedPorts
  readonly #scheduling: DetachedScheduling
  readonly #taken = new Set<string>()
  readonly #complete = new Map<string, { tasks: number; retried: number }>()
  readonly #verdicts = new Map<string, JobEnd>()
  /** Duties under way, by the job or directory that they are for. */
  readonly #busy = new Set<string>()
  /**
   * Jobs of which parts became durable since the last tick. The tick after that counts them, whether or not an
   * executor reported them.
   */
  #landed = new Set<string>()
  #landedBefore = new Set<string>()
  #renewedMs = -Infinity
  /** The first tick, and the time from it to the last one. */
  #firstMs: number | undefined
  #ledMs = 0
  /** `#ledMs` at the last `age-results`. */
  #agedMs: number | undefined
  readonly #stopped = new AbortController()

  constructor(ports: DetachedPorts, scheduling: DetachedScheduling) {
    this.#ports = ports
    this.#scheduling = scheduling
  }

  stop(): void {
    this.#stopped.abort(new ShoalError('CANCELLED', { what: 'the lead of this peer' }))
  }

  /** Resolves when the log has the job. @throws BUSY, BAD_MESSAGE, NO_QUORUM */
  async accept(job: DetachJob['job']): Promise<JobsResult> {
    const result = await this.#ports.record({ type: 'detach', job }, { signal: this.#stopped.signal })
    this.look()
    return result
  }

  /** Resolves when the log has the end of the job. @returns false when no such detached job runs */
  async cancel(jobId: string, reason: string): Promise<boolean> {
    if (!this.isOurs(jobId)) return false
    const change: JobEnd = {
      type: 'job-end',
      jobId,
      status: 'cancelled',
      reason: reason.slice(0, REASON_MAX),
    }
    this.#verdicts.set(jobId, change)
    await this.#ports.record({ type: 'jobs', changes: [change] }, { signal: this.#stopped.signal })
    this.#verdicts.delete(jobId)
    this.look()
    return true
  }

  /** The client has read the whole result. */
  async taken(jobId: string): Promise<void> {
    const changes: JobChange[] = [{ type: 'result-gone', jobId, taken: true }]
    await this.#ports.record({ type: 'jobs', changes }, { signal: this.#stopped.signal })
    this.look()
  }

  /** True when the job is detached and runs. */
  isOurs(jobId: string): boolean {
    return this.#taken.has(jobId) || this.#isRunning(jobId)
  }

  /** The scheduler has finished the job: all parts are durable. */
  completed(jobId: string, figures: { tasks: number; retried: number }): void {
    this.#complete.set(jobId, figures)
    this.look()
  }

  failed(jobId: string, error: WireError): void {
    if (this.#verdicts.has(jobId) || !this.#isRunning(jobId)) return
    const reason = error.message.slice(0, REASON_MAX)
    const status = error.code === 'JOB_CANCELLED' ? 'cancelled' : 'failed'
    this.#verdicts.set(jobId, { type: 'job-end', jobId, status, reason, code: error.code })
    this.look()
  }

  /** A file of the mesh became visible. It may be a part of a detached job. */
  onFile(path: string): void {
    const part = detachedPartAt(path)
    if (part !== undefined && this.#taken.has(part.jobId)) this.#landed.add(part.jobId)
  }

  /**
   * Counts durable parts as done, whoever wrote them. Called before their tasks would run again, as their executor
   * may have died before its report.
   */
  countParts(jobIds: Iterable<string> = this.#taken): void {
    for (const jobId of jobIds) {
      if (this.#taken.has(jobId)) this.#scheduling.accept(jobId, this.#partsOf(jobId))
    }
  }

  /**
   * Counts unreported parts, renews leases, and performs what is due.
   * @param nowMs monotonic, without the time in which the process stood still
   */
  tick(nowMs: number): void {
    this.#firstMs ??= nowMs
    this.#ledMs = nowMs - this.#firstMs
    this.countParts(this.#landedBefore)
    this.#landedBefore = this.#landed
    this.#landed = new Set()
    if (nowMs - this.#renewedMs >= DETACHED_DRIVER.renewEveryMs) {
      this.#renewedMs = nowMs
      this.#scheduling.renew(this.#running().map(({ jobId }) => jobId))
    }
    this.look()
  }

  /** Begins every duty that is not under way yet. */
  look(): void {
    if (this.#stopped.signal.aborted) return
    const jobs = this.#ports.jobs().filter(({ detached }) => detached !== undefined)
    const directories = this.#ports.list(DETACHED_ROOT) ?? []
    if (jobs.length === 0 && directories.length === 0) return
    const duties = reconcileDetached({
      nowMs: this.#ports.epochMs(),
      ledMs: this.#ledMs,
      sinceAgedMs: this.#agedMs === undefined ? undefined : this.#ledMs - this.#agedMs,
      mayAge: this.#ports.mayAge(),
      jobs,
      taken: this.#taken,
      complete: this.#complete,
      verdicts: this.#verdicts,
      directories,
      hasParts: jobId => this.#ports.exists(partsDirectory(jobId)),
      orphanMs: DETACHED_DRIVER.orphanMs,
    })
    for (const duty of duties) void this.#begin(duty)
  }

  async #begin(duty: DetachedEffect): Promise<void> {
    const key = nameOf(duty)
    if (this.#busy.has(key)) return
    this.#busy.add(key)
    const { signal: stopped } = this.#stopped
    try {
      using signal = withDeadline(`${duty.type} of a detached job`, DETACHED_DRIVER.dutyTimeoutMs, stopped)
      await this.#perform(duty, signal)
      if (duty.type === 'expire') {
        this.look()
        // Log time may lag behind the wall clock, so the log may find the result too young. Then this is tried again, at
        // long intervals.
        await sleep(DETACHED_DRIVER.expireAgainMs, { signal: stopped })
      }
    } catch (error) {
      if (stopped.aborted) return
      this.#ports.log.debug({ duty: key, error: toWire(error) }, 'will be tried again')
      // A quorum, or a holder, takes a moment to come back.
      await sleep(DETACHED_DRIVER.againMs, { signal: stopped }).catch(() => {})
    } finally {
      this.#busy.delete(key)
    }
    this.look()
  }

  async #perform(duty: DetachedEffect, signal: AbortSignal): Promise<void> {
    switch (duty.type) {
      case 'take-up':
        await this.#takeUp(duty.job, signal)
        break
      case 'commit':
        await this.#commit(duty, signal)
        break
      case 'end':
        await this.#ports.record({ type: 'jobs', changes: [duty.end] }, { signal })
        this.#verdicts.delete(duty.end.jobId)
        break
      case 'let-go':
        this.#taken.delete(duty.jobId)
        this.#complete.delete(duty.jobId)
        this.#verdicts.delete(duty.jobId)
        this.#scheduling.letGo(duty.jobId)
        break
      case 'age':
        await this.#ports.record({ type: 'age-results' }, { signal })
        this.#agedMs = this.#ledMs
        break
      case 'expire':
        await this.#ports.record(
          { type: 'jobs', changes: [{ type: 'result-gone', jobId: duty.jobId, taken: false }] },
          { signal },
        )
        break
      case 'remove':
        await this.#ports.remove(duty.directory, { signal })
        break
    }
  }

  async #takeUp(job: JobRecord, signal: AbortSignal): Promise<void> {
    const { jobId } = job
    let plan: Uint8Array
    try {
      plan = await this.#ports.read(`${detachedDirectory(jobId)}/plan`, { signal })
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND')) throw error
      this.failed(jobId, toWire(error))
      return
    }
    // The job was cancelled meanwhile, or this peer leads no more.
    if (signal.aborted || !this.#isRunning(jobId)) return
    this.#taken.add(jobId)
    const done = this.#partsOf(jobId)
    this.#ports.log.info({ jobId, name: job.name, parts: done.length }, 'scheduling a detached job')
    try {
      this.#scheduling.takeUp(job, plan, done)
    } catch (error) {
      this.failed(jobId, toWire(error))
    }
  }

  /** Makes the output visible by one log entry. When the entry is repeated, the first one counts. */
  async #commit(duty: Extract<DetachedEffect, { type: 'commit' }>, signal: AbortSignal): Promise<void> {
    const { type: _, job, ...figures } = duty
    const { jobId, detached } = job
    if (detached?.output.kind !== 'files') return
    const { path, overwrite } = detached.output
    const gathered = { directory: partsDirectory(jobId), files: detached.partitions }
    const marker = asFileId(randomBytes(FILE_ID_BYTES).toString('hex'))
    const refusal = await this.#ports.commitOutput(
      { path, winner: jobId, gathered, overwrite, marker },
      { signal },
    )
    if (refusal === undefined)
      this.#verdicts.set(jobId, { type: 'job-end', jobId, status: 'done', ...figures })
    else this.failed(jobId, refusal)
  }

  #running(): JobRecord[] {
    return this.#ports.jobs().filter(job => job.detached !== undefined && job.status === 'running')
  }

  #isRunning(jobId: string): boolean {
    return this.#running().some(job => job.jobId === jobId)
  }

  #partsOf(jobId: string): number[] {
    return (this.#ports.list(partsDirectory(jobId)) ?? []).flatMap(({ path }) => {
      const part = detachedPartAt(path)
      return part === undefined ? [] : [part.partition]
    })
  }
}

const FILE_ID_BYTES = 16

function nameOf(duty: DetachedEffect): string {
  switch (duty.type) {
    case 'take-up':
    case 'commit':
      return `${duty.type} ${duty.job.jobId}`
    case 'end':
      return `end ${duty.end.jobId}`
    case 'let-go':
    case 'expire':
      return `${duty.type} ${duty.jobId}`
    case 'age':
      return 'age'
    case 'remove':
      return `remove ${duty.directory}`
  }
}
