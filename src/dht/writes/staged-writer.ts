import { setMaxListeners } from 'node:events'
import { hexDigits, raceAbort, ShoalError, withDeadline, type FileId } from '../../base/index.ts'
import { blockIdOf } from '../block-id.ts'
import { REPLICATION, SMALL_BLOCK_BYTES, STAGED_FILES_PER_ENTRY, type FileOptions } from '../config.ts'
import { accepted, type FileServicePorts } from '../file-ports.ts'
import { attemptDirectory, type StagedFile } from '../namespace/namespace-commands.ts'
import type { BlockReport, FileFormat } from '../namespace-types.ts'
import { BlockWriter, type ReplicaSink } from '../transfer/block-writer.ts'
import { ReplicaBatch } from '../transfer/replica-batch.ts'
import type { DraftAppend } from './draft-writer.ts'
import type { FileSource, FileWriter } from './file-writer.ts'
import { localFileId } from './write-opening.ts'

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
  /** How long a large file waits for the batch before it. */
  leaseMs: number
}

/** A marker that begins a file, or bytes of that file. */
type StagedChunk = Uint8Array | DraftAppend | { file: string }

function isContent(piece: StagedChunk | void): piece is Uint8Array | DraftAppend {
  return piece !== undefined && !('file' in piece)
}

interface SmallFile {
  name: string
  chunks: Uint8Array[]
  bytes: number
}

/** Stores the files of one attempt of a task. They become a part of the job together, unless another attempt was first. */
export class StagedWriter {
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #sink: ReplicaSink
  readonly #writer: FileWriter
  readonly #target: StagedTarget & { replication: number }
  readonly #attempt: string
  readonly #stop = new AbortController()
  #small: SmallFile[] = []
  #smallBytes = 0
  /** The batch that is being stored. */
  #storing: Promise<void> = Promise.resolve()
  #stored = 0

  constructor(
    ports: FileServicePorts,
    options: FileOptions,
    sink: ReplicaSink,
    writer: FileWriter,
    target: StagedTarget,
  ) {
    this.#ports = ports
    this.#options = options
    this.#sink = new ReplicaBatch(ports, options, sink)
    // Each block of a batch listens.
    setMaxListeners(0, this.#stop.signal)
    this.#writer = writer
    this.#target = { ...target, replication: target.replication ?? REPLICATION }
    this.#attempt = hexDigits(ports.random, 2)
  }

  /** @throws as `FileWriter.put` does; NOT_FOUND when the job is over */
  async write(source: AsyncIterable<StagedChunk>): Promise<void> {
    try {
      await this.#read(source[Symbol.asyncIterator]())
      await this.#flush({ part: this.#target.part })
      await this.#storing
    } catch (error) {
      this.#stop.abort(new ShoalError('CANCELLED', { what: `the files of ${this.#target.part}` }))
      await this.#storing.catch(() => undefined)
      using signal = withDeadline('removing the files of an attempt', CLEANUP_TIMEOUT_MS)
      await this.#ports
        .propose({ type: 'rm', path: this.#directory, recursive: true }, { signal })
        .catch(() => undefined)
      throw error
    }
  }

  get #directory(): string {
    return attemptDirectory(this.#target.directory, this.#attempt)
  }

  async #read(pieces: AsyncIterator<StagedChunk, void>): Promise<void> {
    let piece = (await pieces.next()).value
    async function* rest(head: readonly Uint8Array[]): FileSource {
      yield* head
      for (; isContent(piece); piece = (await pieces.next()).value) yield piece
    }
    while (piece !== undefined) {
      if (isContent(piece)) throw new ShoalError('PLAN_INVALID', { reason: 'saved bytes have no file name' })
      const name = piece.file
      const chunks: Uint8Array[] = []
      let bytes = 0
      for (
        piece = (await pieces.next()).value;
        piece instanceof Uint8Array;
        piece = (await pieces.next()).value
      ) {
        if (bytes + piece.length > SMALL_BYTES) break
        bytes += piece.length
        if (piece.length > 0) chunks.push(piece)
      }
      if (isContent(piece)) {
        const { format, replication, leaseMs } = this.#target
        const options = { format, replication, leaseMs, near: true, isLarge: true, parents: true }
        const { fileId, blockCount } = await this.#writer.writeOpen(
          `${this.#directory}/${name}`,
          rest(chunks),
          options,
        )
        await this.#flush({ large: { name, fileId, blockCount } })
        continue
      }
      this.#small.push({ name, chunks, bytes })
      this.#smallBytes += bytes
      if (this.#small.length >= STAGED_FILES_PER_ENTRY || this.#smallBytes >= BATCH_BYTES)
        await this.#flush({})
    }
  }

  /** Waits for the batch before, and begins to store this one. */
  async #flush({ large, part }: { large?: StagedFile; part?: string }): Promise<void> {
    await this.#storing
    this.#storing = this.#store(this.#small, large, part)
    // The next flush awaits it.
    this.#storing.catch(() => undefined)
    this.#small = []
    this.#smallBytes = 0
  }

  async #store(
    small: readonly SmallFile[],
    large: StagedFile | undefined,
    part: string | undefined,
  ): Promise<void> {
    const files = [...(await this.#writeSmall(small)), ...(large === undefined ? [] : [large])]
    const attempt = { directory: this.#target.directory, attempt: this.#attempt, before: this.#stored }
    const command = { type: 'stage-files', ...attempt, files, ...(part !== undefined && { part }) } as const
    accepted(await this.#ports.propose(command, { signal: this.#stop.signal, isStoring: true }))
    this.#stored += files.length
  }

  async #writeSmall(small: readonly SmallFile[]): Promise<StagedFile[]> {
    if (small.length === 0) return []
    const { format, replication } = this.#target
    const files = small.map((file): StagedFile => ({
      name: file.name,
      fileId: localFileId(this.#ports, replication),
      blockCount: 0,
    }))
    const leases = {
      path: this.#directory,
      fileIds: files.map(({ fileId }) => fileId),
      leaseMs: this.#options.leaseMs,
    }
    const command = { type: 'begin-files', ...leases, format, replication } as const
    accepted(await this.#ports.propose(command, { signal: this.#stop.signal, isStoring: true }))
    const leaseIndex = this.#ports.appliedIndex()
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
    const { signal } = this.#stop
    signal.throwIfAborted()
    const blockId = blockIdOf(fileId, 0, hexDigits(this.#ports.random, 1))
    const plan = { path: name, fileId, index: 0, blockId, leaseIndex, replication: this.#target.replication }
    const writer = new BlockWriter(plan, this.#options, this.#ports, this.#sink)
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
