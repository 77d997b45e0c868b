import { JOBS } from '../../config.ts'
import { checkPartitions } from '../graph/partition-limit.ts'
import type { StoredBlock, TextSplit } from '../plan.ts'

export interface TextBlock {
  fileId: string
  path: string
  /** Index in its file. */
  block: number
  blockId: string
  bytes: number
  /** Where the file begins in a block that it shares. */
  offset?: number
  /** All blocks of an unsplittable file, which becomes one split. */
  packed?: StoredBlock[]
  /** The next and last block of its file, which is too small for a task of its own. */
  tail?: StoredBlock
}

/** The factor by which a split may exceed the mean size of `minPartitions` splits. */
const SPLIT_SLOP = 1.25

/**
 * At least `minPartitions` splits where the bytes allow, and not many more: those of a block are equally large, and only a `tail` joins one.
 * An empty block is one split.
 * @param splitBytesMax Divides larger blocks further.
 */
export function textSplits(
  blocks: readonly TextBlock[],
  minPartitions: number,
  splitBytesMax = Infinity,
): TextSplit[] {
  const counts = splitCounts(blocks, minPartitions)
  const partitions = counts.reduce((sum, count) => sum + count, 0)
  // The number of blocks is left to the check of the plan, because small files are grouped later.
  checkPartitions({ label: 'textFile', partitions: Math.min(partitions, minPartitions) }, JOBS.partitionsMax)
  return blocks.flatMap(({ bytes, packed, tail, ...place }, at) => {
    if (packed !== undefined) return [{ ...place, start: 0, end: bytes, blockBytes: bytes, packed }]
    const count = Math.max(counts[at]!, Math.ceil(bytes / splitBytesMax))
    const cut = (i: number): number => Math.floor((i * bytes) / count)
    return Array.from({ length: count }, (_, i) => {
      const split = { ...place, start: cut(i), end: cut(i + 1), blockBytes: bytes }
      if (tail === undefined || i < count - 1) return split
      const last = { block: place.block + 1, blockId: tail.blockId, blockBytes: tail.bytes }
      return { ...split, more: [{ ...place, ...last, start: 0, end: tail.bytes }] }
    })
  })
}

/** The split and the small ones that its task also reads. */
export function piecesOf(split: TextSplit): TextSplit[] {
  return [split, ...(split.more ?? [])]
}

/** One split that reads all of these. */
export function joinedSplits([first, ...others]: readonly [TextSplit, ...TextSplit[]]): TextSplit {
  if (others.length === 0) return first
  const more = [first, ...others].flatMap(piecesOf).map(({ more: _more, ...piece }) => piece)
  return { ...first, more: more.slice(1) }
}

/** Into how many splits each block is cut. */
function splitCounts(blocks: readonly TextBlock[], minPartitions: number): number[] {
  const total = blocks.reduce((sum, { bytes }) => sum + bytes, 0)
  const counts = blocks.map(({ bytes, packed }) => {
    if (packed !== undefined || bytes === 0) return 1
    const share = (bytes * minPartitions) / total
    return Math.min(bytes, Math.max(1, Math.floor(share), Math.ceil(share / SPLIT_SLOP)))
  })
  const missing = minPartitions - counts.reduce((sum, count) => sum + count, 0)
  if (missing <= 0) return counts
  const splitBytes = (at: number): number => blocks[at]!.bytes / counts[at]!
  const largest = [...counts.keys()]
    .filter(at => blocks[at]!.packed === undefined && counts[at]! < blocks[at]!.bytes)
    .toSorted((a, b) => splitBytes(b) - splitBytes(a))
  for (const at of largest.slice(0, missing)) counts[at]! += 1
  return counts
}
