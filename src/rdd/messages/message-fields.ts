import { z } from 'zod'
import type { ErrorCode, WireError } from '../../base/errors.ts'
import { resourcesSchema } from '../../base/resources-schema.ts'
import { JOB_EVENTS } from '../config.ts'
import { taskId } from '../plan/schema/task-schema.ts'

/** What several messages about jobs have in common. */

/** Why a job failed: kept by every peer, so kept short. */
export const REASON_MAX = 2_000

export const count = z.number().int().nonnegative()
/** Checked in one loop: a schema for each of thousands of elements costs more than the request. */
export const counts = z.custom<number[]>(
  value => Array.isArray(value) && value.every(each => Number.isSafeInteger(each) && each >= 0),
  'expected an array of whole numbers',
)
export const bytes = z.custom<Uint8Array>(value => value instanceof Uint8Array)

export const wireError: z.ZodType<WireError> = z.object({
  code: z.custom<ErrorCode>(value => typeof value === 'string'),
  message: z.string(),
  details: z.record(z.string(), z.unknown()),
  get cause(): z.ZodExactOptional<z.ZodType<WireError>> {
    return wireError.exactOptional()
  },
})

export const stage = z.object({
  id: count,
  root: count,
  sink: z.union([
    z.object({ kind: z.literal('shuffle'), node: count }),
    z.object({ kind: z.literal('result') }),
  ]),
  partitions: z.array(count),
  parents: z.array(count),
  reads: z.array(count),
  resources: resourcesSchema.exactOptional(),
})

/** As `packLocations` makes it. */
export const packedLocations = z.object({
  shuffle: z.string(),
  node: count,
  /** Each holder once. */
  holders: z.array(z.string()).max(65_536),
  /** Holder of each map partition: its place in `holders`, two bytes, the lower one first. */
  at: bytes,
  version: count,
  id: z.string().exactOptional(),
  isKnown: z.boolean().exactOptional(),
})

export const requester = z.object({ client: z.string(), relay: z.string(), epoch: count })

export const metrics = z.object({
  recordsRead: z.number(),
  bytesRead: z.number(),
  bytesFetched: z.number(),
  bytesWritten: z.number(),
  durationMs: z.number(),
  cacheHits: z.number(),
  spilledBytes: z.number(),
  spilledRecords: z.number(),
  peakBytes: z.number(),
  largestGroup: z.number(),
  largestKey: z.string().max(JOB_EVENTS.messageMax).exactOptional(),
  recordsWritten: z.number().exactOptional(),
  cpuMs: z.number().exactOptional(),
  outputLines: count.exactOptional(),
  outputSuppressed: count.exactOptional(),
  waitedMs: z.number().exactOptional(),
  worker: count.exactOptional(),
  readFrom: z.string().max(JOB_EVENTS.messageMax).exactOptional(),
})

export const endedOutcome = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('map-output'),
    shuffle: z.string(),
    checksum: count,
    sizeBytes: count,
    metrics,
  }),
  z.object({
    type: z.literal('result'),
    checksum: count,
    sizeBytes: count,
    rows: count,
    accepted: z.boolean(),
    metrics,
  }),
  z.object({
    type: z.literal('failed'),
    error: wireError,
    fetch: z.object({ node: count, map: count, peer: z.string() }).exactOptional(),
  }),
  z.object({ type: z.literal('worker-died'), error: wireError }),
  z.object({ type: z.literal('returned') }),
])

/** One partition's result: whole when small, else it is sealed at the executor. */
export const resultOffer = z.object({
  id: taskId,
  checksum: count,
  sizeBytes: count,
  rows: count,
  /** So many of the last bytes are what the task added to accumulators. */
  updateBytes: count.exactOptional(),
  inline: bytes.exactOptional(),
})

export type ResultOffer = z.infer<typeof resultOffer>

export const nothing: z.ZodType<object> = z.object({})

/** What an executor keeps of a partition of a cached RDD now. A hint: what is not so is found out when it is read. */
export const keptChange = z.object({
  fingerprint: z.string(),
  partition: count,
  session: z.string(),
  memoryBytes: count,
  diskBytes: count,
  /** It is kept there no more. */
  isGone: z.boolean(),
})
export type KeptChange = z.infer<typeof keptChange>
