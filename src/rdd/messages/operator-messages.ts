import { z } from 'zod'
import { message } from '../../base/transport.ts'

/** Messages for tools that manage jobs but run none. They load no plan schema. */

/** A repetition fails with JOB_UNKNOWN. For a query, the first end counts. */
export const cancelJob = message({
  name: 'rdd.job.cancel',
  from: 'everyone',
  request: z.object({
    /** The id of a job or a query. */
    jobId: z.string(),
    reason: z.string(),
    /** Sent by the requester of a query that has failed between its jobs. */
    hasFailed: z.boolean().exactOptional(),
  }),
  reply: z.object({}),
})
