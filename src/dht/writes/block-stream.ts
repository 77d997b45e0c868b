import { hexDigits, invariant, raceAbort, ShoalError, withDeadline, type FileId } from '../../base/index.ts'
import { blockIdOf } from '../block-id.ts'
import type { BlockPlan, ReplicaSink, WrittenBlock } from '../transfer/block-writer.ts'
import type { FileOptions } from '../config.ts'
import type { DraftAppend } from './draft-writer.ts'
import { DraftedBlock } from './drafted-block.ts'
import { accepted, ignoreRejection, type FileServicePorts } from '../file-ports.ts'
import type { BlockReport } from '../namespace-types.ts'
import { PausableBlock, type PausableBlockParts } from './pausable-block.ts'
import type { BlockSlice } from './splitter.ts'
import type { AppendOptions, ReadBlock, WriteOpening } from './write-opening.ts'

/** A durable but uncommitted file. Commit or abandon it before its lease expires. */
export interface OpenFile {
  fileId: FileId
  bytes: number
  /** Number of blocks. */
  blockCount: number
  /** The number of under-replicated blocks. */
  degraded: number
  /** Names of the peers whose disks were too full for those blocks. */
  fullDisks: string[]
  /** With `commitsBlocks`: the blocks that the commit has to record. */
  unrecorded?: BlockReport[]
}

type StreamedFile = WriteOpening & Pick<AppendOptions, 'onProgress'> & { readBlock: ReadBlock }

/** Blocks up to this size spend most of their time on the round trips of a pipeline, so more of them overlap. */
const SHORT_BLOCK_BYTES = 2 ** 20
const SHORT_BLOCKS_FACTOR = 3

/** How long a failed resumable write may spend recording its blocks before it throws. */
const SALVAGE_TIMEOUT_MS = 3_000

/** Streams a file's blocks to their owners, sending one while the previous ones sync. */
export class BlockStream {
  readonly #file: StreamedFile
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #parts: PausableBlockParts
  /** Has index `#next - 1`. */
  #current: PausableBlock | DraftedBlock | undefined
  #inFlight: Promise<BlockReport>[] = []
  #reports: BlockReport[] = []
  #next: number
  #bytes: number
  #degraded = 0
  readonly #fullDisks = new Set<string>()
  #recordedMs: number
  #pause: NodeJS.Timeout | undefined
  /** Never rejects. Until it resolves, it has exclusive use of `#inFlight` and `#reports`. */
  #recordingInPause: Promise<void> = Promise.resolve()
  /** Cancels the wait for syncing blocks when the write is aborted. */
  readonly #stop = new AbortController()

  constructor(file: StreamedFile, ports: FileServicePorts, options: FileOptions, sink: ReplicaSink) {
    this.#file = file
    this.#ports = ports
    this.#options = options
    this.#parts = { ports, options, sink, readBlock: file.readBlock }
    this.#next = file.from
    this.#bytes = file.bytesBefore
    this.#recordedMs = ports.clock.nowMs()
  }

  async write(slices: BlockSlice[], signal: AbortSignal): Promise<void> {
    for (const { bytes, cut, midLine } of slices) {
      signal.throwIfAborted()
      const block = (this.#current ??= new PausableBlock(this.#plan(), this.#parts))
      invariant(block instanceof PausableBlock, 'a draft is dissolved before bytes follow it')
      if (bytes.length > 0) await raceAbort(block.write(bytes), signal)
      if (cut) await this.#close(block, midLine, signal)
    }
  }

  async writeDraft(appended: DraftAppend, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted()
    this.#current ??= new DraftedBlock(appended.draft, this.#plan(), this.#parts)
    const block = this.#current
    invariant(block instanceof DraftedBlock, 'a draft begins a block')
    await raceAbort(block.write(appended), signal)
    if (appended.end !== undefined) await this.#close(block, appended.end.midLine, signal)
  }

  /** Abandons a draft that its worker could not complete, if any, and returns its bytes for rewriting. */
  dissolveDraft(): AsyncIterable<Uint8Array> | undefined {
    const block = this.#current
    if (!(block instanceof DraftedBlock)) return undefined
    this.#current = undefined
    this.#next--
    const reason = new ShoalError('CANCELLED', { what: `a draft of ${this.#file.path}` })
    // The caller may never read the result.
    this.#stop.signal.addEventListener('abort', () => block.abort(reason), { once: true })
    return block.dissolve(reason)
  }

  /** Waits until all blocks are durable and recorded under the lease. */
  async end(signal: AbortSignal): Promise<OpenFile> {
    invariant(this.#current === undefined, 'a file ends with a complete block')
    await this.#endPause(signal)
    await this.#settle(0, signal)
    const { fileId, commitsBlocks = false } = this.#file
    if (this.#reports.length > 0 && !commitsBlocks) await this.#record(signal)
    const [degraded, fullDisks] = [this.#degraded, [...this.#fullDisks]]
    return {
      fileId,
      bytes: this.#bytes,
      blockCount: this.#next,
      degraded,
      fullDisks,
      unrecorded: this.#reports,
    }
  }

  /** Records the durable blocks so that the write can be resumed. Best effort, with a short deadline. */
  async salvage(): Promise<void> {
    using deadline = withDeadline('recording what is stored', SALVAGE_TIMEOUT_MS)
    try {
      await this.#endPause(deadline)
      await this.#settle(0, deadline)
    } catch {
      // The failed block and those after it are rewritten on resuming.
    }
    if (this.#reports.length > 0) await this.#record(deadline).catch(() => undefined)
  }

  abort(): void {
    const error = new ShoalError('CANCELLED', { what: `the write of ${this.#file.path}` })
    clearTimeout(this.#pause)
    this.#current?.abort(error)
    this.#stop.abort(error)
  }

  #plan(): BlockPlan {
    const index = this.#next++
    const { fileId } = this.#file
    const writeId = this.#file.writeId ?? hexDigits(this.#ports.random, 1)
    return { ...this.#file, index, blockId: blockIdOf(fileId, index, writeId) }
  }

  async #close(block: PausableBlock | DraftedBlock, midLine: boolean, signal: AbortSignal): Promise<void> {
    const index = this.#next - 1
    this.#current = undefined
    const finished = block.finish(this.#stop.signal).then(written => this.#report(written, index, midLine))
    ignoreRejection(finished)
    await this.#endPause(signal)
    this.#inFlight.push(finished)
    const factor = this.#file.partitionBytes <= SHORT_BLOCK_BYTES ? SHORT_BLOCKS_FACTOR : 1
    await this.#settle((this.#options.blocksInFlight - 1) * factor, signal)
    if (this.#isTimeToRecord()) await this.#record(signal)
    this.#pause = setTimeout(
      () => (this.#recordingInPause = this.#recordAll()),
      this.#options.pauseMs,
    ).unref()
  }

  /** Runs when the source pauses, perhaps for an hour: repair and draining protect only blocks that are in the log. */
  async #recordAll(): Promise<void> {
    const { signal } = this.#stop
    try {
      // A block that has failed stays in flight, where the writer finds its error.
      await Promise.all(this.#inFlight)
      await this.#settle(0, signal)
      if (this.#reports.length > 0) await this.#record(signal)
    } catch {
      // The reports go with the next entry.
    }
  }

  async #endPause(signal: AbortSignal): Promise<void> {
    clearTimeout(this.#pause)
    await raceAbort(this.#recordingInPause, signal)
  }

  #report(written: WrittenBlock, index: number, midLine: boolean): BlockReport {
    const { blockId, sizeBytes, sha256, holders, degraded, fullDisks } = written
    this.#bytes += sizeBytes
    if (degraded) {
      this.#degraded++
      for (const peer of fullDisks) this.#fullDisks.add(peer)
    }
    return midLine
      ? { index, blockId, sizeBytes, sha256, holders, midLine }
      : { index, blockId, sizeBytes, sha256, holders }
  }

  /** Waits until at most this many blocks are still being synced. */
  async #settle(inFlightMax: number, signal: AbortSignal): Promise<void> {
    while (this.#inFlight.length > inFlightMax) {
      const oldest = this.#inFlight.shift()
      if (oldest !== undefined) this.#reports.push(await raceAbort(oldest, signal))
    }
  }

  #isTimeToRecord(): boolean {
    const { length } = this.#reports
    if (length === 0 || length >= this.#options.blocksPerEntry) return length > 0
    return this.#file.isResumable && this.#ports.clock.nowMs() - this.#recordedMs >= this.#options.recordMs
  }

  async #record(signal: AbortSignal): Promise<void> {
    const blocks = this.#reports
    this.#recordedMs = this.#ports.clock.nowMs()
    const { fileId, lease } = this.#file
    accepted(
      await this.#ports.propose({ type: 'add-blocks', fileId, lease, blocks }, { signal, isStoring: true }),
    )
    this.#reports = []
  }
}
