import { z } from 'zod'
import { message } from '../../base/transport/transport.ts'
import { JOBS } from '../config.ts'
import { bytes, count } from '../plan/schema/fields.ts'
import { counts, nothing, resultOffer } from './message-fields.ts'

/**
 * Messages that transfer task output to other executors and to the requester (the program that called the action). A
 * result too large to send inline is *sealed*: its executor stores it until the requester fetches it.
 */

/** Buckets of one reduce partition, in the order of `maps`: body of `[u32 map][u32 length][bytes]`. */
export const fetchBuckets = message({
  name: 'rdd.shuffle.fetch',
  from: 'peers',
  request: z.object({
    shuffle: z.string(),
    reduce: count,
    maps: counts,
    /** Further partitions. The holder appends as many of them as fit into an inline body, or into `replyBytes`. */
    also: counts.exactOptional(),
    /** A holder of 0.8.0 ignores it, and is asked again for the rest. */
    replyBytes: count.exactOptional(),
    /** Resumes a fetch: the uncompressed bytes of the body to leave out. */
    offset: count.exactOptional(),
    /** The caller is on another host, so the body may consist of pieces that are compressed one by one. */
    mayPack: z.boolean().exactOptional(),
    /** Sent with `mayPack`. Without it, a peer of 0.8.0 would answer with one zstd stream. */
    takesPieces: z.boolean().exactOptional(),
  }),
  reply: z.object({
    /** The body consists of such pieces. */
    packed: z.boolean(),
    /** Sent with `packed`. Without it, a peer of 0.8.0 would expect one zstd stream. */
    inPieces: z.literal(true).exactOptional(),
    /** The uncompressed size of the buckets, without their headers. */
    sizeBytes: count,
    /** If the body has several partitions: the uncompressed length of each. */
    sizes: counts.refine(sizes => sizes.length > 1).exactOptional(),
    /** Of the map outputs that `reduce` is read from. A resumed fetch must find the same one. */
    checksum: count,
  }),
})

const cacheKey = {
  fingerprint: z.string(),
  partition: count,
  version: z.string().optional(),
  checksum: count.optional(),
}

/** Fetches a cached partition. The body has its chunks, each with a checksum. */
export const fetchCached = message({
  name: 'rdd.cache.fetch',
  from: 'peers',
  request: z.object(cacheKey),
  reply: z.object({ found: z.boolean() }),
})

/** Replicates a cached partition, with the body as above. The reply has `kept: false` if the receiver has no space. */
export const replicateCached = message({
  name: 'rdd.cache.copy',
  from: 'peers',
  bodyClass: 'replica',
  request: z.object({
    ...cacheKey,
    session: z.string(),
    level: z.object({
      memory: z.boolean(),
      disk: z.boolean(),
      copies: count,
      pinned: z.literal(true).exactOptional(),
    }),
    sizeBytes: count,
  }),
  reply: z.object({ kept: z.boolean() }),
})

/** Results of a job that ended at about the same time. The requester accepts one attempt of each partition. */
export const resultReady = message({
  name: 'rdd.result.ready',
  from: 'peers',
  request: z.object({
    jobId: z.string(),
    epoch: count,
    executor: z.string(),
    results: z.array(resultOffer).min(1).max(JOBS.offersMax),
  }),
  /** For each offer, whether the executor may drop it. */
  reply: z.object({ taken: z.array(z.boolean()).max(JOBS.offersMax) }),
})

/** Executor → requester, only for a plan that asks for it: a `FilePiece`. It is sent again until it is taken. */
export const filePiece = message({
  name: 'rdd.result.piece',
  from: 'peers',
  request: z.object({ jobId: z.string(), at: count, checksum: count, bytes }),
  reply: z.object({ isTaken: z.boolean() }),
})

/** Requester → executor. The body of the reply is a sealed result. */
export const fetchResult = message({
  name: 'rdd.result.fetch',
  from: 'everyone',
  bodyClass: 'result',
  request: z.object({ jobId: z.string(), partition: count }),
  reply: z.object({ sizeBytes: count, checksum: count }),
})

/** The requester has fetched and verified a sealed result. The executor drops it and notifies the leader. */
export const acceptResult = message({
  name: 'rdd.result.accept',
  from: 'everyone',
  request: z.object({ jobId: z.string(), partition: count }),
  reply: nothing,
})
