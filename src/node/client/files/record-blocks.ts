import { type FileId, inParallel } from '../../../base/index.ts'
import {
  SMALL_BLOCK_BYTES,
  spanId,
  Splitter,
  type FileClient,
  type FileFormat,
  type Located,
  type LocatedBlock,
  type ReadOptions,
} from '../../../dht/client.ts'

/** How far to search past a seam (a block boundary inside a record). A longer record joins the two input splits. */
const SEARCH_BYTES = [16 * 1024, 1024 * 1024]
const SEARCHES_AT_ONCE = 8

export type RecordBlock = Pick<LocatedBlock, 'blockId' | 'bytes' | 'holders'>

/** The first block that ends inside a line because no block can hold that line. */
export function tooLongLine({ partitions }: Located): number | undefined {
  return partitions.find(
    ({ midLine, index }) => midLine === true && partitions[index + 1]?.seam === undefined,
  )?.index
}

/** Whether appends or `concat` have left blocks that a job cannot use as input splits. */
export function needsSpans({ partitions }: Located): boolean {
  return partitions.length > 1 && partitions.some(({ seam, tail }) => seam !== undefined || tail === true)
}

/**
 * Splits a file at record boundaries, which the readers of jobs rely on. Stored blocks that end mid-record, and small
 * ones that the next append may merge, are replaced by spans: byte ranges that are read like blocks.
 */
export async function recordBlocks(
  client: Pick<FileClient, 'get'>,
  file: Located & { path: string; format: FileFormat },
  { onProgress, ...options }: ReadOptions & { onProgress?: (() => void) | undefined },
): Promise<RecordBlock[]> {
  const { fileId, partitions, sizeBytes } = file
  const starts: (number | undefined)[] = []
  await inParallel(partitions.entries(), SEARCHES_AT_ONCE, options.signal, async ([index, place]) => {
    if (sharesSpan(partitions[index - 1], place)) return
    starts[index] = place.seam === undefined ? place.offset : await nextRecord(client, file, place, options)
    onProgress?.()
  })
  const bounds = [...new Set([...starts.filter(start => start !== undefined), sizeBytes])]
  let first = 0
  return bounds.slice(1).map((end, at) => {
    const start = bounds[at]!
    while (partitions[first]!.offset + partitions[first]!.bytes <= start) first++
    return blockOf(fileId, partitions[first]!, start, end - start)
  })
}

/** Small appended blocks share a span, except a first block that is large enough to be read from a local disk. */
function sharesSpan(before: LocatedBlock | undefined, { tail, seam }: LocatedBlock): boolean {
  if (tail !== true || before?.tail !== true) return false
  return before.index > 0 || before.bytes <= SMALL_BLOCK_BYTES || seam !== undefined
}

function blockOf(fileId: FileId, first: LocatedBlock, offset: number, bytes: number): RecordBlock {
  // Once a block is merged, its id no longer says where its bytes are, unless it was the first of its file.
  const staysReadable = first.tail !== true || first.index === 0
  const isStored = first.offset === offset && first.bytes === bytes && staysReadable
  return { blockId: isStored ? first.blockId : spanId(fileId, offset, bytes), bytes, holders: first.holders }
}

/** The offset of the first record that starts after a block's seam; undefined if it is beyond the search range. */
async function nextRecord(
  client: Pick<FileClient, 'get'>,
  { path, fileId, format }: { path: string; fileId: FileId; format: FileFormat },
  { offset, bytes, seam }: LocatedBlock,
  options: ReadOptions,
): Promise<number | undefined> {
  const splitter = new Splitter({ format, seam, partitionBytes: 1 })
  let at = offset
  for (const step of SEARCH_BYTES) {
    const end = offset + Math.min(step, bytes)
    if (at === end) break
    for await (const chunk of client.get(path, { ...options, fileId, start: at, end })) {
      const [piece] = splitter.push(chunk)
      if (piece?.cut === true) return at + piece.bytes.length
      at += chunk.length
    }
  }
  return undefined
}
