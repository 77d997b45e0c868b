import { decodeJoinedPairs } from '../../../rows/codec/index.ts'
import type { ChunkDecoder } from '../../task/blocks/block-source.ts'
import { pairsBlock, type Block } from '../../task/blocks/block.ts'
import { ENGINE } from '../../task/config.ts'

/**
 * Decodes chunks of pairs like `pairDecoder`, but joins the tiny batches of a wide shuffle. Its blocks depend on how the
 * bytes arrived, so it is only for tables, whose content does not depend on where blocks end.
 */
export const joiningDecoder: ChunkDecoder = {
  *push(chunk): Generator<Block, void, undefined> {
    for (const { keys, values, count } of decodeJoinedPairs(chunk, ENGINE.sliceElements))
      yield pairsBlock(keys, values, count)
  },
  end: () => [],
}
