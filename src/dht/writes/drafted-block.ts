import { open, rm, type FileHandle } from 'node:fs/promises'
import { hexDigits, invariant, raceAbort, ShoalError, withDeadline } from '../../base/index.ts'
import { blockIdOf } from '../block-id.ts'
import type { FileOptions } from '../config.ts'
import { ignoreRejection, type FileServicePorts } from '../file-ports.ts'
import { corruptReplica, decodeChecksums, diskError, type BlockChecksums } from '../store/block-file.ts'
import { BlockWriter, type BlockPlan, type ReplicaSink, type WrittenBlock } from '../transfer/block-writer.ts'
import type { DraftAppend } from './draft-writer.ts'

interface DraftedBlockParts {
  ports: FileServicePorts
  options: FileOptions
  sink: ReplicaSink
}

const READ_BYTES = 2 ** 20

/**
 * A block that a worker writes to a draft. This peer tails the draft and sends it to the other owners, whose hashes
 * must match the worker's. The draft itself becomes the local replica, so a sole owner reads nothing.
 */
export class DraftedBlock {
  #plan: BlockPlan
  readonly #options: FileOptions
  readonly #ports: FileServicePorts
  readonly #sink: ReplicaSink
  readonly #path: string
  /** Open until the block is stored: it stays readable after a failed adoption, and the kernel keeps its write errors for the sync. */
  readonly #file: Promise<FileHandle>
  #writer: BlockWriter
  /** Nothing is sent before the draft is complete. */
  #isDeferred: boolean
  #pause: NodeJS.Timeout | undefined
  #bytes = 0
  #readBytes = 0
  #checksums: BlockChecksums | undefined
  /** Why this peer's store did not take the draft. */
  #refusal: { error: unknown } | undefined

  constructor(path: string, plan: BlockPlan, parts: DraftedBlockParts) {
    this.#plan = plan
    this.#options = parts.options
    this.#ports = parts.ports
    this.#sink = parts.sink
    this.#path = path
    this.#file = open(path, 'r')
    ignoreRejection(this.#file)
    this.#writer = this.#newWriter()
    this.#isDeferred = this.#writer.isLocalOnly
  }

  /** Resolves when every owner can accept more (backpressure). */
  async write({ draft, addedBytes, end }: DraftAppend): Promise<void> {
    invariant(draft === this.#path, 'a draft ends before the next one begins')
    clearTimeout(this.#pause)
    this.#bytes += addedBytes
    if (end !== undefined) {
      this.#checksums = decodeChecksums(end.checksums)
      if (this.#checksums?.sizeBytes !== this.#bytes) throw this.#corrupt('its checksums are of other bytes')
    }
    if (this.#isDeferred) return
    await this.#forward()
    if (end === undefined) this.#pause = setTimeout(() => this.#defer(), this.#options.pauseMs).unref()
  }

  async finish(signal: AbortSignal): Promise<WrittenBlock> {
    try {
      // Owners may have come or gone meanwhile.
      if (this.#isDeferred) this.#writer = this.#newWriter()
      if (this.#writer.isLocalOnly) {
        const adopted = await this.#adoptAlone(signal)
        if (adopted !== undefined) return adopted
      }
      await raceAbort(this.#forward(), signal)
      return await this.#writer.finish(signal)
    } catch (error) {
      if (error instanceof Error) this.#writer.abort(error)
      throw error
    } finally {
      this.#release()
    }
  }

  abort(error: Error): void {
    this.#writer.abort(error)
    this.#release()
  }

  /** Aborts the block, and yields its bytes so far. */
  async *dissolve(reason: Error): AsyncGenerator<Uint8Array, void> {
    clearTimeout(this.#pause)
    this.#writer.abort(reason)
    this.#readBytes = 0
    try {
      yield* this.#unread()
    } finally {
      this.#release()
    }
  }

  #newWriter(): BlockWriter {
    const send: ReplicaSink['send'] = async stream => {
      if (stream.to !== this.#ports.transport.self) return this.#sink.send(stream)
      if (this.#refusal !== undefined) throw this.#refusal.error
      // These bytes are in the draft already.
      for await (const _ of stream.body);
      const { sizeBytes, sha256 } = await this.#adopt(stream.signal)
      return [{ peer: stream.to, bytes: sizeBytes, sha256 }]
    }
    const sha256 = (): string => this.#complete().sha256
    return new BlockWriter({ ...this.#plan, sha256 }, this.#options, this.#ports, { ...this.#sink, send })
  }

  /** The task has paused, and each owner allows few open pipelines. The block is resent once it is complete. */
  #defer(): void {
    const { fileId, index, blockId } = this.#plan
    this.#writer.abort(new ShoalError('CANCELLED', { what: `the write of ${blockId}` }))
    this.#plan = { ...this.#plan, blockId: blockIdOf(fileId, index, hexDigits(this.#ports.random, 1)) }
    this.#writer = this.#newWriter()
    this.#readBytes = 0
    this.#isDeferred = true
  }

  /** Undefined when the store refuses or stalls: then other peers take the block. */
  async #adoptAlone(signal: AbortSignal): Promise<WrittenBlock | undefined> {
    using deadline = withDeadline(`syncing block ${this.#plan.blockId}`, this.#options.ackTimeoutMs, signal)
    try {
      const stored = await raceAbort(this.#adopt(deadline), deadline)
      return { ...stored, holders: [this.#ports.transport.self], degraded: false, fullDisks: [] }
    } catch (error) {
      signal.throwIfAborted()
      this.#refusal = { error }
      return undefined
    }
  }

  async #adopt(signal: AbortSignal): ReturnType<FileServicePorts['store']['adopt']> {
    await this.#fromDisk(() => this.#file)
    return this.#ports.store.adopt(this.#plan.blockId, this.#path, this.#complete(), { signal })
  }

  async #forward(): Promise<void> {
    for await (const chunk of this.#unread()) await this.#writer.write(chunk)
  }

  async *#unread(): AsyncGenerator<Uint8Array, void> {
    while (this.#readBytes < this.#bytes) {
      const chunk = Buffer.allocUnsafeSlow(Math.min(READ_BYTES, this.#bytes - this.#readBytes))
      const { bytesRead } = await this.#fromDisk(async () =>
        (await this.#file).read(chunk, 0, chunk.length, this.#readBytes),
      )
      if (bytesRead === 0) throw this.#corrupt(`its draft ends at byte ${this.#readBytes}`)
      this.#readBytes += bytesRead
      yield chunk.subarray(0, bytesRead)
    }
  }

  async #fromDisk<T>(action: () => Promise<T>): Promise<T> {
    try {
      return await action()
    } catch (error) {
      throw diskError(error, 'read the draft of', this.#plan.blockId, this.#peerName)
    }
  }

  #complete(): BlockChecksums {
    invariant(this.#checksums !== undefined, 'only a complete draft is stored')
    return this.#checksums
  }

  /** Deletes an unadopted draft now rather than with its directory, since a part may be larger than this disk. */
  #release(): void {
    clearTimeout(this.#pause)
    ignoreRejection(this.#file.then(file => file.close()))
    ignoreRejection(rm(this.#path, { force: true }))
  }

  #corrupt(reason: string): Error {
    return corruptReplica(this.#plan.blockId, this.#peerName, reason)
  }

  get #peerName(): string {
    return this.#ports.nameOf(this.#ports.transport.self)
  }
}
