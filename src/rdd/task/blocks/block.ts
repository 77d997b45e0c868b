import { isAscii } from 'node:buffer'
import type { LineText } from './line-text.ts'
import type { RowIterator } from './row-iterator.ts'
import type { TextOrigin } from './line-location.ts'

/**
 * A batch of elements that a generated loop runs over; it is unrelated to the blocks in which files are stored. All
 * sources have this one shape, so that loops stay monomorphic. The elements are:
 * - rows: `a[i]` for i in [start, end)
 * - pairs: `[a[i], b[i]]`
 * - joined: `[a[k], [b[l], rights[r]]]`, with the three `positions` from 3·i on; a negative one stands for null
 * - returned: as rows, or up to `end` elements that the loop takes from `pulled`
 * - range: `first + i·step`, both constants of the loop
 * - lines: lines of `text`; positions are UTF-16 units
 */
export interface Block {
  start: number
  end: number
  a: ArrayLike<unknown>
  b: ArrayLike<unknown>
  joined: { rights: ArrayLike<unknown>; positions: Int32Array } | undefined
  pulled: Pulled | undefined
  text: string
  /** The bytes of `text` when it is ASCII, else none. They are valid only while the loop runs over this block. */
  bytes: DataView
  /** Lines that the loop has read so far. Only loops over text count them here. */
  lines: number
  /** The position of `text` in its file. Set only for text blocks. */
  origin: (() => TextOrigin) | undefined
  /** The loop's position when it threw. */
  failedAt?: number
  /** The failing element of a block without text. Absent if `pulled` itself threw. */
  failedOn?: { element: unknown }
  /** Another part of this block follows. Work that is done every n blocks must not depend on the number of parts. */
  isPart: boolean
  /** This part ends within a slice, where an attempt with more memory would not pause. No output may depend on that. */
  isMidSlice: boolean
}

export type BlockEnd = Partial<Pick<Block, 'isPart' | 'isMidSlice'>>

/** An iterator that a loop reads itself, so that each element passes all steps before the next is made. */
export interface Pulled {
  iterator: Iterator<unknown>
  /** Set by the loop, which also moves the `end` of its block to there. */
  isDone: boolean
  /** Another iterator continues it, so a block that it cuts short ends within a slice. */
  isContinued?: true
  /** The iterator's input, whose current element is named in errors. */
  input: Pick<RowIterator, 'current'> | undefined
}

export type SourceShape =
  | { kind: 'rows' }
  | { kind: 'returned' }
  | { kind: 'pairs' }
  | { kind: 'joined' }
  | { kind: 'range'; first: number; step: number }
  | { kind: 'lines' }

const NOTHING: readonly unknown[] = []
export const NO_BYTES = new DataView(new ArrayBuffer())

/** All blocks are created here, because a spread copy would have another hidden class. */
function blockOf(fields: Partial<Block>): Block {
  const {
    start = 0,
    end = 0,
    a = NOTHING,
    b = NOTHING,
    text = '',
    bytes = NO_BYTES,
    isPart = false,
    isMidSlice = false,
    joined,
    pulled,
    origin,
  } = fields
  return { start, end, a, b, joined, pulled, text, bytes, lines: 0, origin, isPart, isMidSlice }
}

export function rowsBlock(
  rows: ArrayLike<unknown>,
  { isPart = false, isMidSlice = false }: BlockEnd = {},
): Block {
  return blockOf({ end: rows.length, a: rows, isPart, isMidSlice })
}

export function pulledBlock(pulled: Pulled, count: number): Block {
  return blockOf({ end: count, pulled })
}

export function pairsBlock(
  keys: ArrayLike<unknown>,
  values: ArrayLike<unknown>,
  count: number,
  { isPart = false, isMidSlice = false, joined }: BlockEnd & Partial<Pick<Block, 'joined'>> = {},
): Block {
  return blockOf({ end: count, a: keys, b: values, isPart, isMidSlice, joined })
}

export function rangeBlock(start: number, end: number): Block {
  return blockOf({ start, end })
}

/** Makes a block of text. @param lines Whole lines. Decoding ASCII as Latin-1 is a copy. */
export function textBlock(lines: Buffer, reader: LineText, origin: () => TextOrigin): Block {
  const isAllAscii = isAscii(lines)
  const text = isAllAscii ? lines.toString('latin1') : reader.read(lines)
  const bytes = isAllAscii ? new DataView(lines.buffer, lines.byteOffset, lines.byteLength) : NO_BYTES
  return blockOf({ end: text.length, text, bytes, origin })
}
