import { z } from 'zod'

/** What a checkpoint stores about a table that its batches have begun to write. */
export const writtenTable = z.object({
  path: z.string(),
  /** The last finished batch that wrote it. */
  batch: z.int().nonnegative().optional(),
})
