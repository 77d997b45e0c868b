import {
  decodeBatches,
  decodePairBatches,
  decodeJoinedPairs,
  decodeRows,
  encodeRows,
} from '../../../rows/index.ts'
import { pairsBlock, pulledBlock, rowsBlock, textBlock, type Block, type Pulled } from './block.ts'
import { isIterable } from './iterables.ts'
import type { MemoryReservation } from '../task-memory.ts'
import type { Slices } from './row-iterator.ts'
import type { TextLines } from './text-lines.ts'
import type { LineText } from './line-text.ts'
import type { TextOrigin } from './line-location.ts'
import { ChunkBuffer } from '../chunk-buffer.ts'
import { ENGINE } from '../config.ts'
import { RowSizes } from '../row-sizes.ts'
import { SpilledChunks } from '../task-spill.ts'

/** The input of a loop: blocks that are ready, or chunks of bytes that the task may have to await. */
export type BlockSource =
  /** `made`: the elements are not to be counted as rows read, mostly because their input was. */
  | { kind: 'blocks'; blocks: Iterable<Block>; made?: true }
  /** Several sources. Each is opened when the one before has ended, or else `isAhead`, for a synchronous reader. */
  | { kind: 'parts'; parts: readonly ((isAhead: boolean) => Promise<BlockSource>)[]; made?: true }
  /** The output of a pipeline, in blocks of the shape `returned`. */
  | ({ kind: 'pulled' } & PulledRows)
  /**
   * The output of async functions. `memory` is charged if all blocks must be buffered. `canSpill`: the rows come from
   * files or a query, so the row codec does not change them.
   */
  | { kind: 'stream'; blocks: AsyncIterable<Block>; memory: MemoryReservation; made?: true; canSpill?: true }
  /** The output of a function that takes its input slice by slice, unless the reader is synchronous. Only one method is called. */
  | { kind: 'sliced'; stream(): AsyncIterable<Block>; sync(): Promise<BlockSource>; made: true }
  | {
      kind: 'chunks'
      chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>
      decoder: ChunkDecoder
      /** Charged if all chunks must be buffered. */
      memory: MemoryReservation
      made?: true
    }

/** The elements of one partition, for an asynchronous or a synchronous reader. Only one method is called. */
export interface PulledRows {
  stream(): AsyncIterable<Iterator<unknown>>
  /** Buffers asynchronous input first. */
  sync(): Promise<Slices>
}

export interface ChunkDecoder {
  push(chunk: Uint8Array): Iterable<Block>
  end(): Iterable<Block>
}

/** Yields the blocks of a source, waiting only between chunks. */
export async function* blocksOf(source: BlockSource): AsyncGenerator<Block, void, undefined> {
  if (source.kind === 'blocks') {
    yield* source.blocks
    return
  }
  if (source.kind === 'parts') {
    for (const open of source.parts) yield* blocksOf(await open(false))
    return
  }
  if (source.kind === 'pulled') {
    for await (const slice of source.stream()) yield* slicedBlocks([slice])
    return
  }
  if (source.kind === 'stream') {
    yield* source.blocks
    return
  }
  if (source.kind === 'sliced') {
    yield* source.stream()
    return
  }
  const { decoder } = source
  for await (const chunk of source.chunks) {
    for (const block of decoder.push(chunk)) yield block
  }
  for (const block of decoder.end()) yield block
}

/**
 * Returns the blocks of a source as a synchronous iterable, for user iterators. Asynchronous chunks are buffered first,
 * and spill if memory runs out. Local chunks are read lazily.
 */
export async function syncBlocksOf(source: BlockSource): Promise<Iterable<Block>> {
  if (source.kind === 'blocks') return source.blocks
  if (source.kind === 'pulled') return slicedBlocks(await source.sync())
  if (source.kind === 'parts') {
    const opened: Iterable<Block>[] = []
    for (const open of source.parts) opened.push(await syncBlocksOf(await open(true)))
    return joined(opened)
  }
  if (source.kind === 'sliced') return await syncBlocksOf(await source.sync())
  if (source.kind === 'stream') return await buffered(source)
  const { chunks, decoder, memory } = source
  if (isSync(chunks)) return decoded(chunks, decoder)
  const buffer = new ChunkBuffer(memory)
  for await (const chunk of chunks) buffer.append(chunk)
  return decoded(buffer, decoder)
}

/** The overhead of a block and its array, which matters for single-row blocks. */
const BLOCK_BYTES = 176

async function buffered(source: Extract<BlockSource, { kind: 'stream' }>): Promise<Iterable<Block>> {
  const { memory, canSpill = false } = source
  const sizes = new RowSizes()
  const held: Block[] = []
  let spilled: SpilledChunks | undefined
  for await (const block of source.blocks) {
    const bytes = BLOCK_BYTES + sizes.sum(block.a)
    // The reader and later operators need memory too.
    const mayHold = !canSpill || (spilled === undefined && memory.bytes + bytes <= memory.limitBytes / 2)
    const isHeld = mayHold && memory.tryGrow(bytes)
    if (isHeld) held.push(block)
    else if (!canSpill) throw memory.outOfMemory(bytes)
    else (spilled ??= new SpilledChunks(memory.spill)).append(encodeRows(Array.from(block.a)), block.end)
  }
  return joined([held, spilledBlocks(spilled ?? [])])
}

function* spilledBlocks(chunks: Iterable<Uint8Array>): Generator<Block, void, undefined> {
  for (const chunk of chunks) yield rowsBlock(decodeRows(chunk))
}

function* joined(parts: readonly Iterable<Block>[]): Generator<Block, void, undefined> {
  for (const part of parts) yield* part
}

function* decoded(chunks: Iterable<Uint8Array>, decoder: ChunkDecoder): Generator<Block, void, undefined> {
  for (const chunk of chunks) yield* decoder.push(chunk)
  yield* decoder.end()
}

function isSync(chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): chunks is Iterable<Uint8Array> {
  return Symbol.iterator in chunks
}

/** Decodes rows of the row codec, a block for each batch. */
export function* rowBlocks(bytes: Uint8Array): Generator<Block, void, undefined> {
  for (const rows of decodeBatches(bytes)) yield rowsBlock(rows)
}

export function* cachedBlocks(chunks: Iterable<Uint8Array>): Generator<Block, void, undefined> {
  for (const chunk of chunks) yield* rowBlocks(chunk)
}

/** Decodes chunks that have whole batches of rows. */
export const rowDecoder: ChunkDecoder = {
  push: rowBlocks,
  end: () => [],
}

/** No slice is longer, and positions stay small integers. */
const SLICE_END = 2 ** 30 - 1

/** Makes a block of the shape `returned` of each slice. */
function* slicedBlocks(slices: Slices): Generator<Block, void, undefined> {
  for (const iterator of slices) {
    try {
      yield pulledBlock({ iterator, isDone: false, input: undefined }, SLICE_END)
    } finally {
      iterator.return?.()
    }
  }
}

/** Decodes chunks that are whole buckets of pairs in the row codec. */
export const pairDecoder: ChunkDecoder = {
  *push(chunk) {
    for (const { keys, values, count } of decodePairBatches(chunk)) yield pairsBlock(keys, values, count)
  },
  end: () => [],
}

/** Decodes chunks of text into blocks of lines. @param free Receives each chunk once its lines are consumed. */
export function lineDecoder(
  lines: TextLines,
  reader: LineText,
  originAt: (pieceAt: number) => TextOrigin,
  free: (chunk: Uint8Array) => void = () => {},
): ChunkDecoder {
  const block = (piece: Buffer): Block => {
    const { pieceAt } = lines
    return textBlock(piece, reader, () => originAt(pieceAt))
  }
  return {
    *push(chunk) {
      for (const piece of lines.push(chunk)) yield block(piece)
      free(chunk)
    },
    *end() {
      for (const piece of lines.end()) yield block(piece)
    },
  }
}

/** The most elements that a loop pulls from an iterator at once. Each may be large or slow to compute. */
const PULLED_MAX = 64

/** Wraps the result of a partition function in blocks of the shape `returned`. */
export function* returnedBlocks(
  value: unknown,
  operator: string,
  input?: Pulled['input'],
): Generator<Block, void, undefined> {
  if (Array.isArray(value)) {
    yield rowsBlock(value)
    return
  }
  if (!isIterable(value)) {
    throw new TypeError(`the function of ${operator} returned ${String(value)}; it must return an iterable`)
  }
  const pulled: Pulled = { iterator: value[Symbol.iterator](), isDone: false, input }
  try {
    // Blocks decide where batches end, and attempts on peers of two versions must give the same bytes.
    for (let count = 1; !pulled.isDone; count = Math.min(2 * count, PULLED_MAX))
      yield pulledBlock(pulled, count)
  } finally {
    if (!pulled.isDone) pulled.iterator.return?.()
  }
}

/** Like `returnedBlocks`, for a result that comes in slices. Blocks end at the same elements, so the output has the same bytes. */
export async function* resumedBlocks(slices: AsyncIterable<Pulled>): AsyncGenerator<Block, void, undefined> {
  let count = 1
  let missing = count
  for await (const pulled of slices) {
    try {
      while (!pulled.isDone) {
        const block = pulledBlock(pulled, missing)
        yield block
        missing -= block.end
        if (missing === 0) missing = count = Math.min(2 * count, PULLED_MAX)
      }
    } finally {
      if (!pulled.isDone) pulled.iterator.return?.()
    }
  }
  if (missing === count) return
  // The last block was cut short, so these two end its slice and itself.
  yield pulledBlock({ iterator: [].values(), isDone: false, input: undefined }, 1)
  yield rowsBlock([])
}

/**
 * Like `pairDecoder`, but coalesces the tiny batches of a wide shuffle. Its block boundaries depend on how the bytes
 * arrived, so only tables may consume it.
 */
export const coalescingDecoder: ChunkDecoder = {
  *push(chunk): Generator<Block, void, undefined> {
    for (const { keys, values, count } of decodeJoinedPairs(chunk, ENGINE.sliceElements))
      yield pairsBlock(keys, values, count)
  },
  end: () => [],
}
