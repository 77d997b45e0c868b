import { z } from 'zod'
import type { ErrorCode, WireError } from '../../../base/errors.ts'
import { resourcesSchema } from '../../../base/resources-schema.ts'
import { JOB_EVENTS } from '../../config.ts'
import { bytes, count } from './fields.ts'
import { stageSamples } from './stage-samples.ts'
import { stepProfile } from './step-profile.ts'

/** Identifies a task attempt. Each leader numbers attempts from 0, so its term is part of the id. */
export const taskId = z.object({ stage: count, partition: count, attempt: count, term: count })

/** Hashes of the names of the shuffles that a task has read, and of their versions. Peers of 0.8.0 send none. */
export const inputVersion = z.object({ shuffles: count, contents: count })

export const wireError: z.ZodType<WireError> = z.object({
  code: z.custom<ErrorCode>(value => typeof value === 'string'),
  message: z.string(),
  details: z.record(z.string(), z.unknown()),
  get cause(): z.ZodExactOptional<z.ZodType<WireError>> {
    return wireError.exactOptional()
  },
})

/** A pipeline of narrow operators that ends in a shuffle or in the action. */
export const stage = z.object({
  /** Index in the job's stages; parents come first. */
  id: count,
  /** The node whose partitions its tasks compute. */
  root: count,
  /** A shuffle node to write map outputs for, or the plan's action. */
  sink: z.union([
    z.object({ kind: z.literal('shuffle'), node: count }),
    z.object({ kind: z.literal('result') }),
  ]),
  /** Partitions to compute, ascending. */
  partitions: z.array(count),
  /** Stages whose map outputs this one reads. */
  parents: z.array(count),
  /** Shuffle nodes that its tasks read. */
  reads: z.array(count),
  /** What each task needs: for each label, the maximum over the stage's nodes. Absent if there is none. */
  resources: resourcesSchema.exactOptional(),
})

/** Dictionary-encoded map output locations, so that the maximum of 100,000 fits into a message header. */
export const packedLocations = z.object({
  shuffle: z.string(),
  node: count,
  /** The distinct holders. */
  holders: z.array(z.string()).max(65_536),
  /** For each map partition, an index in `holders`, as a little-endian u16. */
  at: bytes,
  version: count,
  /** Identifies `holders` and `at` within the job. */
  id: z.string().exactOptional(),
  /** The executor has acknowledged the locations with this id, so `holders` and `at` are empty. */
  isKnown: z.boolean().exactOptional(),
})

/**
 * The recipient of a job's results: a client behind a relay peer, or a peer that is its own relay. `epoch` rises when the
 * client attaches to another peer, and deliveries for older epochs are refused.
 */
export const requester = z.object({ client: z.string(), relay: z.string(), epoch: count })

/** How widely a stage can run, for tasks that divide a rate among themselves. A slot runs one task at a time. */
export const stageCapacity = z.object({
  tasks: count,
  /** The executors that can run them, and all their slots. */
  peers: count,
  slots: count,
  /** The number of the receiving executor's first slot. */
  firstSlot: count,
})

/** The calls of an attempt's `mapAsync`, `mapBatches` and their variants. See `StageCalls` for their meaning. */
export const callCounts = z.object({
  finished: count,
  failed: count,
  retried: count,
  waiting: count,
  running: count,
  /** The summed duration of the tries that have ended. */
  totalMs: z.number().nonnegative(),
})

export const metrics = z.object({
  recordsRead: z.number(),
  bytesRead: z.number(),
  /** Bytes fetched from other peers. */
  bytesFetched: z.number(),
  bytesWritten: z.number(),
  durationMs: z.number(),
  /** Partitions served from the cache. */
  cacheHits: z.number(),
  /** Data that is spilled twice counts twice. */
  spilledBytes: z.number(),
  spilledRecords: z.number(),
  /** Estimated peak memory of hash tables and buffers. */
  peakBytes: z.number(),
  /** Values in the largest group. Shows whether skew comes from one hot key or from many keys. */
  largestGroup: z.number(),
  /** That group's key as text, truncated. */
  largestKey: z.string().max(JOB_EVENTS.messageMax).exactOptional(),
  /** Rows of the map output or the result. */
  recordsWritten: z.number().exactOptional(),
  /** CPU time of the worker's thread. */
  cpuMs: z.number().exactOptional(),
  /** The share of a core that the executor's main thread used while it had the attempt. */
  mainThreadLoad: z.number().min(0).max(1).exactOptional(),
  /** Lines of console output that were forwarded, and those over the rate limit. */
  outputLines: count.exactOptional(),
  outputSuppressed: count.exactOptional(),
  /** How long the attempt was queued for a worker, and the number of that worker. */
  waitedMs: z.number().exactOptional(),
  worker: count.exactOptional(),
  calls: callCounts.exactOptional(),
  /** Of a task that runs SQL. */
  profile: stepProfile.exactOptional(),
  /** Of a task at whose end its worker had sampled the stage. */
  samples: stageSamples.exactOptional(),
  /** The last other peer that served it file data. */
  readFrom: z.string().max(JOB_EVENTS.messageMax).exactOptional(),
})

/** The outcome of an attempt, as its executor reports it to the leader. */
export const endedOutcome = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('map-output'),
    shuffle: z.string(),
    checksum: count,
    sizeBytes: count,
    inputs: inputVersion.exactOptional(),
    metrics,
  }),
  z.object({
    type: z.literal('result'),
    checksum: count,
    sizeBytes: count,
    rows: count,
    /** The requester already has the result, as small ones are sent inline. */
    accepted: z.boolean(),
    metrics,
  }),
  z.object({
    type: z.literal('failed'),
    error: wireError,
    fetch: z.object({ node: count, map: count, peer: z.string() }).exactOptional(),
    calls: callCounts.exactOptional(),
  }),
  z.object({ type: z.literal('worker-died'), error: wireError }),
  /** The attempt was recalled before it started. */
  z.object({ type: z.literal('returned') }),
])
