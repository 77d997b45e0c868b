import { z } from 'zod'

const count = z.int().nonnegative()

/** What a checkpoint stores about a table that its batches have begun to write. */
export const writtenTable = z.object({
  path: z.string(),
  /** The last finished batch that wrote it. */
  batch: count.optional(),
  /** A batch that has begun a second write, so that its commit with the `txn` holds only a part. */
  partialBatch: count.optional(),
  /** Only for a table whose `txn` may expire: the last batch that began to write it, and the table at that time. */
  begun: z.object({ batch: count, tableId: z.string().optional(), version: count.optional() }).optional(),
})
export type WrittenTable = z.infer<typeof writtenTable>
