import { ShoalError } from '../../../base/index.ts'
import { QUERIES } from '../../../rdd/index.ts'

/**
 * Remembers recently cancelled queries for `JobLeader`. A query is a series of jobs, and none runs while its program
 * plans the next one. A cancellation in that gap takes effect when the next job is submitted.
 */
export class CancelledQueries {
  /** By query id. Beyond `cancelledMax` the oldest is evicted. */
  readonly #reasons = new Map<string, string>()

  add(queryId: string, reason: string): void {
    const [oldest] = this.#reasons.set(queryId, reason).keys()
    if (this.#reasons.size > QUERIES.cancelledMax && oldest !== undefined) this.#reasons.delete(oldest)
  }

  /** @throws JOB_CANCELLED if the query was cancelled */
  refuse(queryId: string): void {
    const reason = this.#reasons.get(queryId)
    if (reason === undefined) return
    const text = `query ${queryId} was cancelled: ${reason}`
    throw new ShoalError('JOB_CANCELLED', { job: queryId, reason }, text)
  }
}
