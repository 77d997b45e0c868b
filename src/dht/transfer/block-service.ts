import { setMaxListeners } from 'node:events'
import { pipe } from 'it-pipe'
import type { z } from 'zod'
import { messageOf } from '../../base/caught-value.ts'
import {
  bodyOf,
  hasCode,
  markSingleWrite,
  raceAbort,
  ShoalError,
  withStallTimeout,
  type AbortOptions,
  type BlockId,
  type Incoming,
  type PeerId,
  type Transport,
} from '../../base/index.ts'
import { parseBlockId } from '../block-id.ts'
import { IdleTimeout } from './idle-timeout.ts'
import type { StoredBlock } from '../store/block-store.ts'
import { copyDeadlineMs, SMALL_BLOCK_BYTES, type FileOptions } from '../config.ts'
import { CopyThrottle } from './copy-throttle.ts'
import { ignoreRejection, replicaTargets, type FileServicePorts } from '../file-ports.ts'
import { blockCopy, blockDelete, blockRead } from '../messages/block-messages.ts'

export type CopyRequest = z.infer<typeof blockCopy.request>
export type CopyResult = z.infer<typeof blockCopy.reply>

export interface CopyOptions extends AbortOptions {
  /** Called while the copy makes progress. */
  onProgress?: () => void
}

interface RunningCopy {
  result: Promise<CopyResult>
  listeners: Set<() => void>
}

/** Serves requests to read, copy and delete replicas on this peer's disk. */
export class BlockService implements Disposable {
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  /** Copies in progress, so that two requests for one block share one transfer. */
  readonly #copies = new Map<BlockId, RunningCopy>()
  readonly #stop = new AbortController()
  /** Blocks that this peer has acknowledged, each protected from deletion until the given monotonic time. */
  readonly #pinned = new Map<BlockId, number>()

  readonly #throttle: CopyThrottle

  constructor(ports: FileServicePorts, options: FileOptions) {
    this.#ports = ports
    this.#options = options
    // Each copy in progress listens, and repair bounds their number.
    setMaxListeners(0, this.#stop.signal)
    this.#throttle = new CopyThrottle(options.copyBytesPerSecond, ports.clock)
  }

  register(transport: Transport): void {
    transport.handle(blockRead, async incoming => this.#read(incoming))
    transport.handle(blockCopy, async ({ head, signal, onProgress }) =>
      this.copy(head, { signal, onProgress }),
    )
    transport.handle(blockDelete, async ({ head: { blockId, appliedIndex }, signal }) => {
      // A learner gets entries in batches, so it is usually behind the leader.
      if (this.#ports.appliedIndex() < appliedIndex)
        await this.#ports.readBarrier({ signal }).catch(() => undefined)
      if (this.#ports.appliedIndex() < appliedIndex) return { deleted: false }
      // A block that no file needs any more is left to the orphan collector: readers of a removed file may still read it.
      const dispensable = this.#ports.namespace().isReferenced(blockId) && this.isSurplus(blockId)
      return { deleted: dispensable && (await this.#ports.store.delete(blockId)) }
    })
  }

  /**
   * Ensures that this peer has a verified replica; rejects with BLOCK_UNAVAILABLE if no source can serve it, or with
   * DISK_FULL. The signal cancels only the wait, so that the next leader's request can join the same transfer.
   */
  async copy(request: CopyRequest, { signal, onProgress }: CopyOptions = {}): Promise<CopyResult> {
    this.#checkEpoch(request.fence)
    signal?.throwIfAborted()
    const { result, listeners } = this.#copies.get(request.blockId) ?? this.#begin(request)
    if (onProgress !== undefined) listeners.add(onProgress)
    try {
      return await (signal === undefined ? result : raceAbort(result, signal))
    } finally {
      if (onProgress !== undefined) listeners.delete(onProgress)
    }
  }

  /** Asks a peer, possibly this one, to verify or fetch a block. */
  async askToCopy(peer: PeerId, request: CopyRequest, options: CopyOptions = {}): Promise<CopyResult> {
    const { transport } = this.#ports
    if (peer === transport.self) return this.copy(request, options)
    const { head } = await transport.call(
      peer,
      blockCopy,
      { ...request, from: [...request.from] },
      { ...options, timeoutMs: this.#copyTimeoutMs(request) },
    )
    return head
  }

  /** Aborts the copies in flight. */
  [Symbol.dispose](): void {
    this.#stop.abort(new ShoalError('CANCELLED', { what: 'copying a block: the peer is stopping' }))
  }

  /** True if the locally applied state shows that this peer's replica is not needed. */
  isSurplus(blockId: BlockId): boolean {
    // The leader requested this replica, and this peer may not have applied the corresponding move yet.
    if (this.#copies.has(blockId) || (this.#pinned.get(blockId) ?? 0) > this.#ports.clock.nowMs())
      return false
    const namespace = this.#ports.namespace()
    if (!namespace.isReferenced(blockId)) return true
    const block = namespace.blockOf(blockId)
    // The block belongs to an open write, whose lease decides later.
    if (block === undefined) return false
    const { self } = this.#ports.transport
    if (block.holders.includes(self)) return false
    const row = this.#ports.slots().row(block.slot)
    return (
      !row.retiring.includes(self) &&
      !replicaTargets(this.#ports, block.slot, block.replication).includes(self)
    )
  }

  #begin(request: CopyRequest): RunningCopy {
    const { blockId } = request
    const listeners = new Set<() => void>()
    const run = async (): Promise<CopyResult> => {
      try {
        const copied = await this.#copy(request, () => {
          for (const listener of listeners) listener()
        })
        this.#pin(blockId)
        return copied
      } finally {
        this.#copies.delete(blockId)
      }
    }
    const copy = { result: run(), listeners }
    this.#copies.set(blockId, copy)
    return copy
  }

  #pin(blockId: BlockId): void {
    const nowMs = this.#ports.clock.nowMs()
    this.#pinned.delete(blockId)
    this.#pinned.set(blockId, nowMs + this.#options.orphanGraceMs)
    // The map is ordered by expiry.
    for (const [old, untilMs] of this.#pinned) {
      if (untilMs > nowMs) break
      this.#pinned.delete(old)
    }
  }

  /** Fences a leader with an older view of the slot: it is deposed, or about to see the change. */
  #checkEpoch(fence: CopyRequest['fence']): void {
    if (fence === undefined) return
    const { slot, epoch } = fence
    const slots = this.#ports.slots()
    const seen = slot < slots.slotCount ? slots.row(slot).epoch : 0
    if (seen <= epoch) return
    throw new ShoalError(
      'STALE_EPOCH',
      { slot, epoch, seen },
      `slot ${slot} is at epoch ${seen} here; a copy asked for at epoch ${epoch} is refused`,
    )
  }

  /** The stall timeout. It grows with the block, because syncing and throttling report no progress. */
  #copyTimeoutMs({ bytes }: CopyRequest): number {
    const { copyTimeoutMs, copyBytesPerSecond } = this.#options
    return copyTimeoutMs + copyDeadlineMs(bytes) + Math.ceil((bytes * 8_000) / copyBytesPerSecond)
  }

  /** True if copies may use all of this peer's disk and link, because nothing else does. */
  #isIdle(): boolean {
    return this.#ports.hasSpareCapacity?.() === true && this.#ports.store.busy({ withCopies: false }) === 0
  }

  async #read({ head, signal }: Incoming<z.infer<typeof blockRead.request>>) {
    const { blockId, isCopy = false } = head
    const { store, transport } = this.#ports
    const sizeBytes = store.sizeOf(blockId)
    if (sizeBytes === undefined)
      throw new ShoalError('NOT_FOUND', { path: blockId }, `block ${blockId} is not on ${transport.self}`)
    const { start = 0, end = Infinity } = head
    const bytes = Math.max(0, Math.min(end, sizeBytes) - start)
    const chunks = store.read(blockId, { start, end, signal, isCopy })
    // A body that comes with its head needs no credit, which saves a round trip and several frames.
    const body =
      bytes <= SMALL_BLOCK_BYTES ? bodyOf(...(await Array.fromAsync(chunks))) : freedOnceSent(chunks)
    return { head: { bytes, ...(isCopy && { isIdle: this.#isIdle() }) }, body }
  }

  async #copy(request: CopyRequest, report: () => void): Promise<CopyResult> {
    const { blockId } = request
    using stall = withStallTimeout(
      `the copy of block ${blockId}`,
      this.#copyTimeoutMs(request),
      this.#stop.signal,
    )
    const onProgress = (): void => {
      stall.onProgress()
      report()
    }
    const present = await raceAbort(this.#goodCopy(request, stall, onProgress), stall)
    if (present !== undefined) return { ...replyOf(present), copied: false }
    const failures: string[] = []
    for (const source of request.from) {
      if (source === this.#ports.transport.self) continue
      try {
        return {
          ...replyOf(await raceAbort(this.#pull(source, request, stall, onProgress), stall)),
          copied: true,
        }
      } catch (error) {
        stall.throwIfAborted()
        // No other source would help, and repair must learn the cause.
        if (hasCode(error, 'DISK_FULL')) throw error
        failures.push(`${this.#ports.nameOf(source)}: ${messageOf(error)}`)
      }
    }
    const tried = request.from.map(peer => this.#ports.nameOf(peer))
    throw new ShoalError(
      'BLOCK_UNAVAILABLE',
      { path: blockId, block: parseBlockId(blockId)?.index ?? 0, tried },
      `no peer could give block ${blockId} (${failures.join('; ') || 'none was named'})`,
    )
  }

  async #goodCopy(
    request: CopyRequest,
    signal: AbortSignal,
    onProgress: () => void,
  ): Promise<StoredBlock | undefined> {
    if (!this.#ports.store.has(request.blockId)) return undefined
    try {
      const stored = await this.#ports.store.verify(request.blockId, {
        signal,
        pace: async () => onProgress(),
      })
      return stored.sha256 === request.sha256 && stored.sizeBytes === request.bytes ? stored : undefined
    } catch {
      signal.throwIfAborted()
      return undefined
    }
  }

  async #pull(
    source: PeerId,
    request: CopyRequest,
    signal: AbortSignal,
    report: () => void,
  ): Promise<StoredBlock> {
    const { blockId, bytes, sha256 } = request
    const { readHeadTimeoutMs, readIdleMs } = this.#options
    const idle = new IdleTimeout(`block ${blockId} from ${source}`, readIdleMs)
    const onProgress = (): void => {
      idle.onProgress()
      report()
    }
    const reply = await this.#ports.transport.call(
      source,
      blockRead,
      { blockId, isCopy: true },
      { timeoutMs: readHeadTimeoutMs, signal, onProgress },
    )
    const isIdle = (): boolean => reply.head.isIdle === true && this.#isIdle()
    const expect = { sizeBytes: bytes, sha256 }
    try {
      return await pipe(
        reply.body,
        body => idle.watch(body, signal, report),
        body => (request.urgent === true ? body : this.#throttle.paced(body, signal, isIdle)),
        body => this.#ports.store.write(blockId, body, { signal, expect, isCopy: true }),
      )
    } finally {
      // A full disk fails before reading, and an unread body would hold its share of the flow-control budget.
      ignoreRejection(reply.body[Symbol.asyncIterator]().return?.())
    }
  }
}

/** Spares the garbage collector the chunks of a large read. A small block may share its buffer with others. */
async function* freedOnceSent(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of chunks) {
    if (chunk.length > SMALL_BLOCK_BYTES) markSingleWrite(chunk)
    yield chunk
  }
}

function replyOf({ blockId, sizeBytes, sha256 }: StoredBlock): Omit<CopyResult, 'copied'> {
  return { blockId, bytes: sizeBytes, sha256 }
}
