import { z } from 'zod'
import { bytes, count } from '../plan/schema/fields.ts'
import { inputVersion, taskId } from '../plan/schema/task-schema.ts'

/** Fields that several job messages share. */

/** Checked in one loop: a schema for each of thousands of elements costs more than the request. */
export const counts = z.custom<number[]>(
  value => Array.isArray(value) && value.every(each => Number.isSafeInteger(each) && each >= 0),
  'expected an array of whole numbers',
)

/** One partition's result: inline if small, else sealed at the executor. */
export const resultOffer = z.object({
  id: taskId,
  checksum: count,
  sizeBytes: count,
  rows: count,
  /** The length of the accumulator updates at the end of the result. */
  updateBytes: count.exactOptional(),
  inputs: inputVersion.exactOptional(),
  inline: bytes.exactOptional(),
})

export type ResultOffer = z.infer<typeof resultOffer>

export const nothing: z.ZodType<object> = z.object({})

/** The current state of one cached partition at an executor. Only a hint: stale entries are detected on read. */
export const cacheChange = z.object({
  fingerprint: z.string(),
  partition: count,
  session: z.string(),
  memoryBytes: count,
  diskBytes: count,
  /** The executor no longer caches it. */
  isGone: z.boolean(),
})
export type CacheChange = z.infer<typeof cacheChange>
