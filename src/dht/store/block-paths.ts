import { join } from 'node:path'
import { ShoalError, type BlockId } from '../../base/index.ts'
import { BLOCK_ID_PATTERN } from '../block-id.ts'
import { hashText } from '../slots/ring.ts'

/** Directories under `blocks/`, so that none holds more than a few thousand files at a million blocks. */
const FAN_OUT = 256

/** Where the data of a block is, or would be; for readers without the store (see block-file.ts). */
export function blockDataPath(directory: string, blockId: BlockId): string {
  return join(shardOf(directory, blockId), blockId)
}

/** The path prefix of directories whose files the store may adopt. It removes them when it opens. */
export function draftsPrefixIn(directory: string): string {
  return join(directory, 'tmp', 'drafts-')
}

/** The directory that holds the block's two files. */
export function shardOf(directory: string, blockId: BlockId): string {
  // Prevents path traversal through a block id from a remote peer.
  if (!BLOCK_ID_PATTERN.test(blockId))
    throw new ShoalError('BAD_MESSAGE', { type: 'block id', reason: blockId })
  return join(directory, 'blocks', shardName(hashText(blockId) % FAN_OUT))
}

/** All shard directories under `blocks/`. */
export function shardsOf(directory: string): string[] {
  return Array.from({ length: FAN_OUT }, (_, shard) => join(directory, 'blocks', shardName(shard)))
}

function shardName(shard: number): string {
  return shard.toString(16).padStart(2, '0')
}
