import { hasCode, ShoalError, type AbortOptions, type BlockId, type FileId } from '../../base/index.ts'
import { parseBlockId, spanOf } from '../block-id.ts'
import type { BlockStatus } from '../namespace-types.ts'
import type { NamespaceView } from '../namespace/namespace-view.ts'
import type { BlockRange } from '../transfer/block-reader.ts'
import { prefetched } from './prefetched.ts'
import type { ReadBlock } from '../writes/write-opening.ts'

type Range = BlockRange & { start: number; end: number }
type ReadBarrier = (options: AbortOptions) => Promise<void>

/** A block, and where it begins in the file that its reader has looked up. */
interface BlockPlace {
  path: string
  block: BlockStatus
  fileId: FileId
  offset: number
}

/** A byte range; `start` and `end` are relative to the block. */
export interface Slice extends BlockPlace {
  start: number
  end: number
}

/**
 * Reads by file id and offset, so that a read survives appends that merge blocks. A file id's content is append-only.
 */
export class RangeReader {
  readonly #namespace: () => NamespaceView
  readonly #readBlock: ReadBlock
  readonly #prefetchBytes: number
  readonly #readBarrier: ReadBarrier

  constructor(
    namespace: () => NamespaceView,
    readBlock: ReadBlock,
    prefetchBytes: number,
    readBarrier: ReadBarrier,
  ) {
    this.#readBarrier = readBarrier
    this.#prefetchBytes = prefetchBytes
    this.#namespace = namespace
    this.#readBlock = readBlock
  }

  /** False if the applied state lacks a planned range: its file is gone, or is newer than that state. */
  #knows(blockId: BlockId, { end }: Range): boolean {
    const namespace = this.#namespace()
    if (namespace.blockOf(blockId) !== undefined) return true
    const place = placeOf(blockId)
    return place !== undefined && namespace.blockAt(place.fileId, place.offset + end - 1) !== undefined
  }

  /** Reads from what the plan of a job calls a block: a stored one, a span, or a file's first block that has been merged since. */
  async *readPlanned(blockId: BlockId, range: Range): AsyncGenerator<Uint8Array, void> {
    // A task may arrive before the entry that made its file.
    if (!this.#knows(blockId, range)) await this.#readBarrier({ signal: range.signal })
    const namespace = this.#namespace()
    const block = namespace.blockOf(blockId)
    const place = placeOf(blockId)
    if (block !== undefined) {
      const path = namespace.pathOfBlock(blockId) ?? blockId
      yield* place === undefined
        ? this.#readBlock(path, block, range)
        : this.#read({ ...place, path, block }, range)
    } else if (place === undefined) throw gone(blockId)
    else
      yield* this.#readFile(place.fileId, blockId, {
        ...range,
        start: place.offset + range.start,
        end: place.offset + range.end,
      })
  }

  /** Reads from a block. If an append merges it, before or during the read, the rest comes from the block that has its bytes now. */
  async *#read({ path, block, fileId, offset }: BlockPlace, range: Range): AsyncGenerator<Uint8Array, void> {
    let at = offset + range.start
    const isMerged = (): boolean =>
      this.#namespace().blockOf(block.blockId) === undefined &&
      this.#namespace().blockAt(fileId, at) !== undefined
    try {
      if (!isMerged()) {
        for await (const chunk of this.#readBlock(path, block, range)) {
          at += chunk.length
          yield chunk
        }
        return
      }
    } catch (error) {
      if (!hasCode(error, 'BLOCK_UNAVAILABLE') || !isMerged()) throw error
    }
    yield* this.#readFile(fileId, block.blockId, { ...range, start: at, end: offset + range.end })
  }

  /** Reads slices in order, and opens the next ones before it reaches them. */
  readAll(slices: Iterable<Slice>, options: BlockRange): AsyncGenerator<Uint8Array, void> {
    const open = ({ start, end, ...place }: Slice) => this.#read(place, { ...options, start, end })
    return prefetched(slices, open, this.#prefetchBytes)
  }

  /** @param wanted names the bytes in errors */
  #readFile(fileId: FileId, wanted: BlockId, range: Range): AsyncGenerator<Uint8Array, void> {
    return this.readAll(this.#slicesOf(fileId, wanted, range), range)
  }

  *#slicesOf(fileId: FileId, wanted: BlockId, range: Range): Generator<Slice, void> {
    for (let at = range.start; at < range.end;) {
      const found = this.#namespace().blockAt(fileId, at)
      if (found === undefined) throw gone(wanted)
      const { path, block, start } = found
      const end = Math.min(block.sizeBytes, start + range.end - at)
      yield { path, block, fileId, offset: at - start, start, end }
      at += end - start
    }
  }
}

function gone(blockId: BlockId): ShoalError<'BLOCK_UNAVAILABLE'> {
  return new ShoalError(
    'BLOCK_UNAVAILABLE',
    { path: blockId, block: spanOf(blockId) ? 0 : (parseBlockId(blockId)?.index ?? 0), tried: [] },
    `block ${blockId} belongs to no file any more: its file was removed or replaced while the job ran`,
  )
}

/** Where a span or a file's first block begins. */
function placeOf(blockId: BlockId): Pick<BlockPlace, 'fileId' | 'offset'> | undefined {
  const name = parseBlockId(blockId)
  const offset = spanOf(blockId)?.offset ?? (name?.index === 0 ? 0 : undefined)
  return name === undefined || offset === undefined ? undefined : { fileId: name.fileId, offset }
}
