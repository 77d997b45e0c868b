import { crc32 } from 'node:zlib'
import { raceAbort, ShoalError } from '../../../base/index.ts'
import {
  resultReady,
  type Bundle,
  type JobProgress,
  type ResultOffer,
  type Plan,
  type QueryReport,
} from '../../../rdd/client.ts'
import type { CoalescingRunner } from './coalescing-runner.ts'
import type { ResultQueue } from './result-queue.ts'

/** The requester's state of a running job. */
export interface OpenJob {
  jobId: string
  name: string
  callSite: string | undefined
  report: QueryReport | undefined
  plan: Uint8Array
  planHash: string
  planVersion: Plan['version']
  packages: Plan['packages']
  bundle: Bundle | undefined
  partitions: number
  isOrdered: boolean
  results: ResultQueue
  failed: AbortController
  /** Aborts when the job is over, so that no later message about it reaches the leader or an executor. */
  ended: AbortController
  progress: JobProgress | undefined
  /** All results came with the answer to the submission, so no executor and no leader will say more of this job. */
  isSmall: boolean
  /** Highest term of a leader that took the job. Messages of earlier leaders are ignored. */
  term: number
  /** One at a time: a second one would share the link with the first, and slow it down. */
  submissions: CoalescingRunner
  /** A leader may have the plan. */
  wasSent: boolean
}

/** Takes the offered results. @returns for each whether this client has all of it. @throws BAD_MESSAGE */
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
 * Waits, unless the job fails; what is there already still counts. A race against one promise for the whole job would keep every
 * result in memory until the job ends.
 */
export function unlessFailed<T>({ failed }: OpenJob, promise: Promise<T>): Promise<T> {
  return Promise.race([promise, raceAbort(promise, failed.signal)])
}
