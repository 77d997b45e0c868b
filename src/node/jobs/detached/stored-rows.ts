import { bodyOf, type AbortOptions } from '../../../base/index.ts'
import { FileClient, writeRetries } from '../../../dht/client.ts'
import { isMovable, ROWS, type ParallelizeNode, type Slice, type StoredBlock } from '../../../rdd/client.ts'
import { DETACHED_CLIENT } from '../../config.ts'

/**
 * Stores the rows of a `parallelize` with replicas, in files whose paths begin with `prefix`.
 * @returns the node with the blocks of those files in place of its rows
 */
export async function withStoredRows(
  node: ParallelizeNode,
  prefix: string,
  files: FileClient,
  { signal }: AbortOptions,
): Promise<ParallelizeNode> {
  const blocks: StoredBlock[] = []
  for (const [i, chunks] of inFiles(node.slices.filter(isMovable)).entries()) {
    const path = `${prefix}-${i}`
    const options = {
      format: 'binary',
      partitionBytes: ROWS.blockBytes,
      parents: true,
      overwrite: true,
      signal,
    } as const
    const retries = writeRetries({ signal, triesMax: DETACHED_CLIENT.triesMax })
    await FileClient.putIdempotent(files, path, bodyOf(...chunks), options, retries)
    const { partitions } = await files.locate(path, { signal })
    for (const { blockId, bytes } of partitions) blocks.push({ blockId, bytes })
  }
  let [index, offset] = [0, 0]
  const slices = node.slices.map((slice): Slice => {
    if (!isMovable(slice)) return slice
    const ranges: StoredBlock[] = []
    for (let left = slice.byteLength; left > 0;) {
      const { blockId, bytes: blockBytes } = blocks[index]!
      const bytes = Math.min(left, blockBytes - offset)
      ranges.push({ blockId, offset, bytes })
      left -= bytes
      offset += bytes
      if (offset === blockBytes) [index, offset] = [index + 1, 0]
    }
    return ranges
  })
  return { ...node, slices }
}

/** Concatenates the slices, and splits them into files of `ROWS.fileBytes`. */
function inFiles(slices: readonly Uint8Array[]): Uint8Array[][] {
  const files: Uint8Array[][] = []
  let freeBytes = 0
  for (let rest of slices) {
    while (rest.byteLength > 0) {
      if (freeBytes === 0) {
        files.push([])
        freeBytes = ROWS.fileBytes
      }
      const chunk = rest.subarray(0, freeBytes)
      files.at(-1)!.push(chunk)
      freeBytes -= chunk.byteLength
      rest = rest.subarray(chunk.byteLength)
    }
  }
  return files
}
