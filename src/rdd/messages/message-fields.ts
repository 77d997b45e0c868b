import { z } from 'zod'
import { bytes, count } from '../plan/schema/fields.ts'
import { taskId } from '../plan/schema/task-schema.ts'

/** What several messages about jobs have in common. */

/** Checked in one loop: a schema for each of thousands of elements costs more than the request. */
export const counts = z.custom<number[]>(
  value => Array.isArray(value) && value.every(each => Number.isSafeInteger(each) && each >= 0),
  'expected an array of whole numbers',
)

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
