import type { z } from 'zod'
import { JOBS, type resultReady } from '../../../rdd/index.ts'
import { JOB_LEADER } from '../../config.ts'

export type ReadyResults = Pick<z.infer<typeof resultReady.request>, 'jobId' | 'results'>

interface Held {
  results: ReadyResults['results']
  bytes: number
  /** Partitions of which the requester has no result yet. */
  wanted: Set<number>
  send: (results: ReadyResults['results']) => void
}

/**
 * Lets a small job finish in one round trip. `JobLeader` holds back its reply to the submission, and the leader's own
 * executor adds the results to that reply. Replies are not acknowledged, so the executor retains these results, and
 * offers them again if the job stays open.
 */
export class DeferredReplies {
  /** Job → deferred reply. Each is sent at the latest when the scheduler spreads the job to other peers. */
  readonly #held = new Map<string, Held>()

  /** Resolves with the results so far when they are complete, or when `release` is called. */
  hold(jobId: string, wanted: Iterable<number>): Promise<ReadyResults['results']> {
    // The job may have been resubmitted while its first reply is deferred.
    this.release(jobId)
    const { promise, resolve } = Promise.withResolvers<ReadyResults['results']>()
    this.#held.set(jobId, { results: [], bytes: 0, wanted: new Set(wanted), send: resolve })
    return promise
  }

  /** Adds results to the deferred reply. @returns false if the caller must deliver them itself */
  take({ jobId, results }: ReadyResults): boolean {
    const held = this.#held.get(jobId)
    if (held === undefined) return false
    const bytes = results.reduce((sum, { inline }) => sum + (inline?.byteLength ?? Infinity), held.bytes)
    if (bytes > JOB_LEADER.answerBytesMax || held.results.length + results.length > JOBS.offersMax) {
      this.release(jobId)
      return false
    }
    held.bytes = bytes
    held.results.push(...results)
    for (const { id } of results) held.wanted.delete(id.partition)
    if (held.wanted.size === 0) this.release(jobId)
    return true
  }

  release(jobId: string): void {
    const held = this.#held.get(jobId)
    this.#held.delete(jobId)
    held?.send(held.results)
  }

  releaseAll(): void {
    for (const jobId of this.#held.keys()) this.release(jobId)
  }
}
