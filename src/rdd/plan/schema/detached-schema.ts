import { z } from 'zod'
import { outputMerge } from '../../../base/paths/output-merge-schema.ts'
import { DETACHED, JOBS } from '../../config.ts'
import { SUFFIX_MAX } from './fields.ts'

const PATH_MAX = 4_096

const ttlMs = z.number().int().min(1).max(DETACHED.ttlMaxMs)

/** What a detached job produces. Part of its record in the replicated job table. */
export const detachedTerms = z.object({
  /** The number of part files: one per partition of the plan's last node. */
  partitions: z.number().int().nonnegative().max(JOBS.partitionsMax),
  /** Appended to the name of each part, e.g. `.csv`. */
  suffix: z.string().max(SUFFIX_MAX),
  /** Files for a save, or a result for any other action. */
  output: z.discriminatedUnion('kind', [
    /** A directory of part files, committed atomically at the end. */
    z.object({
      kind: z.literal('files'),
      /** The output directory. */
      path: z.string().max(PATH_MAX),
      /** Whether an existing directory is replaced. */
      overwrite: z.boolean(),
      /** How long finished parts survive a failure. Jobs that 0.2.0 stored lack it, and cannot be resumed. */
      ttlMs: ttlMs.exactOptional(),
      /** How the commit adds the files to the directory, if it does not simply rename them. */
      merge: outputMerge.exactOptional(),
    }),
    /** A result, retained until it is taken or expires. */
    z.object({
      kind: z.literal('result'),
      /** How the parts' rows form the result: an array, the only row (else EMPTY_RDD), their sum, or no result. */
      fold: z.enum(['rows', 'row', 'sum', 'none']),
      /** How long the result is retained. */
      ttlMs,
    }),
  ]),
})
