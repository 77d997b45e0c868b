import { z } from 'zod'
import { message } from '../../base/index.ts'
import { SMALL_BLOCK_BYTES, SMALL_READS } from '../config.ts'
import { blockId, consistency, count, fileId, offset, path, sha256 } from './message-fields.ts'

/** Reads of many small files or blocks in one request. */

/**
 * Reply body: the concatenated files. The reply covers a non-empty prefix of the paths. A path gets null if it is not a
 * small file or cannot be read this way; `fileGet` then gives its bytes or its error.
 */
export const fileGetSmall = message({
  name: 'dht.file.get.small',
  from: 'everyone',
  bodyClass: 'ingress',
  request: z.object({
    paths: z.array(path).min(1).max(SMALL_READS.files),
    /** Read at most this many bytes of each file. @default all */
    end: offset.optional(),
    consistency,
  }),
  reply: z.object({
    files: z
      .array(z.object({ fileId, bytes: count }).nullable())
      .min(1)
      .max(SMALL_READS.files),
  }),
})

/** Body of the reply: the blocks that are not `bad`, one after the other. The holder has checked each against its SHA-256. */
export const blockReadSmall = message({
  name: 'dht.block.read.small',
  from: 'peers',
  bodyClass: 'fetch',
  request: z.object({
    blocks: z
      .array(z.object({ blockId, sizeBytes: count.max(SMALL_BLOCK_BYTES), sha256 }))
      .max(SMALL_READS.blocks)
      .refine(blocks => blocks.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0) <= SMALL_READS.bytes),
    /** Read at most this many bytes of each block. @default all */
    end: offset.optional(),
  }),
  /** The indices of blocks that are missing, unreadable or corrupt. */
  reply: z.object({ bad: z.array(count).max(SMALL_READS.blocks) }),
})
