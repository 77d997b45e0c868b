import { z } from 'zod'
import { message } from '../../base/transport/transport.ts'
import { JOB_EVENTS } from '../config.ts'
import { count, NAME_MAX } from '../plan/schema/fields.ts'

/**
 * Reads a peer's event log of a job, as ordered JSON lines in the body. Every peer that led during the job has a part.
 * The leader long-polls if there are no new events.
 */
export const jobEvents = message({
  name: 'rdd.job.events',
  from: 'everyone',
  bodyClass: 'result',
  request: z.object({
    jobId: z.string().max(NAME_MAX),
    /** An exclusive cursor. */
    after: z.object({ term: count, seq: count }).exactOptional(),
    waitMs: count.max(JOB_EVENTS.waitMaxMs).exactOptional(),
    /** Asks for the events that other leaders have replicated here. */
    replicas: z.boolean().exactOptional(),
  }),
  reply: z.object({
    /** The term in which this peer leads, if it does. */
    leads: count.exactOptional(),
    /** More events follow. */
    more: z.boolean(),
  }),
})

/** Leader → peer: recent events of all jobs, as JSON lines in the body. `term` and `batch` (from 0) reveal duplicates. */
export const replicateEvents = message({
  name: 'rdd.job.events.replicate',
  from: 'peers',
  bodyClass: 'result',
  request: z.object({ term: count, batch: count }),
  reply: z.object({}),
})
