import { ShoalError, type BlockId, type FileId } from '../../base/index.ts'
import { parseBlockId, spanOf } from '../block-id.ts'
import type { NamespaceView } from '../namespace-types.ts'
import type { BlockRange } from '../transfer/block-reader.ts'
import type { ReadBlock } from './write-opening.ts'

/**
 * Reads by file id and offset, for those who looked a file up before appends merged its blocks. The bytes of a file id never change:
 * they only get more.
 */
export class RangeReader {
  readonly #namespace: () => NamespaceView
  readonly #readBlock: ReadBlock

  constructor(namespace: () => NamespaceView, readBlock: ReadBlock) {
    this.#namespace = namespace
    this.#readBlock = readBlock
  }

  /** Reads from what the plan of a job calls a block: a stored one, a span, or a file's first block that has been merged since. */
  async *readPlanned(
    blockId: BlockId,
    range: BlockRange & { start: number; end: number },
  ): AsyncGenerator<Uint8Array, void> {
    const namespace = this.#namespace()
    const block = namespace.blockOf(blockId)
    if (block !== undefined)
      return yield* this.#readBlock(namespace.pathOfBlock(blockId) ?? blockId, block, range)
    const name = parseBlockId(blockId)
    const offset = spanOf(blockId)?.offset ?? (name?.index === 0 ? 0 : undefined)
    if (name === undefined || offset === undefined) throw gone(blockId)
    yield* this.read(name.fileId, blockId, { ...range, start: offset + range.start, end: offset + range.end })
  }

  /** @param wanted names the bytes in errors */
  async *read(
    fileId: FileId,
    wanted: BlockId,
    range: BlockRange & { start: number; end: number },
  ): AsyncGenerator<Uint8Array, void> {
    for (let at = range.start; at < range.end;) {
      const found = this.#namespace().blockAt(fileId, at)
      if (found === undefined) throw gone(wanted)
      const { path, block, start } = found
      const end = Math.min(block.sizeBytes, start + range.end - at)
      yield* this.#readBlock(path, block, { ...range, start, end })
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
