import { z } from 'zod'
import type { ErrorCode } from '../../base/errors.ts'
import { message } from '../../base/transport/transport.ts'
import { JOBS } from '../config.ts'
import { jobSubject } from '../plan/schema/job-subject.ts'
import { detachedTerms } from '../plan/schema/detached-schema.ts'
import { count, NAME_MAX } from '../plan/schema/fields.ts'
import { bundle, packageNeeds } from '../plan/schema/plan-schema.ts'
import { requester } from '../plan/schema/task-schema.ts'
import { nothing } from './message-fields.ts'

/** Client → leader messages about detached jobs. */

/** Submits a detached job whose plan is stored in the mesh. Replies once it is committed. Idempotent by job id. */
export const detachJob = message({
  name: 'rdd.job.detach',
  from: 'everyone',
  request: z.object({
    jobId: z.string().max(NAME_MAX),
    name: z.string(),
    callSite: z.string().max(NAME_MAX).exactOptional(),
    ...jobSubject.shape,
    planHash: z.string().max(NAME_MAX),
    requester,
    detached: detachedTerms,
    variablesKey: z.string().max(NAME_MAX).exactOptional(),
    /** The plan's packages, which executors check before the job is accepted. */
    packages: packageNeeds.exactOptional(),
    bundle: bundle.exactOptional(),
  }),
  reply: nothing,
})

/** Begins the next run of a failed save, whose inputs the client has checked. Idempotent by the number of the failed run. */
export const resumeJob = message({
  name: 'rdd.job.resume',
  from: 'everyone',
  request: z.object({ jobId: z.string().max(NAME_MAX), run: count, startsOver: z.boolean() }),
  reply: nothing,
})

/** Releases the result of a detached job after it was fully read. */
export const takeResult = message({
  name: 'rdd.job.taken',
  from: 'everyone',
  request: z.object({ jobId: z.string() }),
  reply: nothing,
})

/** Long-polls any peer for the status of a detached job. Replies when the job ends, or after `waitMs`. */
export const detachedStatus = message({
  name: 'rdd.job.standing',
  from: 'everyone',
  request: z.object({ jobId: z.string(), waitMs: count.max(JOBS.statusWaitMs) }),
  reply: z.object({
    jobId: z.string(),
    name: z.string(),
    status: z.enum(['running', 'done', 'failed', 'cancelled']),
    startedMs: z.number(),
    endedMs: z.number().exactOptional(),
    reason: z.string().exactOptional(),
    code: z.custom<ErrorCode>(value => typeof value === 'string').exactOptional(),
    thrown: z.string().exactOptional(),
    keptUntilMs: z.number().exactOptional(),
    detached: detachedTerms,
    partsDone: count,
    run: count.exactOptional(),
    /** The last run that started over. */
    partsRun: count.exactOptional(),
  }),
})

/** Asks whether all peers can use the packages of a program that is about to be submitted. */
export const checkProgram = message({
  name: 'rdd.program.check',
  from: 'everyone',
  request: z.object({ packages: packageNeeds, bundle }),
  reply: nothing,
})
