import { setMaxListeners } from 'node:events'
import { hexDigits, raceAbort, ShoalError, withDeadline, type FileId } from '../../base/index.ts'
import { blockIdOf } from '../block-id.ts'
import { REPLICATION, SMALL_BLOCK_BYTES, STAGED_FILES_PER_ENTRY } from '../config.ts'
import { accepted } from '../file-ports.ts'
import { attemptDirectory, type StagedFile } from '../namespace/namespace-commands.ts'
import type { BlockReport, FileFormat } from '../namespace-types.ts'
import { BlockWriter } from '../transfer/block-writer.ts'
import { ReplicaBatch } from '../transfer/replica-batch.ts'
import type { OpenFile } from './block-stream.ts'
import type { DraftAppend } from './draft-writer.ts'
import { FileWriter, type FileSource } from './file-writer.ts'
import { localFileId, openWrite, type WriteContext } from './write-opening.ts'

/** Files up to this size wait in memory, and share log entries. Larger ones are streamed. */
const SMALL_BYTES = 2 ** 20
/** Small files of one batch. One batch is stored while the next is gathered. */
const BATCH_BYTES = 4 * 2 ** 20
/** Blocks too large for a pack that are written at once, so that their disk syncs overlap. */
const BLOCKS_AT_ONCE = 16
/** How long a failed attempt tries to remove its files. They go with the job's directory in any case. */
const CLEANUP_TIMEOUT_MS = 3_000

export interface StagedTarget {
  /** The job's directory of finished parts. */
  directory: string
  /** The name of this part in it. */
  part: string
  format: FileFormat
  /** @default 3 */
  replication?: number | undefined
}

/** A marker that begins a file, or bytes of that file. */
export type StagedChunk = Uint8Array | DraftAppend | { file: string }

function isContent(chunk: StagedChunk | void): chunk is Uint8Array | DraftAppend {
  return chunk !== undefined && !('file' in chunk)
}

interface SmallFile {
  name: string
  chunks: Uint8Array[]
  bytes: number
}

/**
 * Stores the files of one attempt of a task that saves. They gather in a directory of the attempt, which its last log
 * entry makes a part of the job, unless another attempt was first. A failed attempt leaves nothing behind.
 */
export class StagedWriter {
  readonly #context: WriteContext
  /** Sends the small blocks of a batch to each owner in one request. */
  readonly #batchSink: ReplicaBatch
  readonly #target: StagedTarget & { replication: number }
  readonly #attempt: string
  readonly #stop = new AbortController()
  #small: SmallFile[] = []
  #smallBytes = 0
  /** The batch that is being stored. */
  #storing: Promise<void> = Promise.resolve()
  #stored = 0

  constructor(context: WriteContext, target: StagedTarget) {
    const { ports, options, sink } = context
    this.#context = context
    this.#batchSink = new ReplicaBatch(ports, options, sink)
    // Each block of a batch listens.
    setMaxListeners(0, this.#stop.signal)
    this.#target = { ...target, replication: target.replication ?? REPLICATION }
    this.#attempt = hexDigits(ports.random, 2)
  }

  /** @throws as `FileWriter.put` does; NOT_FOUND when the job is over */
  async write(source: AsyncIterable<StagedChunk>): Promise<void> {
    try {
      await this.#read(source[Symbol.asyncIterator]())
    } catch (error) {
      this.#stop.abort(new ShoalError('CANCELLED', { what: `the files of ${this.#target.part}` }))
      await this.#storing.catch(() => undefined)
      using signal = withDeadline('removing the files of an attempt', CLEANUP_TIMEOUT_MS)
      await this.#context.ports
        .propose({ type: 'rm', path: this.#directory, recursive: true }, { signal })
        .catch(() => undefined)
      throw error
    }
  }

  get #directory(): string {
    return attemptDirectory(this.#target.directory, this.#attempt)
  }

  async #read(chunks: AsyncIterator<StagedChunk, void>): Promise<void> {
    let next = (await chunks.next()).value
    async function* rest(head: readonly Uint8Array[]): FileSource {
      yield* head
      for (; isContent(next); next = (await chunks.next()).value) yield next
    }
    while (next !== undefined) {
      if (isContent(next)) throw new ShoalError('PLAN_INVALID', { reason: 'saved bytes have no file name' })
      const file: SmallFile = { name: next.file, chunks: [], bytes: 0 }
      for (
        next = (await chunks.next()).value;
        next instanceof Uint8Array;
        next = (await chunks.next()).value
      ) {
        if (file.bytes + next.length > SMALL_BYTES) break
        file.bytes += next.length
        if (next.length > 0) file.chunks.push(next)
      }
      if (isContent(next)) {
        await this.#writeLarge(file.name, rest(file.chunks), () => next === undefined)
        if (next === undefined) return
        continue
      }
      this.#small.push(file)
      this.#smallBytes += file.bytes
      if (this.#small.length >= STAGED_FILES_PER_ENTRY || this.#smallBytes >= BATCH_BYTES)
        await this.#flush({ isLast: false })
    }
    await this.#flush({ isLast: true })
    await this.#storing
  }

  /** Streams a file, and stages it with the current batch while its lease is still being renewed. */
  async #writeLarge(name: string, content: FileSource, isLast: () => boolean): Promise<void> {
    const { format, replication } = this.#target
    const options = { format, replication, near: true, isLarge: true, parents: true }
    const opening = await openWrite(this.#context, `${this.#directory}/${name}`, options)
    const commit = async (file: OpenFile, signal: AbortSignal): Promise<void> => {
      await this.#flush({ large: await this.#stagedFile(name, file, signal), isLast: isLast() })
      await this.#storing
    }
    await new FileWriter(this.#context).write({ ...opening, commitsBlocks: true }, content, {}, commit)
  }

  /** `stage-files` can carry the only block of a file, which saves the entry that records it. */
  async #stagedFile(name: string, file: OpenFile, signal: AbortSignal): Promise<StagedFile> {
    const { fileId, blockCount, unrecorded: blocks = [] } = file
    const [block] = blocks
    if (block === undefined) return { name, fileId, blockCount }
    if (blockCount === 1) return { name, fileId, blockCount: 0, block }
    const command = { type: 'add-blocks', fileId, blocks } as const
    accepted(await this.#context.ports.propose(command, { signal, isStoring: true }))
    return { name, fileId, blockCount }
  }

  /** Waits for the batch before, and begins to store this one. */
  async #flush({ large, isLast }: { large?: StagedFile; isLast: boolean }): Promise<void> {
    await this.#storing
    this.#storing = this.#store(this.#small, large, isLast)
    // It is awaited later.
    this.#storing.catch(() => undefined)
    this.#small = []
    this.#smallBytes = 0
  }

  async #store(small: readonly SmallFile[], large: StagedFile | undefined, isLast: boolean): Promise<void> {
    const files = [...(await this.#writeSmall(small)), ...(large === undefined ? [] : [large])]
    const { directory, part } = this.#target
    const attempt = { directory, attempt: this.#attempt, before: this.#stored }
    const command = { type: 'stage-files', ...attempt, files, ...(isLast && { part }) } as const
    accepted(await this.#context.ports.propose(command, { signal: this.#stop.signal, isStoring: true }))
    this.#stored += files.length
  }

  async #writeSmall(small: readonly SmallFile[]): Promise<StagedFile[]> {
    if (small.length === 0) return []
    const { ports, options } = this.#context
    const { format, replication } = this.#target
    const files = small.map((file): StagedFile => ({
      name: file.name,
      fileId: localFileId(ports, replication),
      blockCount: 0,
    }))
    const leases = { fileIds: files.map(({ fileId }) => fileId), leaseMs: options.leaseMs }
    const command = { type: 'begin-files', path: this.#directory, ...leases, format, replication } as const
    accepted(await ports.propose(command, { signal: this.#stop.signal, isStoring: true }))
    const leaseIndex = ports.appliedIndex()
    const work = async (positions: Iterable<number>): Promise<void> => {
      for (const at of positions)
        files[at]!.block = await this.#writeBlock(files[at]!.fileId, small[at]!, leaseIndex)
    }
    const filled = [...small.keys()].filter(at => small[at]!.bytes > 0)
    const isPacked = (at: number): boolean => small[at]!.bytes <= SMALL_BLOCK_BYTES
    const waiting = filled.filter(at => !isPacked(at)).values()
    await Promise.all([
      ...filled.filter(isPacked).map(at => work([at])),
      ...Array.from({ length: BLOCKS_AT_ONCE }, () => work(waiting)),
    ])
    return files
  }

  async #writeBlock(fileId: FileId, { name, chunks }: SmallFile, leaseIndex: number): Promise<BlockReport> {
    const { ports, options } = this.#context
    const { signal } = this.#stop
    signal.throwIfAborted()
    const blockId = blockIdOf(fileId, 0, hexDigits(ports.random, 1))
    const plan = { path: name, fileId, index: 0, blockId, leaseIndex, replication: this.#target.replication }
    const writer = new BlockWriter(plan, options, ports, this.#batchSink)
    try {
      for (const chunk of chunks) await raceAbort(writer.write(chunk), signal)
    } catch (error) {
      writer.abort(new ShoalError('CANCELLED', { what: `the write of ${blockId}` }))
      throw error
    }
    const { sizeBytes, sha256, holders } = await writer.finish(signal)
    return { index: 0, blockId, sizeBytes, sha256, holders }
  }
}
