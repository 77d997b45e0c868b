import { z } from 'zod'
import type { ErrorCode } from '../../base/errors.ts'
import { JOBS } from '../config.ts'
import { jobQuery } from '../plan/traces/query-trace.ts'
import { detachedTerms } from '../plan/schema/detached-schema.ts'
import { changedRows, jobSubject } from '../plan/schema/job-subject.ts'
import { count, NAME_MAX, REASON_MAX } from '../plan/schema/fields.ts'

/** The log entries that change the job table (`jobs.machine.ts`). */

const jobStart = z.object({
  type: z.literal('job-start'),
  jobId: z.string().max(NAME_MAX),
  name: z.string().max(NAME_MAX),
  requester: z.string().max(NAME_MAX),
  relay: z.string().max(NAME_MAX),
  planHash: z.string().max(NAME_MAX),
  /** How long before the proposal it happened. Short jobs are logged after they end. */
  agoMs: count,
  callSite: z.string().max(NAME_MAX).exactOptional(),
  query: jobQuery.exactOptional(),
  ...jobSubject.shape,
})

const jobEnd = z.object({
  type: z.literal('job-end'),
  /** The id of a job, or of a query that did not complete. */
  jobId: z.string().max(NAME_MAX),
  status: z.enum(['done', 'failed', 'cancelled']),
  reason: z.string().max(REASON_MAX).exactOptional(),
  code: z.custom<ErrorCode>(value => typeof value === 'string' && value.length <= NAME_MAX).exactOptional(),
  /** What the failed task of a detached job threw, from `encodeThrown`. */
  thrown: z.string().max(REASON_MAX).exactOptional(),
  /** As in `job-start`. @default 0 */
  agoMs: count.exactOptional(),
  tasks: count.exactOptional(),
  retried: count.exactOptional(),
  /** The run that finished or failed. A cancellation applies to any run. @default 0 */
  run: count.exactOptional(),
  hasMixedParts: z.literal(true).exactOptional(),
  /** What a statement has changed. It is only for display, so a peer of 0.8.0 may drop it. */
  rowCounts: changedRows.exactOptional(),
  /** This failure of an attached job also applies if the job is done. Since mesh version 8. */
  replacesDone: z.literal(true).exactOptional(),
})

/** Releases the result of a detached job. Has no effect unless it was `taken` or has expired. */
const resultGone = z.object({
  type: z.literal('result-gone'),
  jobId: z.string().max(NAME_MAX),
  taken: z.boolean(),
})

export const jobsCommand = z.discriminatedUnion('type', [
  /** An ordered batch, so that many short jobs cost few entries. */
  z.object({
    type: z.literal('jobs'),
    changes: z.array(z.discriminatedUnion('type', [jobStart, jobEnd, resultGone])).max(JOBS.changesMax),
  }),
  /** Accepts a detached job whose plan is already stored. Idempotent. */
  z.object({
    type: z.literal('detach'),
    job: z.object({
      jobId: z.string().max(NAME_MAX),
      name: z.string().max(NAME_MAX),
      requester: z.string().max(NAME_MAX),
      relay: z.string().max(NAME_MAX),
      planHash: z.string().max(NAME_MAX),
      callSite: z.string().max(NAME_MAX).exactOptional(),
      ...jobSubject.shape,
      detached: detachedTerms,
      variablesKey: z.string().max(NAME_MAX).exactOptional(),
    }),
  }),
  /**
   * Records that the mesh has run until now, so that results do not expire during downtime. Log time jumps over downtime,
   * which also ends a term. So the first of these in a term postpones each expiry by the time since the previous one.
   */
  z.object({ type: z.literal('age-results') }),
  /** Starts the next run of a failed save. Idempotent. */
  z.object({
    type: z.literal('resume'),
    jobId: z.string().max(NAME_MAX),
    /** The run that failed. */
    run: count,
    /** Discards the parts and their shuffle versions. Late attempts of earlier runs cannot reach the new directory. */
    startsOver: z.boolean(),
  }),
  /** Discards the parts and the shuffle versions of a running job, as `startsOver` does. Idempotent. Since mesh version 8. */
  z.object({ type: z.literal('start-over'), jobId: z.string().max(NAME_MAX), run: count }),
  /** Asks whether tasks of a detached job may read these shuffles. They may if it succeeds and the run is unchanged. */
  z.object({
    type: z.literal('read-shuffles'),
    jobId: z.string().max(NAME_MAX),
    run: count,
    /** The proposing leader's term. */
    term: count,
    shuffles: z.array(z.object({ node: count, version: count })).max(JOBS.planPartitionsMax),
    writesParts: z.boolean(),
  }),
])
