import { hash } from 'node:crypto'
import {
  bodyOf,
  collect,
  hasCode,
  pushAll,
  raceAbort,
  ShoalError,
  withStallTimeout,
  type BlockId,
  type PeerId,
  type Transport,
} from '../../base/index.ts'
import { SMALL_BLOCK_BYTES, SMALL_READS, type FileOptions } from '../config.ts'
import type { FileServicePorts } from '../file-ports.ts'
import { blockReadSmall } from '../messages/small-read-messages.ts'
import type { BlockStatus } from '../namespace-types.ts'
import type { SmallReadProgress, StoredBlock } from '../store/block-store.ts'
import type { HolderRanking } from './holder-ranking.ts'

/** Called for a replica that is missing, unreadable, truncated or corrupt. */
export type BadReplicaListener = (peer: PeerId, block: BlockStatus) => void

export interface SmallReadOptions extends SmallReadProgress {
  /** Read at most this many bytes of each block. @default all */
  end?: number | undefined
  /** Called when another peer is asked for bytes. */
  onRemote?: (peer: PeerId) => void
}

/** By block index; undefined for a block that could not be read. */
export type SmallBlocks = (Uint8Array | undefined)[]

/** Collects the small blocks of one batch, within the limits of a request. */
export class SmallBatch {
  readonly blocks: BlockStatus[] = []
  #bytes = 0

  /** Adds all of the blocks, or none. `large`: they are too large for any batch. */
  add(blocks: readonly BlockStatus[]): 'added' | 'large' | 'full' {
    const bytes = blocks.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    if (bytes > SMALL_BLOCK_BYTES || blocks.length > SMALL_READS.blocks) return 'large'
    if (this.#bytes + bytes > SMALL_READS.bytes || this.blocks.length + blocks.length > SMALL_READS.blocks)
      return 'full'
    this.#bytes += bytes
    pushAll(this.blocks, blocks)
    return 'added'
  }
}

/**
 * Reads many small blocks with one request per holder, and serves such requests. Each block is verified against its
 * committed SHA-256, and fails over to the next live holder. Blocks that no holder serves are left to `BlockReader`,
 * which retries and reports the cause.
 */
export class SmallBlockReader {
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #ranking: HolderRanking
  readonly #onBadReplica: BadReplicaListener

  constructor(
    ports: FileServicePorts,
    options: FileOptions,
    ranking: HolderRanking,
    onBadReplica: BadReplicaListener,
  ) {
    this.#ports = ports
    this.#options = options
    this.#ranking = ranking
    this.#onBadReplica = onBadReplica
  }

  register(transport: Transport): void {
    transport.handle(blockReadSmall, async ({ head: { blocks, end }, signal, onProgress }) => {
      const read = await this.#fromDisk(blocks, { end, signal, onProgress })
      const bad = [...read.keys()].filter(index => read[index] === undefined)
      return { head: { bad }, body: bodyOf(Buffer.concat(read.filter(bytes => bytes !== undefined))) }
    })
  }

  /** Rejects only with the signal's reason. */
  async read({ blocks }: SmallBatch, options: SmallReadOptions = {}): Promise<SmallBlocks> {
    const read: SmallBlocks = blocks.map(() => undefined)
    const failed = new Set<PeerId>()
    let wanted = blocks.map((block, index) => ({ block, index, tried: [] as PeerId[] }))
    while (wanted.length > 0) {
      const byHolder = Map.groupBy(wanted, ({ block, tried }) =>
        this.#ranking.bestHolder(block, peer => !failed.has(peer) && !tried.includes(peer)),
      )
      await Promise.all(
        [...byHolder].map(async ([peer, some]) => {
          if (peer === undefined) return
          const asked = some.map(({ block }) => block)
          const given = await this.#fromHolder(peer, asked, options)
          if (given === undefined) failed.add(peer)
          for (const [at, { index, tried }] of some.entries()) {
            read[index] = given?.[at]
            tried.push(peer)
          }
        }),
      )
      byHolder.delete(undefined)
      wanted = [...byHolder.values()].flat().filter(({ index }) => read[index] === undefined)
    }
    return read
  }

  /** Reads the first of these blocks, at least one, until a batch is full. Null for those that it leaves to `BlockReader`. */
  async readFirst(blockIds: readonly BlockId[], options: SmallReadOptions): Promise<(Uint8Array | null)[]> {
    const namespace = this.#ports.namespace()
    const batch = new SmallBatch()
    const isAdded: boolean[] = []
    for (const blockId of blockIds) {
      const block = namespace.blockOf(blockId)
      const outcome = block && batch.add([block])
      if (outcome === 'full') break
      isAdded.push(outcome === 'added')
    }
    const read = await this.read(batch, options)
    return isAdded.map(added => (added ? read.shift() : undefined) ?? null)
  }

  /** Returns undefined if the whole request fails or stalls. */
  async #fromHolder(
    peer: PeerId,
    blocks: readonly BlockStatus[],
    options: SmallReadOptions,
  ): Promise<SmallBlocks | undefined> {
    using _reading = this.#ranking.begin(peer)
    const what = `a read of small blocks from ${this.#ports.nameOf(peer)}`
    using stall = withStallTimeout(what, this.#options.readIdleMs, options.signal)
    const onProgress = (): void => {
      stall.onProgress()
      options.onProgress?.()
    }
    const watched = { ...options, signal: stall, onProgress }
    try {
      const isLocal = peer === this.#ports.transport.self
      const reading = isLocal ? this.#fromDisk(blocks, watched) : this.#fromPeer(peer, blocks, watched)
      const read = await raceAbort(reading, stall)
      for (const [index, block] of blocks.entries())
        if (read[index] === undefined) this.#onBadReplica(peer, block)
      return read
    } catch (error) {
      options.signal?.throwIfAborted()
      if (hasCode(error, 'TIMEOUT')) this.#ranking.onSlow(peer)
      return undefined
    }
  }

  async #fromDisk(blocks: readonly StoredBlock[], options: SmallReadOptions): Promise<SmallBlocks> {
    return (await this.#ports.store.readSmall(blocks, options)).map(bytes => bytes?.subarray(0, options.end))
  }

  async #fromPeer(
    peer: PeerId,
    blocks: readonly StoredBlock[],
    { end, signal, onProgress, onRemote }: SmallReadOptions,
  ): Promise<SmallBlocks> {
    onRemote?.(peer)
    const { head, body } = await this.#ports.transport.call(
      peer,
      blockReadSmall,
      { blocks: blocks.map(({ blockId, sizeBytes, sha256 }) => ({ blockId, sizeBytes, sha256 })), end },
      { timeoutMs: this.#options.readHeadTimeoutMs, signal, onProgress },
    )
    const all = await collect(body, SMALL_READS.bytes)
    const bad = new Set(head.bad)
    let at = 0
    const read = blocks.map(({ sizeBytes, sha256 }, index) => {
      if (bad.has(index)) return undefined
      const bytes = all.subarray(at, (at += Math.min(sizeBytes, end ?? sizeBytes)))
      // Only the holder can check a part of a block.
      return bytes.length < sizeBytes || hash('sha256', bytes) === sha256 ? bytes : undefined
    })
    if (at === all.length) return read
    const reason = `it has ${all.length} bytes, and its blocks have ${at}`
    throw new ShoalError('BAD_MESSAGE', { type: blockReadSmall.name, reason })
  }
}
