import { z } from 'zod'
import type { ErrorCode } from '../../base/errors.ts'
import { message } from '../../base/transport/transport.ts'

/** Messages for tools that manage jobs but run none. They load no plan schema. */

const CODE_CHARS = 100

/** A repetition fails with JOB_UNKNOWN. For a query, the first end counts. */
export const cancelJob = message({
  name: 'rdd.job.cancel',
  from: 'everyone',
  request: z.object({
    /** The id of a job or a query. */
    jobId: z.string(),
    reason: z.string(),
    /** Sent by the requester of a query that has failed between its jobs, or of a job whose results it has failed to take. */
    hasFailed: z.boolean().exactOptional(),
    /** The code of such a job's error. */
    code: z
      .custom<ErrorCode>(value => typeof value === 'string' && value.length <= CODE_CHARS)
      .exactOptional(),
  }),
  reply: z.object({}),
})
