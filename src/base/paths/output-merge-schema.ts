import { z } from 'zod'
import { PARTITION_COLUMNS_MAX, SAVE_MODES, SAVED_NAME_BYTES_MAX, type OutputMerge } from './output-layout.ts'

/** Separate from its type, so that workers can name files without loading zod. */
export const outputMerge: z.ZodType<OutputMerge> = z.object({
  mode: z.enum(SAVE_MODES),
  format: z.enum(['parquet', 'csv', 'json', 'plain', 'files']),
  partitionBy: z.array(z.string().max(SAVED_NAME_BYTES_MAX)).max(PARTITION_COLUMNS_MAX),
  sparesTables: z.boolean().exactOptional(),
})
