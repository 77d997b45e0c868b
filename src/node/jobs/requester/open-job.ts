import { crc32 } from 'node:zlib'
import { raceAbort, ShoalError } from '../../../base/index.ts'
import {
  resultReady,
  type Bundle,
  type JobProgress,
  type ResultOffer,
  type Plan,
  type JobSubject,
  type QueryReport,
  type RunOptions,
} from '../../../rdd/client.ts'
import type { CoalescingRunner } from './coalescing-runner.ts'
import type { ResultQueue } from './result-queue.ts'

/** The requester's state of a running job. */
export interface OpenJob {
  jobId: string
  name: string
  callSite: string | undefined
  subject: JobSubject | undefined
  report: QueryReport | undefined
  plan: Uint8Array
  planHash: string
  meshVersion: number
  packages: Plan['packages']
  bundle: Bundle | undefined
  partitions: number
  isOrdered: boolean
  hasEarlierResults: boolean
  results: ResultQueue
  onFilePiece: RunOptions['onFilePiece']
  onProgress: RunOptions['onProgress']
  failed: AbortController
  /** Aborts when the job ends, so that no later message about it reaches the leader or an executor. */
  ended: AbortController
  progress: JobProgress | undefined
  /** All results arrived in the submission's reply, so no further messages about this job will come. */
  isSmall: boolean
  /** The highest term of a leader that accepted the job. Messages from earlier terms are ignored. */
  term: number
  /** Serializes submissions: concurrent ones would compete for the same link. */
  submissions: CoalescingRunner
  /** A leader may have the plan. */
  wasSent: boolean
}

/** Queues the offered results. @returns for each whether the executor may drop it. @throws BAD_MESSAGE */
export function takeResults(
  { results }: OpenJob,
  ready: { executor: string; results: ResultOffer[] },
): boolean[] {
  for (const { inline, checksum } of ready.results) {
    if (inline === undefined || crc32(inline) === checksum) continue
    const reason = 'the result differs from its checksum'
    throw new ShoalError('BAD_MESSAGE', { type: resultReady.name, reason })
  }
  return ready.results.map(result => results.offer({ ...result, executor: ready.executor }))
}

/**
 * Rejects when the job fails, unless `promise` has already settled. Racing against one job-wide promise instead would
 * retain every result until the job ends.
 */
export function unlessFailed<T>({ failed }: OpenJob, promise: Promise<T>): Promise<T> {
  return Promise.race([promise, raceAbort(promise, failed.signal)])
}
