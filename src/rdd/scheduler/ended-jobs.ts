import type { WireError } from '../../base/errors.ts'
import { SCHEDULER } from '../config.ts'

interface Ended {
  session: string
  /** Undefined when its requester closed it. */
  error: WireError | undefined
}

/** Tombstones, so that a late resubmission does not restart a job that ended under this leader. */
export class EndedJobs {
  readonly #jobs = new Map<string, Ended>()

  /** The first end wins. Beyond `endedMax` the oldest entry is evicted. */
  add(jobId: string, ended: Ended): void {
    if (this.#jobs.has(jobId)) return
    this.#jobs.set(jobId, ended)
    const [oldest] = this.#jobs.keys()
    if (this.#jobs.size > SCHEDULER.endedMax && oldest !== undefined) this.#jobs.delete(oldest)
  }

  has(jobId: string): boolean {
    return this.#jobs.has(jobId)
  }

  get(jobId: string): Ended | undefined {
    return this.#jobs.get(jobId)
  }

  dropSession(session: string): void {
    for (const [jobId, ended] of this.#jobs) if (ended.session === session) this.#jobs.delete(jobId)
  }
}
