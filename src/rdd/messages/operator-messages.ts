import { z } from 'zod'
import { message } from '../../base/transport.ts'

/** What those say and read of jobs who have none themselves. */

export const cancelJob = message({
  name: 'rdd.job.cancel',
  from: 'everyone',
  request: z.object({
    /** Of a job or a query. */
    jobId: z.string(),
    reason: z.string(),
    /** Sent by the requester of a query that has failed between its jobs. */
    hasFailed: z.boolean().exactOptional(),
  }),
  reply: z.object({}),
})
