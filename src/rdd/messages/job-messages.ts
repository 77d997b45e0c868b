import { z } from 'zod'
import { message } from '../../base/transport.ts'
import { JOB_EVENTS, JOBS } from '../config.ts'
import { jobQuery, queryPlan } from '../plan/query-trace.ts'
import { count, NAME_MAX } from '../plan/schema/fields.ts'
import { bundle, packageNeeds } from '../plan/schema/plan-schema.ts'
import { requester, wireError } from '../plan/schema/task-schema.ts'
import { nothing, resultOffer } from './message-fields.ts'

/**
 * What requesters and the leader say to one another about jobs, through the peer that the requester is attached to
 * (`node/peer/relay.ts`).
 */

/**
 * Starts a job, or tells a new leader of it. The plan is the body. A leader that has the job does not read it, so it may be
 * left out: then PLAN_INVALID asks for it. Idempotent by job id.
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
    session: z.string(),
    planHash: z.string(),
    /** The version of the mesh that the plan needs. Below it the answer is TOO_OLD. */
    meshVersion: count.exactOptional(),
    requester,
    accepted: z.array(count),
    /** Those of the plan. */
    packages: packageNeeds.exactOptional(),
    bundle: bundle.exactOptional(),
    /** Earlier jobs of which the requester has all it wants, as in `closeJob`. */
    over: z.array(z.string()).max(JOBS.overMax).exactOptional(),
    /** The last progress that the requester was told: tasks that ran again, and for each stage those that had begun. */
    earlier: z.object({ retried: count, begun: z.array(count) }).exactOptional(),
    /** Set if the job runs a step of a query. */
    query: jobQuery.exactOptional(),
    queryPlan: queryPlan.exactOptional(),
  }),
  reply: z.object({
    term: count,
    /** Of a job that was over at once, or as good as: results of the leader's own executor. */
    ready: z
      .object({ executor: z.string(), results: z.array(resultOffer).max(JOBS.offersMax) })
      .exactOptional(),
    /** Of packages in other versions than the closures were captured with. */
    warnings: z.array(z.string()).exactOptional(),
  }),
})

/** A sealed result could not be fetched from its executor: it is to be made again. Said until another is offered. */
export const resultLost = message({
  name: 'rdd.result.lost',
  from: 'everyone',
  request: z.object({ jobId: z.string(), partition: count, executor: z.string() }),
  reply: nothing,
})

/** The requester has all it wants of the job. */
export const closeJob = message({
  name: 'rdd.job.close',
  from: 'everyone',
  request: z.object({ jobId: z.string() }),
  /** What it has not been told of yet, of a job that it was told of or that was skewed. */
  reply: z.object({ events: z.array(z.unknown()).max(JOB_EVENTS.pushedMax).exactOptional() }),
})

/** Renews the lease of a session; answers which of its open jobs this leader does not know. */
export const renewLease = message({
  name: 'rdd.session.lease',
  from: 'everyone',
  /** The open jobs, and how many jobs the session had begun when that list was made: it says nothing of later ones. */
  request: z.object({ session: z.string(), jobs: z.array(z.string()), begun: count }),
  reply: z.object({ unknown: z.array(z.string()) }),
})

/** Cached partitions that the requester will not ask for again. A hint: what is not heard goes with the session. */
export const unpersist = message({
  name: 'rdd.cache.unpersist',
  from: 'everyone',
  request: z.object({ fingerprints: z.array(z.string()) }),
  reply: nothing,
})

export const jobUpdate = message({
  name: 'rdd.job.update',
  from: 'peers',
  request: z.object({
    jobId: z.string(),
    epoch: count,
    /** Of the leader that says so: one that was deposed without knowing it yet is not believed. */
    term: count,
    state: z.enum(['running', 'done', 'failed']),
    /** What has happened since the last one (`JobEvent`): those of an unknown type are passed over. */
    events: z.array(z.unknown()).max(JOB_EVENTS.pushedMax).exactOptional(),
    error: wireError.exactOptional(),
  }),
  reply: nothing,
})
