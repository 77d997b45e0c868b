import { z } from 'zod'
import { message } from '../../base/transport/transport.ts'
import { bytes, count } from '../plan/schema/fields.ts'
import { nothing } from './message-fields.ts'

/** Messages about broadcasts and accumulators. */

/** Selects a broadcast's copies up to a generation. `destroyed` forbids fetching it again. */
const drop = z.object({ id: z.string(), generation: count, destroyed: z.boolean() })

/** Requester → leader. Best effort: any copies that remain are dropped when the session ends. */
export const dropBroadcast = message({
  name: 'rdd.broadcast.drop',
  from: 'everyone',
  request: drop,
  reply: nothing,
})

/** Leader → executor: the same. */
export const forgetBroadcast = message({
  name: 'rdd.broadcast.forget',
  from: 'peers',
  request: drop.extend({ term: count }),
  reply: nothing,
})

/**
 * Executor → requester: a map task's accumulator updates, sent before its output becomes visible. Retried until
 * acknowledged. The requester counts each map partition of a shuffle once. The same goes for a partition that is cached.
 */
export const accumulatorUpdates = message({
  name: 'rdd.accumulator.update',
  from: 'peers',
  request: z.object({
    jobId: z.string(),
    shuffle: z.string(),
    map: count,
    /** `shuffle` and `map` are a `CachedSource`. Only for plans with an `actionId`. */
    isCached: z.literal(true).exactOptional(),
    /** Keeps the pieces of different attempts apart. */
    attempt: z.string(),
    /** The offset of this piece, and the total length. */
    at: count,
    sizeBytes: count,
    piece: bytes,
  }),
  reply: nothing,
})
