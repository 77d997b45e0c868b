import { hexDigits, raceAbort, ShoalError, withDeadline, type FileId } from '../../base/index.ts'
import { blockIdOf } from '../block-id.ts'
import type { ReplicaSink, WrittenBlock } from '../transfer/block-writer.ts'
import type { FileOptions } from '../config.ts'
import { accepted, forget, type FileServicePorts } from '../file-ports.ts'
import type { BlockReport } from '../namespace-types.ts'
import { PausableBlock } from './pausable-block.ts'
import type { SplitPiece } from './splitter.ts'
import type { AppendOptions, ReadBlock, WriteOpening } from './write-opening.ts'

/** A file whose bytes are all safe, but which nobody sees yet: commit or abandon it before its lease ends. */
export interface OpenFile {
  fileId: FileId
  bytes: number
  /** Number of partitions. */
  blockCount: number
  /** Partitions with fewer copies than wanted. */
  degraded: number
  /** Names of the peers whose disks had no room for copies of these. */
  fullDisks: string[]
}

type StreamedFile = WriteOpening & Pick<AppendOptions, 'onProgress'> & { readBlock: ReadBlock }

/** Blocks up to this size spend most of their time on the round trips of a pipeline, so more of them overlap. */
const SHORT_BLOCK_BYTES = 2 ** 20
const SHORT_BLOCKS_FACTOR = 3

/** How long a failed write that may be taken up again tries to keep what it has; then its error is told. */
const SALVAGE_TIMEOUT_MS = 3_000

/** Brings the partitions of one file to their owners: one is being sent while the owners sync those before it. */
export class BlockStream {
  readonly #file: StreamedFile
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #sink: ReplicaSink
  #current: { writer: PausableBlock; index: number } | undefined
  #inFlight: Promise<BlockReport>[] = []
  #reports: BlockReport[] = []
  #next: number
  #bytes: number
  #degraded = 0
  readonly #fullDisks = new Set<string>()
  #recordedMs: number
  /** Ends the waiting of blocks that are being synced when the file is given up. */
  readonly #stop = new AbortController()

  constructor(file: StreamedFile, ports: FileServicePorts, options: FileOptions, sink: ReplicaSink) {
    this.#file = file
    this.#ports = ports
    this.#options = options
    this.#sink = sink
    this.#next = file.from
    this.#bytes = file.bytesBefore
    this.#recordedMs = ports.clock.nowMs()
  }

  async write(pieces: SplitPiece[], signal: AbortSignal): Promise<void> {
    for (const { bytes, cut, midLine } of pieces) {
      signal.throwIfAborted()
      this.#current ??= this.#open()
      if (bytes.length > 0) await raceAbort(this.#current.writer.write(bytes), signal)
      if (!cut) continue
      this.#close(this.#current, midLine)
      const factor = this.#file.partitionBytes <= SHORT_BLOCK_BYTES ? SHORT_BLOCKS_FACTOR : 1
      await this.#settle((this.#options.blocksInFlight - 1) * factor, signal)
      if (this.#isTimeToRecord()) await this.#record(signal)
    }
  }

  /** Waits until all partitions are safe and recorded under the lease. */
  async end(signal: AbortSignal): Promise<OpenFile> {
    await this.#settle(0, signal)
    if (this.#reports.length > 0) await this.#record(signal)
    const { fileId } = this.#file
    const [degraded, fullDisks] = [this.#degraded, [...this.#fullDisks]]
    return { fileId, bytes: this.#bytes, blockCount: this.#next, degraded, fullDisks }
  }

  /** Records what is safe, for whoever takes the write up again; as far as that is possible in a moment. */
  async salvage(): Promise<void> {
    using deadline = withDeadline('recording what is stored', SALVAGE_TIMEOUT_MS)
    try {
      await this.#settle(0, deadline)
    } catch {
      // A block that is not safe, and those behind it, are written again.
    }
    if (this.#reports.length > 0) await this.#record(deadline).catch(() => undefined)
  }

  abort(): void {
    const error = new ShoalError('CANCELLED', { what: `the write of ${this.#file.path}` })
    this.#current?.writer.abort(error)
    this.#stop.abort(error)
  }

  #open(): { writer: PausableBlock; index: number } {
    const index = this.#next++
    const { fileId } = this.#file
    const writeId = hexDigits(this.#ports.random, 1)
    const plan = { ...this.#file, index, blockId: blockIdOf(fileId, index, writeId) }
    const parts = { ports: this.#ports, options: this.#options, sink: this.#sink }
    return { index, writer: new PausableBlock(plan, { ...parts, readBlock: this.#file.readBlock }) }
  }

  #close({ writer, index }: { writer: PausableBlock; index: number }, midLine: boolean): void {
    this.#current = undefined
    const finished = writer.finish(this.#stop.signal).then(written => this.#report(written, index, midLine))
    forget(finished)
    this.#inFlight.push(finished)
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
    this.#reports = []
    this.#recordedMs = this.#ports.clock.nowMs()
    const { fileId, lease } = this.#file
    accepted(
      await this.#ports.propose({ type: 'add-blocks', fileId, lease, blocks }, { signal, isStoring: true }),
    )
  }
}
