import { z } from 'zod'
import type { ErrorCode } from '../../base/errors.ts'
import { JOBS } from '../config.ts'
import { jobQuery } from '../plan/query-trace.ts'
import type { JobsCommand } from './jobs.machine.ts'
import { count, REASON_MAX } from '../messages/message-fields.ts'
import { detachedTerms, NAME_MAX } from '../messages/operator-messages.ts'

/** What the replicated log is told of jobs. */

const jobStart = z.object({
  type: z.literal('job-start'),
  jobId: z.string().max(NAME_MAX),
  name: z.string().max(NAME_MAX),
  requester: z.string().max(NAME_MAX),
  relay: z.string().max(NAME_MAX),
  planHash: z.string().max(NAME_MAX),
  agoMs: count,
  callSite: z.string().max(NAME_MAX).exactOptional(),
  query: jobQuery.exactOptional(),
})

const jobEnd = z.object({
  type: z.literal('job-end'),
  jobId: z.string().max(NAME_MAX),
  status: z.enum(['done', 'failed', 'cancelled']),
  reason: z.string().max(REASON_MAX).exactOptional(),
  code: z.custom<ErrorCode>(value => typeof value === 'string' && value.length <= NAME_MAX).exactOptional(),
  agoMs: count.exactOptional(),
  tasks: count.exactOptional(),
  retried: count.exactOptional(),
  run: count.exactOptional(),
  hasMixedParts: z.literal(true).exactOptional(),
})

const resultGone = z.object({
  type: z.literal('result-gone'),
  jobId: z.string().max(NAME_MAX),
  taken: z.boolean(),
})

export const jobsCommand: z.ZodType<JobsCommand> = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('jobs'),
    changes: z.array(z.discriminatedUnion('type', [jobStart, jobEnd, resultGone])).max(JOBS.changesMax),
  }),
  z.object({
    type: z.literal('detach'),
    job: z.object({
      jobId: z.string().max(NAME_MAX),
      name: z.string().max(NAME_MAX),
      requester: z.string().max(NAME_MAX),
      relay: z.string().max(NAME_MAX),
      planHash: z.string().max(NAME_MAX),
      callSite: z.string().max(NAME_MAX).exactOptional(),
      detached: detachedTerms,
      variablesKey: z.string().max(NAME_MAX).exactOptional(),
    }),
  }),
  z.object({ type: z.literal('age-results') }),
  z.object({
    type: z.literal('resume'),
    jobId: z.string().max(NAME_MAX),
    run: count,
    startsOver: z.boolean(),
  }),
  z.object({
    type: z.literal('read-shuffles'),
    jobId: z.string().max(NAME_MAX),
    run: count,
    term: count,
    shuffles: z.array(z.object({ node: count, version: count })).max(JOBS.planPartitionsMax),
    writesParts: z.boolean(),
  }),
])
