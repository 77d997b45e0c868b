import { groupSmallParts } from './group-small-parts.ts'
import type { FileRange, StoredBlock, StoredFile } from '../plan.ts'

/** Divides resolved files into partitions, without I/O. */

/** A file as resolved by a dataset's first action. */
export interface FoundFile extends StoredFile {
  /** The record boundaries at which its blocks end. `binary` if some block holds only part of a line. */
  cut: 'lines' | 'csv' | 'binary'
  /** The file is unsplittable, because it is compressed or in UTF-16. */
  packed: boolean
  /** The peers that held each block when the file was found. */
  holders?: string[][]
}

export type FileLayout =
  /** Whole files, with small ones grouped into about `partitions` partitions. */
  | { by: 'bytes'; partitions: number }
  | { by: 'file' }
  /** One partition per block if blocks end at record boundaries, else one per file. Many small ones are grouped. */
  | { by: 'block'; cuts: readonly FoundFile['cut'][] }
  /** Explicit ranges. */
  | { by: 'range'; parts: readonly (readonly FileRange[])[] }
  /** Fixed-length records, about one block per partition. */
  | { by: 'record'; bytes: number }

export function sizeOf(blocks: readonly StoredBlock[]): number {
  return blocks.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** The block count up to which this layout never splits a file, so that `packed` does not matter. */
export function undividedBlocks({ by }: FileLayout): number {
  return by === 'block' || by === 'record' ? 1 : Infinity
}

/** The ranges of files that each partition reads, files in order. */
export function partsOf(files: readonly FoundFile[], layout: FileLayout): FileRange[][] {
  switch (layout.by) {
    case 'bytes':
      return groupFiles(files, layout.partitions)
    case 'file':
      return files.map((file, index) => [whole(file, index)])
    case 'block':
      return groupSmallParts(
        files.flatMap((file, index) =>
          file.packed || !layout.cuts.includes(file.cut)
            ? [whole(file, index)]
            : cutAt(file, index, end => end).flat(),
        ),
        ({ start, end }) => end - start,
      )
    case 'range':
      return layout.parts.map(ranges => [...ranges])
    case 'record':
      return files.flatMap((file, index) =>
        file.packed
          ? [[whole(file, index)]]
          : cutAt(file, index, end => Math.ceil(end / layout.bytes) * layout.bytes),
      )
  }
}

/** The blocks needed to read a range. The file's first block, with the header, comes last so as not to set locality. */
export function blocksRead(file: StoredFile, range: FileRange): string[] {
  const read = blocksWithin(file, range).map(({ blockId }) => blockId)
  const first = file.blocks[0]?.blockId
  return first === undefined || read.includes(first) ? read : [...read, first]
}

/** The blocks that overlap a range, each with the size of the overlap. */
export function blocksWithin(
  { blocks }: StoredFile,
  { start, end }: Omit<FileRange, 'file'>,
): { blockId: string; bytes: number }[] {
  const within = []
  let at = 0
  for (const { blockId, bytes } of blocks) {
    if (at < end && at + bytes > start)
      within.push({ blockId, bytes: Math.min(end, at + bytes) - Math.max(start, at) })
    at += bytes
  }
  return within
}

function whole({ blocks }: StoredFile, file: number): FileRange {
  return { file, start: 0, end: sizeOf(blocks) }
}

/** One range per block, with its end moved by `align` and clamped to the file. An empty file is one range. */
function cutAt(file: StoredFile, index: number, align: (end: number) => number): FileRange[][] {
  const sizeBytes = sizeOf(file.blocks)
  const ranges: FileRange[][] = []
  let start = 0
  let blockEnd = 0
  for (const { bytes } of file.blocks) {
    blockEnd += bytes
    const end = Math.min(align(blockEnd), sizeBytes)
    if (end > start) ranges.push([{ file: index, start, end }])
    start = Math.max(start, end)
  }
  return ranges.length === 0 ? [[whole(file, index)]] : ranges
}

/** Groups adjacent files up to the mean size of a partition. */
function groupFiles(files: readonly FoundFile[], partitions: number): FileRange[][] {
  const share = Math.max(
    1,
    Math.ceil(files.reduce((sum, { blocks }) => sum + sizeOf(blocks), 0) / partitions),
  )
  const parts: FileRange[][] = []
  let bytes = Infinity
  for (const [index, file] of files.entries()) {
    const range = whole(file, index)
    if (bytes + range.end > share) {
      parts.push([])
      bytes = 0
    }
    parts.at(-1)!.push(range)
    bytes += range.end
  }
  return parts
}
