import { bodyOf, untilAborted } from '../../base/index.ts'
import { openAppend } from './append-opening.ts'
import { BlockStream, type OpenFile } from './block-stream.ts'
import type { ReplicaSink } from '../transfer/block-writer.ts'
import type { FileOptions } from '../config.ts'
import type { DraftAppend } from './draft-writer.ts'
import { accepted, type FileServicePorts } from '../file-ports.ts'
import { putSmall } from './small-put.ts'
import { Splitter } from './splitter.ts'
import { commitWrite } from './write-attempts.ts'
import { abandonWrite, WriteLease } from './write-lease.ts'
import {
  openWrite,
  type AppendOptions,
  type ReadBlock,
  type WriteOpening,
  type WriteOptions,
} from './write-opening.ts'
import type { AppendReply, PutReply } from '../messages/file-messages.ts'

/** The content of a file. Any drafts come before all plain bytes. */
export type FileSource = AsyncIterable<Uint8Array | DraftAppend>

/**
 * Writes files: splits a stream into partitions, and streams each to its owners. Memory is bounded by the queues of the
 * blocks in flight, whatever the file and partition size. A file is visible only after its commit. If a write fails
 * before that, its lease ends and the orphan collector deletes its blocks.
 */
export class FileWriter {
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #sink: ReplicaSink
  readonly #readBlock: ReadBlock

  constructor(ports: FileServicePorts, options: FileOptions, sink: ReplicaSink, readBlock: ReadBlock) {
    this.#ports = ports
    this.#options = options
    this.#sink = sink
    this.#readBlock = readBlock
  }

  /**
   * Writes and commits a file. What is wrong with the path is reported before the source is touched.
   * Errors: those of the path rules, UNDER_REPLICATED, LEASE_LOST, NO_QUORUM, UNKNOWN_OUTCOME (the commit may or may not have
   * happened), whatever the source throws.
   */
  async put(path: string, source: FileSource, options: WriteOptions = {}): Promise<PutReply> {
    const opening = await openWrite(this.#ports, this.#options, path, options)
    const { fileId, lease } = opening
    return this.#write(opening, source, options, async (file, signal) => {
      const { blockCount } = file
      await commitWrite(
        this.#ports,
        { type: 'commit-file', fileId, blockCount, lease },
        { path, client: options, signal },
      )
      return this.#result(file)
    })
  }

  /** As `put`, for a file of at most `SMALL_BLOCK_BYTES`. It usually takes one log entry in place of three. */
  async putSmall(path: string, bytes: Uint8Array, options: WriteOptions): Promise<PutReply> {
    const file = await putSmall(
      { ports: this.#ports, defaults: this.#options, sink: this.#sink },
      path,
      bytes,
      options,
    )
    return file === undefined ? this.put(path, bodyOf(bytes), options) : this.#result(file)
  }

  /** Appends to a file atomically. A concurrent append fails with WRITE_CONFLICT. */
  async append(
    path: string,
    source: AsyncIterable<Uint8Array>,
    options: AppendOptions & { seams?: boolean | undefined } = {},
  ): Promise<AppendReply> {
    const opening = await openAppend(this.#ports, this.#options, this.#readBlock, path, options)
    const { fileId, lease, from, seam, visibleBytes, commitsBlocks } = opening
    return this.#write(opening, source, options, async (file, signal) => {
      const { blockCount, bytes, unrecorded: blocks = [] } = file
      const commit = { fileId, blockCount, lease, from }
      const command =
        commitsBlocks === true
          ? { type: 'commit-append' as const, ...commit, blocks, ...(seam !== undefined && { seam }) }
          : { type: 'commit-file' as const, ...commit }
      await commitWrite(this.#ports, command, {
        path,
        client: options,
        sizeBytes: bytes,
        signal,
      })
      return { ...this.#result(file), appended: bytes - visibleBytes }
    })
  }

  /**
   * Writes a file without committing it, for `commit-output`: the caller keeps the lease alive from here on.
   * @param options.leaseMs counted from the last byte. @default the writer's own lease
   */
  async writeOpen(
    path: string,
    source: FileSource,
    options: WriteOptions & { leaseMs?: number } = {},
  ): Promise<OpenFile> {
    const opening = await openWrite(this.#ports, this.#options, path, options)
    const { fileId } = opening
    return this.#write(opening, source, options, async (file, signal) => {
      const leaseMs = options.leaseMs ?? this.#options.leaseMs
      accepted(
        await this.#ports.propose({ type: 'extend-lease', fileId, leaseMs }, { signal, isStoring: true }),
      )
      return file
    })
  }

  #result({ fileId, bytes, blockCount, degraded, fullDisks }: OpenFile): PutReply {
    const result: PutReply = { fileId, bytes, partitions: blockCount, index: this.#ports.appliedIndex() }
    if (degraded > 0) result.degraded = degraded
    if (fullDisks.length > 0) result.fullDisks = fullDisks
    return result
  }

  async #write<Result>(
    opening: WriteOpening,
    source: FileSource,
    options: AppendOptions,
    commit: (file: OpenFile, signal: AbortSignal) => Promise<Result>,
  ): Promise<Result> {
    using lease = new WriteLease(this.#ports, opening)
    const signal = options.signal === undefined ? lease.lost : AbortSignal.any([options.signal, lease.lost])
    const stream = new BlockStream(
      { ...opening, onProgress: options.onProgress, readBlock: this.#readBlock },
      this.#ports,
      this.#options,
      this.#sink,
    )
    const splitter = new Splitter(opening)
    const sources = opening.prefix === undefined ? [source] : [opening.prefix, source]
    const writeAll = async (pieces: FileSource): Promise<void> => {
      for await (const piece of untilAborted(pieces, signal)) {
        if (piece instanceof Uint8Array) {
          const before = stream.dissolveDraft()
          if (before !== undefined) await writeAll(before)
          await stream.write(splitter.push(piece), signal)
        } else await stream.writeDraft(piece, signal)
      }
    }
    try {
      for (const each of sources) await writeAll(each)
      await stream.write(splitter.finish(), signal)
      return await commit(await stream.end(signal), signal)
    } catch (error) {
      if (opening.isResumable) await stream.salvage()
      else abandonWrite(this.#ports, opening.fileId, opening.lease)
      throw error
    } finally {
      stream.abort()
    }
  }
}
