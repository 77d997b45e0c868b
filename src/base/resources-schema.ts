import { z } from 'zod'
import { RESOURCES, type Resources } from './resources.ts'

/** Resources in messages and plans. Separate from resources.ts, which every CLI command loads. */
export const resourcesSchema: z.ZodType<Resources> = z
  .record(z.string().regex(RESOURCES.label), z.int().min(1).max(RESOURCES.amountMax))
  .refine(resources => Object.keys(resources).length <= RESOURCES.labelsMax, 'too many labels')
