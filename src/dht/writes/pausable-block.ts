import { addAbortListener } from 'node:events'
import { hexDigits, ShoalError } from '../../base/index.ts'
import { appendLeaseOf, appendWriteId, blockIdOf, parseBlockId } from '../block-id.ts'
import { SMALL_BLOCK_BYTES, type FileOptions } from '../config.ts'
import { ignoreRejection, type FileServicePorts } from '../file-ports.ts'
import { slotOf } from '../slots/ring.ts'
import { BlockWriter, type BlockPlan, type ReplicaSink, type WrittenBlock } from '../transfer/block-writer.ts'
import type { ReadBlock } from './write-opening.ts'

export interface PausableBlockParts {
  ports: FileServicePorts
  options: FileOptions
  sink: ReplicaSink
  readBlock: ReadBlock
}

/**
 * Writes one block whose source may pause. An open pipeline holds memory and scarce request capacity at each peer, so a
 * pause closes it and stores the bytes so far as a slice: a temporary block, protected by the lease but never logged.
 * At the end the slices are read back and written as one block, so no byte is written more than twice.
 */
export class PausableBlock {
  readonly #plan: BlockPlan
  readonly #parts: PausableBlockParts
  readonly #slices: Promise<WrittenBlock>[] = []
  readonly #aborted = new AbortController()
  #writer: BlockWriter | undefined
  #writerBytes = 0
  #isWriting = false
  #pause: NodeJS.Timeout | undefined

  constructor(plan: BlockPlan, parts: PausableBlockParts) {
    this.#plan = plan
    this.#parts = parts
    this.#writer = new BlockWriter(plan, parts.options, parts.ports, parts.sink)
  }

  /** Resolves when every owner can accept more (backpressure). The chunk must not be modified afterwards. */
  async write(chunk: Uint8Array): Promise<void> {
    this.#isWriting = true
    if (this.#writer === undefined) await this.#slices.at(-1)
    this.#aborted.signal.throwIfAborted()
    this.#writer ??= this.#newWriter()
    this.#writerBytes += chunk.length
    await this.#writer.write(chunk)
    this.#isWriting = false
    // Up to this size a writer only buffers, and has no pipeline.
    if (this.#writerBytes <= SMALL_BLOCK_BYTES || this.#aborted.signal.aborted) return
    this.#pause ??= setTimeout(() => this.#onPause(), this.#parts.options.pauseMs).unref()
    this.#pause.refresh()
  }

  /** Ends the block. Its id differs from the plan's if it was assembled from slices. */
  async finish(signal: AbortSignal): Promise<WrittenBlock> {
    clearTimeout(this.#pause)
    using _ = addAbortListener(signal, () => this.abort(this.#cancelled()))
    // Even a single slice is written again: its holders may have left during the pause.
    const hasPaused = this.#slices.length > 0
    this.#storeSlice()
    const slices = await Promise.all(this.#slices)
    return hasPaused ? await this.#join(slices, signal) : slices[0]!
  }

  abort(error: Error): void {
    clearTimeout(this.#pause)
    this.#writer?.abort(error)
    this.#aborted.abort(error)
  }

  #onPause(): void {
    if (!this.#isWriting && this.#writerBytes > SMALL_BLOCK_BYTES) this.#storeSlice()
  }

  #storeSlice(): void {
    if (this.#writer === undefined) return
    const slice = this.#writer.finish(this.#aborted.signal)
    ignoreRejection(slice)
    this.#slices.push(slice)
    this.#writer = undefined
    this.#writerBytes = 0
  }

  async #join(slices: readonly WrittenBlock[], signal: AbortSignal): Promise<WrittenBlock> {
    const { path, fileId, index, replication } = this.#plan
    const slot = slotOf(fileId, index, this.#parts.ports.slots().slotCount)
    // The id of an append's block must name its lease.
    const lease = appendLeaseOf(parseBlockId(this.#plan.blockId)?.writeId ?? '')
    const writer = this.#newWriter(
      lease === undefined ? undefined : appendWriteId(lease, this.#parts.ports.random),
    )
    this.#writer = writer
    try {
      for (const { blockId, sizeBytes, sha256, holders } of slices) {
        const slice = { blockId, index, slot, sizeBytes, offset: 0, sha256, holders, replication }
        for await (const chunk of this.#parts.readBlock(path, slice, { signal })) await writer.write(chunk)
      }
    } catch (error) {
      writer.abort(this.#cancelled())
      throw error
    }
    return await writer.finish(signal)
  }

  #newWriter(writeId = hexDigits(this.#parts.ports.random, 1)): BlockWriter {
    const { ports, options, sink } = this.#parts
    const blockId = blockIdOf(this.#plan.fileId, this.#plan.index, writeId)
    return new BlockWriter({ ...this.#plan, blockId }, options, ports, sink)
  }

  #cancelled(): ShoalError {
    return new ShoalError('CANCELLED', { what: `the write of ${this.#plan.blockId}` })
  }
}
