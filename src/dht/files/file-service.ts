import { collect, type AbortOptions, type BlockId, type Incoming, type PeerId } from '../../base/index.ts'
import { BlockHealth } from '../health/block-health.ts'
import { BlockReader, type BlockRange } from '../transfer/block-reader.ts'
import {
  BlockService,
  type CopyOptions,
  type CopyRequest,
  type CopyResult,
} from '../transfer/block-service.ts'
import type { ReplicaSink } from '../transfer/block-writer.ts'
import { ReplicaService } from '../transfer/replica-service.ts'
import type { OpenFile } from '../writes/block-stream.ts'
import { splitBody } from '../transfer/replica-batch.ts'
import { BATCH_BYTES_MAX, FILE_DEFAULTS, SMALL_BLOCK_BYTES, type FileOptions } from '../config.ts'
import type { FileServicePorts } from '../file-ports.ts'
import type { DraftAppend } from '../writes/draft-writer.ts'
import { FileChecker } from './file-checker.ts'
import { FileReader, type OpenedFile, type OpenOptions } from './file-reader.ts'
import { FileSplicer } from '../writes/file-splicer.ts'
import { RangeReader } from './range-reader.ts'
import { FileWriter, type FileSource } from '../writes/file-writer.ts'
import {
  fileAppend,
  fileAppendOnce,
  fileGet,
  filePut,
  filePutMany,
  filePutOnce,
  type PutReply,
} from '../messages/file-messages.ts'
import { NamespaceService } from './namespace-service.ts'
import type { BlockStatus } from '../namespace-types.ts'
import { OrphanCollector, type SweepResult } from '../health/orphan-collector.ts'
import { PausedUploads } from '../writes/paused-uploads.ts'
import { serveSmallGets } from './small-get.ts'
import type { SmallBlockReader } from '../transfer/small-block-reader.ts'
import { ClientWrites } from '../writes/client-writes.ts'
import { serveSettlements } from '../writes/write-attempts.ts'
import { putMany } from '../writes/small-put.ts'
import { StagedWriter, type StagedTarget } from '../writes/staged-writer.ts'
import type { ReadBlock, WriteOptions } from '../writes/write-opening.ts'

/**
 * A peer's file service: serves files and directories to clients and local jobs, and replicas to other peers. It
 * handles requests as soon as it is constructed; `start` begins the background tasks.
 */
export class FileService implements AsyncDisposable {
  /** The size of partitions in drafts. Undefined while this peer takes no blocks. */
  readonly draftBlockBytes: () => number | undefined
  /** The puts and appends that clients have requested. */
  readonly clientWrites: ClientWrites
  readonly #writer: FileWriter
  readonly #staged: (target: StagedTarget) => StagedWriter
  readonly #reader: FileReader
  readonly #ranges: RangeReader
  readonly #blockReader: BlockReader
  readonly #blocks: BlockService
  readonly #replicas: ReplicaService
  readonly #orphans: OrphanCollector
  readonly #health: BlockHealth

  constructor(ports: FileServicePorts, options: Partial<FileOptions> = {}) {
    const all = { ...FILE_DEFAULTS, ...options }
    this.draftBlockBytes = () => {
      const self = ports.peers().find(({ peerId }) => peerId === ports.transport.self)
      return (self?.weight ?? 0) > 0 && ports.store.failure === undefined ? all.partitionBytes : undefined
    }
    this.clientWrites = new ClientWrites(ports)
    this.#blocks = new BlockService(ports, all)
    this.#replicas = new ReplicaService(ports, all)
    const sink: ReplicaSink = { send: this.#replicas.send, askToCopy: this.askToCopy.bind(this) }
    this.#blockReader = new BlockReader(ports, all, (peer, block) => this.#health.reportBad(peer, block))
    this.#health = new BlockHealth(
      ports,
      all,
      (request, copyOptions) => this.#blocks.copy(request, copyOptions),
      () => this.#blockReader.counts,
    )
    const readBlock: ReadBlock = (path, block, range) => this.#blockReader.read(path, block, range)
    this.#writer = new FileWriter(ports, all, sink, readBlock)
    this.#ranges = new RangeReader(
      () => ports.namespace(),
      readBlock,
      all.prefetchBytes,
      wait => ports.readBarrier(wait),
    )
    new FileSplicer(ports, all, sink, readBlock).register(ports.transport)
    this.#staged = target => new StagedWriter(ports, all, sink, this.#writer, target)
    this.#reader = new FileReader(ports, this.#ranges)
    this.#orphans = new OrphanCollector(ports, all, blockId => this.#blocks.isSurplus(blockId))
    const uploads = new PausedUploads(ports.transport.self, all, () => this.clientWrites.onProgress())
    this.#register(ports, new NamespaceService(ports), uploads)
    ports.transport.handle(filePutMany, async ({ head, body, signal, onProgress }) => {
      const contents = splitBody(filePutMany.name, head.files, await collect(body, BATCH_BYTES_MAX))
      const files = head.files.map((options, at) => ({ path: options.path, content: contents[at]!, options }))
      return {
        files: await this.clientWrites.run(signal, stop =>
          putMany({ ports, defaults: all, sink }, files, { signal: stop, onProgress, writer: head.writer }),
        ),
      }
    })
    new FileChecker(ports, this.#health).register(ports.transport)
  }

  /** Starts orphan collection, the audit and the scrub. */
  start(): void {
    this.#orphans.start()
    this.#health.start()
  }

  /** Writes a file and makes it visible atomically. */
  async put(path: string, source: FileSource, options: WriteOptions = {}): Promise<PutReply> {
    return this.#writer.put(path, source, options)
  }

  /** Writes a file that stays invisible until a `commit-output` names it. The caller renews its lease. */
  async writeOpen(
    path: string,
    source: FileSource,
    options: WriteOptions & { leaseMs?: number } = {},
  ): Promise<OpenFile> {
    return this.#writer.writeOpen(path, source, options)
  }

  /** Writes the files of one part of a job, for `merge-output`. Each is preceded by a marker with its name. */
  async writeStaged(
    target: StagedTarget,
    source: AsyncIterable<Uint8Array | DraftAppend | { file: string }>,
  ): Promise<void> {
    return this.#staged(target).write(source)
  }

  /** Looks a file up and streams it, or a part of it. */
  async open(path: string, options: OpenOptions = {}): Promise<OpenedFile> {
    return this.#reader.open(path, options)
  }

  /** Streams one partition that was located before, from wherever it is. `path` only names it in errors. */
  readBlock(path: string, block: BlockStatus, range: BlockRange = {}): AsyncGenerator<Uint8Array, void> {
    return this.#blockReader.read(path, block, range)
  }

  /** Reads many small blocks at once. */
  get smallBlocks(): SmallBlockReader {
    return this.#blockReader.small
  }

  /** Streams a range of a block or span that the plan of a job names. */
  readPlanned(
    blockId: BlockId,
    range: BlockRange & { start: number; end: number },
  ): AsyncIterable<Uint8Array> {
    return this.#ranges.readPlanned(blockId, range)
  }

  /** Asks a peer to verify its replica of a block, or to fetch one. */
  async askToCopy(peer: PeerId, request: CopyRequest, options: CopyOptions = {}): Promise<CopyResult> {
    return this.#blocks.askToCopy(peer, request, options)
  }

  /** Runs one sweep, deleting the orphaned blocks whose grace period has passed. */
  async collectOrphans(options: AbortOptions = {}): Promise<SweepResult> {
    return this.#orphans.sweep(options)
  }

  /** This peer's replicas: checks, counters, the scrub and the audit. */
  get health(): BlockHealth {
    return this.#health
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#replicas[Symbol.dispose]()
    this.#blocks[Symbol.dispose]()
    await this.#health[Symbol.asyncDispose]()
    await this.#orphans[Symbol.asyncDispose]()
  }

  #register(ports: FileServicePorts, namespace: NamespaceService, uploads: PausedUploads): void {
    const { transport } = ports
    namespace.register(transport)
    this.#blocks.register(transport)
    this.#replicas.register(transport)
    this.#health.register(transport)
    this.smallBlocks.register(transport)
    serveSmallGets(ports, this.smallBlocks)
    serveSettlements(ports)
    const put = (upload: Incoming<WriteOptions & { path: string; small?: boolean | undefined }>) =>
      this.clientWrites.run(upload.signal, async signal => {
        const { head, body, onProgress } = upload
        const { path, small, ...options } = head
        return small === true
          ? this.#writer.putSmall(path, await collect(body, SMALL_BLOCK_BYTES), { ...options, signal })
          : this.#writer.put(path, uploads.bodyOf(upload), { ...options, signal, onProgress })
      })
    const append = (upload: Incoming<Pick<WriteOptions, 'attempt'> & { path: string }>, seams = false) =>
      this.clientWrites.run(upload.signal, signal => {
        const { head, onProgress } = upload
        return this.#writer.append(head.path, uploads.bodyOf(upload), { ...head, seams, signal, onProgress })
      })
    transport.handle(filePut, put)
    transport.handle(filePutOnce, put)
    transport.handle(fileAppend, upload => append(upload, upload.head.seams))
    transport.handle(fileAppendOnce, upload => append(upload, true))
    transport.handle(fileGet, async ({ head: { path, ...options }, signal }) => {
      const asOf = options.consistency === 'stale' ? { asOf: ports.asOf() } : {}
      const { body, ...head } = await this.#reader.open(path, { ...options, signal })
      return { head: { ...head, ...asOf }, body }
    })
  }
}
