import { z } from 'zod'
import { message } from '../../base/transport.ts'
import { JOB_EVENTS } from '../config.ts'
import { count, NAME_MAX } from '../plan/schema/fields.ts'

/**
 * What a peer has in its event log of a job: as JSON lines, in order, in the body. Every peer that led while the job ran has
 * a part. The leader waits a while for something new when there is nothing yet.
 */
export const jobEvents = message({
  name: 'rdd.job.events',
  from: 'everyone',
  bodyClass: 'result',
  request: z.object({
    jobId: z.string().max(NAME_MAX),
    /** Only later ones. */
    after: z.object({ term: count, seq: count }).exactOptional(),
    waitMs: count.max(JOB_EVENTS.waitMaxMs).exactOptional(),
    /** Asks for the events that other leaders have replicated here. A peer of 0.2.0 answers with its own. */
    replicas: z.boolean().exactOptional(),
  }),
  reply: z.object({
    /** The term in which this peer leads, if it does. */
    leads: count.exactOptional(),
    /** There is more after these. */
    more: z.boolean(),
  }),
})

/** Leader → peer: the latest events of all jobs, as JSON lines in the body. Batches count from 0 in each term. */
export const replicateEvents = message({
  name: 'rdd.job.events.replicate',
  from: 'peers',
  bodyClass: 'result',
  request: z.object({ term: count, batch: count }),
  reply: z.object({}),
})
