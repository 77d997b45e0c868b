import { z } from 'zod'
import { message } from '../../base/transport/transport.ts'
import { JOB_EVENTS, JOBS } from '../config.ts'
import { jobQuery, queryPlan } from '../plan/traces/query-trace.ts'
import { count, NAME_MAX } from '../plan/schema/fields.ts'
import { changedRows, jobSubject } from '../plan/schema/job-subject.ts'
import { bundle, packageNeeds } from '../plan/schema/plan-schema.ts'
import { requester, wireError } from '../plan/schema/task-schema.ts'
import { nothing, resultOffer } from './message-fields.ts'

export type { ChangedRows } from '../plan/schema/job-subject.ts'

/** Messages between a requester (a program that calls actions) and the leader, relayed by the program's peer. */

/**
 * Submits a job, or resubmits it to a new leader. Idempotent by job id. The body is the plan. It may be omitted, since
 * a leader that has the job ignores it; any other replies PLAN_INVALID.
 */
export const submitJob = message({
  name: 'rdd.job.submit',
  from: 'everyone',
  bodyClass: 'ingress',
  request: z.object({
    jobId: z.string(),
    name: z.string(),
    /** Where the program called the action. */
    callSite: z.string().max(NAME_MAX).exactOptional(),
    ...jobSubject.shape,
    session: z.string(),
    planHash: z.string(),
    /** The version of the mesh that the plan needs. Below it the answer is TOO_OLD. */
    meshVersion: count.exactOptional(),
    requester,
    accepted: z.array(count),
    /** The requester has results of an earlier job, which this one continues. */
    hasEarlierResults: z.boolean().exactOptional(),
    /** The plan's packages. */
    packages: packageNeeds.exactOptional(),
    bundle: bundle.exactOptional(),
    /** Earlier jobs to close, as with `closeJob`. */
    over: z.array(z.string()).max(JOBS.overMax).exactOptional(),
    /** The last progress that the requester saw: retried tasks, and the started tasks of each stage. */
    earlier: z.object({ retried: count, begun: z.array(count) }).exactOptional(),
    /** Set if the job runs a step of a query. */
    query: jobQuery.exactOptional(),
    queryPlan: queryPlan.exactOptional(),
  }),
  reply: z.object({
    term: count,
    /** Results from the leader's own executor, if the job finished almost at once. */
    ready: z
      .object({ executor: z.string(), results: z.array(resultOffer).max(JOBS.offersMax) })
      .exactOptional(),
    /** About packages whose versions differ from those that the closures were captured with. */
    warnings: z.array(z.string()).exactOptional(),
  }),
})

/** Asks to recompute a sealed result that could not be fetched. Repeated until another is offered. */
export const resultLost = message({
  name: 'rdd.result.lost',
  from: 'everyone',
  request: z.object({ jobId: z.string(), partition: count, executor: z.string() }),
  reply: nothing,
})

/** The requester needs no more results of the job. */
export const closeJob = message({
  name: 'rdd.job.close',
  from: 'everyone',
  request: z.object({
    /** The id of a job, or of a statement that has succeeded. */
    jobId: z.string(),
    /** What that statement has changed. */
    rowCounts: changedRows.exactOptional(),
  }),
  /** The remaining events, if the job was skewed or the requester has received earlier ones. */
  reply: z.object({ events: z.array(z.unknown()).max(JOB_EVENTS.pushedMax).exactOptional() }),
})

/** Renews the lease of a session; answers which of its open jobs this leader does not know. */
export const renewLease = message({
  name: 'rdd.session.lease',
  from: 'everyone',
  /** The open jobs, and how many the session had started at that time. The list does not cover later ones. */
  request: z.object({
    session: z.string(),
    jobs: z.array(z.string()),
    begun: count,
    /** The fingerprints of shuffles whose RDDs were garbage-collected. */
    unreachable: z.array(z.string()).optional(),
  }),
  reply: z.object({ unknown: z.array(z.string()) }),
})

/** Asks about another program's session. `renewedMs` is its last renewal with this leader, by its clock. */
export const checkSession = message({
  name: 'rdd.session.check',
  from: 'everyone',
  request: z.object({ session: z.string() }),
  reply: z.object({ hasEnded: z.boolean(), renewedMs: z.number().optional() }),
})

/** Drops cached partitions. Best effort: any that remain are dropped when the session ends. */
export const unpersist = message({
  name: 'rdd.cache.unpersist',
  from: 'everyone',
  request: z.object({ fingerprints: z.array(z.string()) }),
  reply: nothing,
})

/** Leader → requester: the events and the end of a job. The newest update counts. */
export const jobUpdate = message({
  name: 'rdd.job.update',
  from: 'peers',
  request: z.object({
    jobId: z.string(),
    epoch: count,
    /** The sender's term, which fences a deposed leader. */
    term: count,
    state: z.enum(['running', 'done', 'failed']),
    /** The `JobEvent`s since the last update. Unknown types are skipped. */
    events: z.array(z.unknown()).max(JOB_EVENTS.pushedMax).exactOptional(),
    error: wireError.exactOptional(),
  }),
  reply: nothing,
})
