import type { WireError } from '../../base/errors.ts'
import { SCHEDULER } from '../config.ts'
import { EndedJobs } from './ended-jobs.ts'
import type { JobState } from './state/job-state.ts'
import type { SchedulerBooks } from './state/scheduler-books.ts'
import type { SchedulerEvent } from './scheduler-types.ts'

/** Ends jobs: all results accepted, closed or cancelled by their requesters, failed, or left by a session that is gone. */
export class JobEndings {
  readonly #books: SchedulerBooks
  readonly #ended = new EndedJobs()

  constructor(books: SchedulerBooks) {
    this.#books = books
  }

  has(jobId: string): boolean {
    return this.#ended.has(jobId)
  }

  /** The plan of a job that has ended came once more. False of one that may begin. */
  refuse(jobId: string): boolean {
    const ended = this.#ended.get(jobId)
    if (ended === undefined) return false
    if (ended.error !== undefined) this.#books.want({ type: 'job-failed', jobId, error: ended.error })
    this.#books.want({ type: 'forget-job', jobId, peers: [] })
    return true
  }

  finishIfDone(job: JobState): void {
    if (!job.finished && job.allAccepted) this.#finish(job)
  }

  #finish(job: JobState): void {
    job.finished = true
    const progress = job.progress(this.#books.executors.size)
    this.#books.want({ type: 'job-done', jobId: job.spec.jobId, progress })
    this.#cancelAll(job)
  }

  /** The requester has all it wants, whether or not this leader was told of each result. */
  close(jobId: string): void {
    const job = this.#books.jobs.get(jobId)
    if (job !== undefined && !job.finished) this.#finish(job)
    this.#remember(jobId, undefined)
    this.#forget(jobId)
  }

  cancel(jobId: string, reason: string): void {
    this.abort(jobId, cancellation(jobId, reason))
  }

  abort(jobId: string, error: WireError): void {
    const job = this.#books.jobs.get(jobId)
    if (job === undefined) this.#remember(jobId, error)
    else this.fail(job, error)
  }

  fail(job: JobState, error: WireError): void {
    this.#remember(job.spec.jobId, error)
    this.#stop(job, error)
  }

  /** A job that the requester had begun and does not list is over: its end was told to a leader that was none any more. */
  renewed({ session, jobs, begun }: Extract<SchedulerEvent, { type: 'lease-renewed' }>): void {
    const listed = new Set(jobs)
    for (const job of this.#books.jobs.values()) {
      const { jobId } = job.spec
      // A renewal may come late, after the plans of jobs that it could not know of.
      if (job.spec.session !== session || listed.has(jobId) || !(jobNumber(jobId) <= begun)) continue
      this.#stop(job, cancellation(jobId, 'its requester is done with it'))
    }
  }

  endSession(session: string): void {
    const { sessions, jobs, outputs, executors, want } = this.#books
    sessions.end(session)
    for (const job of jobs.values()) {
      if (job.spec.session !== session) continue
      const reason = `its requester was not heard of for ${SCHEDULER.leaseMs} ms`
      // Not remembered as ended: a requester that was only cut off may go on where it was.
      this.#stop(job, cancellation(job.spec.jobId, reason))
    }
    this.#ended.dropSession(session)
    outputs.dropSession(session)
    want({ type: 'forget-session', session, peers: executors.peers })
  }

  /** The job does not begin again under this leader. */
  #remember(jobId: string, error: WireError | undefined): void {
    const session = this.#books.jobs.get(jobId)?.spec.session ?? jobId.slice(0, jobId.lastIndexOf('/'))
    this.#ended.add(jobId, { session, error })
  }

  #stop(job: JobState, error: WireError): void {
    const { jobId } = job.spec
    if (!job.finished) this.#books.want({ type: 'job-failed', jobId, error })
    this.#forget(jobId)
  }

  #forget(jobId: string): void {
    const { jobs, executors, want } = this.#books
    const job = jobs.get(jobId)
    if (job === undefined) return
    this.#cancelAll(job)
    jobs.delete(jobId)
    want({ type: 'forget-job', jobId, peers: executors.peers })
  }

  #cancelAll(job: JobState): void {
    for (const task of job.tasks()) this.#books.cancelAttempts(job, job.endAll(task))
  }
}

/** A job's place among its session's, from 1: job ids are `<session>/<number>`. NaN of anything else. */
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
