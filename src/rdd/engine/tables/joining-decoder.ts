import { decodePairBatches } from '../../codec/index.ts'
import type { ChunkDecoder } from '../blocks/block-source.ts'
import { pairsBlock, type Block } from '../blocks/block.ts'
import { ENGINE } from '../config.ts'

/** A batch with fewer pairs costs less to copy than to run as a block. */
const JOINED_ROWS_MAX = 32

/**
 * Decodes chunks of pairs like `pairDecoder`, but joins the tiny batches of a wide shuffle. Its blocks depend on how the
 * bytes arrived, so it is only for tables, whose content does not depend on where blocks end.
 */
export const joiningDecoder: ChunkDecoder = {
  *push(chunk): Generator<Block, void, undefined> {
    let keys: unknown[] = []
    let values: unknown[] = []
    for (const batch of decodePairBatches(chunk)) {
      const isTiny = batch.count <= JOINED_ROWS_MAX
      if (keys.length > 0 && (!isTiny || keys.length + batch.count > ENGINE.sliceElements)) {
        yield pairsBlock(keys, values, keys.length)
        keys = []
        values = []
      }
      if (!isTiny) yield pairsBlock(batch.keys, batch.values, batch.count)
      else {
        for (let i = 0; i < batch.count; i++) {
          keys.push(batch.keys[i])
          values.push(batch.values[i])
        }
      }
    }
    if (keys.length > 0) yield pairsBlock(keys, values, keys.length)
  },
  end: () => [],
}
