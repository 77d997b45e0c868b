import { decodeJoinedPairs } from '../../../rows/codec/index.ts'
import type { ChunkDecoder } from '../../task/blocks/block-source.ts'
import { pairsBlock, type Block } from '../../task/blocks/block.ts'
import { ENGINE } from '../../task/config.ts'

/**
 * Like `pairDecoder`, but coalesces the tiny batches of a wide shuffle. Its block boundaries depend on how the bytes
 * arrived, so only tables may consume it.
 */
export const joiningDecoder: ChunkDecoder = {
  *push(chunk): Generator<Block, void, undefined> {
    for (const { keys, values, count } of decodeJoinedPairs(chunk, ENGINE.sliceElements))
      yield pairsBlock(keys, values, count)
  },
  end: () => [],
}
