import { z } from 'zod'
import type { ClosureLinks } from '../../../closure/index.ts'

/**
 * The schemas in this folder define plans, tasks and job records, and document their fields. The types are inferred from them
 * through `import type`, so code that only uses the types does not load zod.
 */

export const count = z.number().int().nonnegative()
export const text = z.string()
export const bytes: z.ZodType<Uint8Array> = z.instanceof(Uint8Array)

const links: z.ZodType<ClosureLinks> = z.object({
  objects: z.array(z.tuple([count, count])),
  variables: z.array(z.tuple([count, count, count])),
})

export const closureRef = z.object({
  kind: z.literal('closure'),
  /** Index in `Plan.closures`. */
  id: count,
  /** State shared with other functions, by plan-wide keys. Absent if there is none, and in plans of version 1. */
  links: links.exactOptional(),
  /** A variable of a module that has changed since the function was captured. Running it again would give other rows. */
  changedVariable: z.string().exactOptional(),
})

/** Bounds names and ids in the job table, which every peer stores. */
export const NAME_MAX = 256
/** Bounds the failure reason in the job table. */
export const REASON_MAX = 2_000
/** Bounds the suffix of part files. */
export const SUFFIX_MAX = 64
