import { z } from 'zod'
import { documented } from '../../base/documented-schema.ts'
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
/** How a file is split into partitions: at line ends, at line ends outside quotes, or at fixed sizes. */
export type FileFormat = z.infer<typeof format>
/**
 * A seam is a block boundary inside a record; its value is the parser's state there. All but `line` are for CSV: after
 * a delimiter, inside a quoted value, and after a quote that either closes the value or starts an escaped quote.
 */
export const seam = z.enum(['line', 'field', 'quoted', 'quote'])
export type Seam = z.infer<typeof seam>
/** Makes a mutation idempotent: a retry gets the original result. Each client counts `seq` up from 1. */
export const sessionSeq = z.object({ clientId: z.string().min(1).max(128), seq: z.int().positive() })
export type SessionSeq = z.infer<typeof sessionSeq>
export const session = sessionSeq.optional()
/** Identifies a client that the log can fence, in mutations that have no session. */
export const writer = z.string().max(128).exactOptional()
/** The codes of errors that do not end a batch. */
export const ignoredCodes = z.array(z.string().max(64)).max(8)
/** `stale` reads the peer's local state, and works without a leader. */
export const consistency = z.enum(['linearizable', 'stale']).optional()
export type Consistency = NonNullable<z.infer<typeof consistency>>

export const asOfSchema = documented({
  /** The index of the last log entry that the reply reflects. */
  index: count,
  /** Time since the peer's last contact with a leader that had a quorum; absent if none since start-up. */
  ageMs: z.number().min(0).optional(),
})
/** How stale the reply to a read with `consistency: 'stale'` may be. */
export type AsOf = z.infer<typeof asOfSchema>
export const asOf = asOfSchema.optional()
