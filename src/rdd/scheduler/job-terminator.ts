import type { WireError } from '../../base/errors.ts'
import { setBounded } from '../../base/maps.ts'
import { SCHEDULER } from '../config.ts'
import type { JobState } from './state/job-state.ts'
import type { SchedulerState } from './state/scheduler-state.ts'
import type { SchedulerEvent } from './scheduler-types.ts'
import { sessionOf } from '../plan/task.ts'

/**
 * The part of `Scheduler` that ends jobs: on success, failure, cancellation, or the expiry of their session's lease. It
 * cancels their remaining attempts, and tells executors to forget them. Tombstones keep a late resubmission from
 * restarting an ended job, unless its lease expired: that requester may only have been cut off.
 */
export class JobTerminator {
  readonly #state: SchedulerState
  /** Tombstones, so that a late resubmission does not restart a job. `error` is undefined if its requester closed it. */
  readonly #ended = new Map<string, { session: string; error: WireError | undefined }>()

  constructor(state: SchedulerState) {
    this.#state = state
  }

  has(jobId: string): boolean {
    return this.#ended.has(jobId)
  }

  /** Rejects the resubmission of an ended job. Returns false if the job may start. */
  refuse(jobId: string): boolean {
    const ended = this.#ended.get(jobId)
    if (ended === undefined) return false
    if (ended.error !== undefined) this.#state.emit({ type: 'job-failed', jobId, error: ended.error })
    this.#state.emit({ type: 'forget-job', jobId, peers: [] })
    return true
  }

  /** Also cancels the attempts whose results have arrived from elsewhere. */
  finishIfDone(job: JobState): void {
    this.#state.cancelAttempts(job, job.takeRedundant())
    if (!job.finished && job.allAccepted) this.#finish(job)
  }

  #finish(job: JobState): void {
    job.finished = true
    const progress = job.progress(this.#state.executors.size)
    this.#state.emit({ type: 'job-done', jobId: job.spec.jobId, progress })
    this.#cancelAll(job)
  }

  /** The requester needs no more results, even if this leader has not seen all of them accepted. */
  close(jobId: string): void {
    const job = this.#state.jobs.get(jobId)
    if (job !== undefined && !job.finished) {
      // The requester has their results, so their reports are on the way. One that only repeats an attempt of an
      // earlier term is stopped when its executor forgets the job.
      for (const { peer, id } of job.endSoleResultAttempts())
        this.#state.executors.release(peer, { jobId, id })
      this.#finish(job)
    }
    this.#addTombstone(jobId, undefined)
    this.#forget(jobId)
  }

  cancel(jobId: string, reason: string): void {
    this.abort(jobId, cancellation(jobId, reason))
  }

  abort(jobId: string, error: WireError): void {
    const job = this.#state.jobs.get(jobId)
    if (job === undefined) this.#addTombstone(jobId, error)
    else this.fail(job, error)
  }

  fail(job: JobState, error: WireError): void {
    this.#addTombstone(job.spec.jobId, error)
    this.#stop(job, error)
  }

  /** Stops jobs that the requester started and no longer lists. Their end was sent to a deposed leader. */
  renewed({ session, jobs, begun }: Extract<SchedulerEvent, { type: 'lease-renewed' }>): void {
    const listed = new Set(jobs)
    for (const job of this.#state.jobs.values()) {
      const { jobId } = job.spec
      // A delayed renewal cannot list the jobs that were submitted after it.
      if (job.spec.session !== session || listed.has(jobId) || !(jobNumber(jobId) <= begun)) continue
      this.#stop(job, cancellation(jobId, 'its requester is done with it'))
    }
  }

  endSession(session: string): void {
    const { sessions, jobs, outputs, executors, emit } = this.#state
    for (const job of jobs.values()) {
      if (job.spec.session !== session) continue
      const reason = `its requester was not heard of for ${SCHEDULER.leaseMs} ms`
      // No tombstone: a requester that was only partitioned away may resubmit the job.
      this.#stop(job, cancellation(job.spec.jobId, reason))
    }
    for (const [jobId, ended] of this.#ended) if (ended.session === session) this.#ended.delete(jobId)
    outputs.dropSession(session)
    emit({ type: 'forget-session', session, peers: this.#present(sessions.end(session) ?? executors.peers) })
  }

  /** The executors that may know the job. */
  peersOf({ peers, spec }: JobState): string[] {
    return this.#present(new Set([...peers, ...this.#state.sessions.inheritedAt(spec.session)]))
  }

  /** An absent executor names what it holds when it returns. */
  #present(peers: Iterable<string>): string[] {
    return [...peers].filter(peer => this.#state.executors.has(peer))
  }

  /** The first end wins. Beyond `endedMax` the oldest tombstone is evicted. */
  #addTombstone(jobId: string, error: WireError | undefined): void {
    if (this.#ended.has(jobId)) return
    const session = this.#state.jobs.get(jobId)?.spec.session ?? sessionOf(jobId)
    setBounded(this.#ended, jobId, { session, error }, SCHEDULER.endedMax)
  }

  #stop(job: JobState, error: WireError): void {
    const { jobId } = job.spec
    if (!job.finished) this.#state.emit({ type: 'job-failed', jobId, error })
    this.#forget(jobId)
  }

  #forget(jobId: string): void {
    const { jobs, sessions, emit } = this.#state
    const job = jobs.get(jobId)
    if (job === undefined) return
    this.#cancelAll(job)
    jobs.delete(jobId)
    const { session, fillsCache, hasBroadcasts = false } = job.spec
    // Replicas of cached partitions, and broadcasts, also reach peers that run no task.
    sessions.addHolders(session, fillsCache || hasBroadcasts ? 'all' : job.peers)
    emit({ type: 'forget-job', jobId, peers: this.peersOf(job) })
  }

  #cancelAll(job: JobState): void {
    for (const task of job.tasks()) this.#state.cancelAttempts(job, job.endAll(task))
  }
}

/** Job ids are `<session>/<number>`, counting from 1. Returns NaN for any other id. */
function jobNumber(jobId: string): number {
  return Number(jobId.slice(jobId.lastIndexOf('/') + 1))
}

function cancellation(jobId: string, reason: string): WireError {
  return {
    code: 'JOB_CANCELLED',
    message: `job ${jobId} was cancelled: ${reason}`,
    details: { job: jobId, reason },
  }
}
