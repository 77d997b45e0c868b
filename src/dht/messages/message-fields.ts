import { z } from 'zod'
import { asBlockId, asFileId, asPeerId } from '../../base/index.ts'
import { BLOCK_ID_PATTERN, FILE_ID_PATTERN } from '../block-id.ts'
import { PATH_BYTES_MAX } from '../paths.ts'

/** Field schemas shared by messages and log commands. */

/** Page size of directory listings and block locations. */
export const PAGE_MAX = 1_000

// Longer than any valid path, so that path validation can give a precise error for one that is slightly too long.
export const path = z.string().max(2 * PATH_BYTES_MAX)
export const peerId = z.string().min(1).max(128).transform(asPeerId)
export const fileId = z.string().regex(FILE_ID_PATTERN).transform(asFileId)
export const blockId = z.string().regex(BLOCK_ID_PATTERN).transform(asBlockId)
export const sha256 = z.string().regex(/^[0-9a-f]{64}$/)
export const count = z.int().nonnegative()
export const offset = z.int().nonnegative()
export const format = z.enum(['lines', 'csv', 'binary'])
/** Makes a mutation idempotent: a retry gets the original result. */
export const session = z.object({ clientId: z.string().min(1).max(128), seq: z.int().positive() }).optional()
/** `stale` reads the peer's local state, and works without a leader. */
export const consistency = z.enum(['linearizable', 'stale']).optional()

/** The staleness of a reply. Only stale reads have it. */
export const asOfSchema = z.object({
  /** The applied index that the reply reflects. */
  index: count,
  /** Time since the peer's last contact with a leader that had a quorum; absent if none since start-up. */
  ageMs: z.number().min(0).optional(),
})
export type AsOf = z.infer<typeof asOfSchema>
export const asOf = asOfSchema.optional()
