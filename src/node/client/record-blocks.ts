import { type FileId, inParallel } from '../../base/index.ts'
import {
  SMALL_BLOCK_BYTES,
  spanId,
  Splitter,
  type FileClient,
  type FileFormat,
  type Located,
  type PartitionPlace,
  type ReadOptions,
} from '../../dht/client.ts'

/** How far behind a seam the end of its record is looked for, in steps. A longer record joins the two blocks into one partition. */
const SEARCH_BYTES = [16 * 1024, 1024 * 1024]
const SEARCHES_AT_ONCE = 8

export type RecordBlock = Pick<PartitionPlace, 'blockId' | 'bytes' | 'holders'>

/** The first block that ends inside a line because no block can hold that line. */
export function tooLongLine({ partitions }: Located): number | undefined {
  return partitions.find(
    ({ midLine, index }) => midLine === true && partitions[index + 1]?.seam === undefined,
  )?.index
}

/** True when appends or `concat` have left blocks that a job cannot take as they are. */
export function needsSpans({ partitions }: Located): boolean {
  return partitions.length > 1 && partitions.some(({ seam, tail }) => seam !== undefined || tail === true)
}

/**
 * Divides a file for jobs, whose readers rely on blocks that end with records. Where the stored blocks do not, and for the small ones
 * that the next append may merge, it gives spans: byte ranges of the file that are read like blocks.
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

/** Small appended blocks are read together, except for a first block that is large enough for a worker to read from its own disk. */
function sharesSpan(before: PartitionPlace | undefined, { tail, seam }: PartitionPlace): boolean {
  if (tail !== true || before?.tail !== true) return false
  return before.index > 0 || before.bytes <= SMALL_BLOCK_BYTES || seam !== undefined
}

function blockOf(fileId: FileId, first: PartitionPlace, offset: number, bytes: number): RecordBlock {
  // Once a block is merged, its id no longer says where its bytes are, unless it was the first of its file.
  const staysReadable = first.tail !== true || first.index === 0
  const isStored = first.offset === offset && first.bytes === bytes && staysReadable
  return { blockId: isStored ? first.blockId : spanId(fileId, offset, bytes), bytes, holders: first.holders }
}

/** Where the first record begins behind the one that a block's seam divides; undefined when that is not near. */
async function nextRecord(
  client: Pick<FileClient, 'get'>,
  { path, fileId, format }: { path: string; fileId: FileId; format: FileFormat },
  { offset, bytes, seam }: PartitionPlace,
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
