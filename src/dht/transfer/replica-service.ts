import {
  adaptiveTimeout,
  asFileId,
  collect,
  ShoalError,
  type AdaptiveTimeout,
  type BlockId,
  type Incoming,
  type Transport,
} from '../../base/index.ts'
import { parseBlockId, unleasedIndexOf } from '../block-id.ts'
import { BATCH_BYTES_MAX, type FileOptions } from '../config.ts'
import type { FileServicePorts } from '../file-ports.ts'
import {
  blockAbort,
  blockAck,
  blockPipe,
  blockWrite,
  blockWriteMany,
  type PipeRequest,
  type ReplicaOutcome,
} from '../messages/block-messages.ts'
import type { StoredBlock } from '../store/block-store.ts'
import { bytesMissing, PipelineHop } from './pipeline-hop.ts'
import { splitBlocks } from './replica-batch.ts'
import type { BlockFence, SendReplica } from './replicator.ts'

/** Limit on broken pipelines awaiting recovery; beyond it the oldest is aborted. */
const WAITING_MAX = 64

/** Sends and receives the replicas of new blocks. */
export class ReplicaService implements Disposable {
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #hops = new Map<BlockId, PipelineHop>()
  /** Hops that have lost their predecessor, oldest first. */
  readonly #waiting = new Map<PipelineHop, AdaptiveTimeout>()
  /** By block and successor. */
  readonly #onAcks = new Map<string, (bytes: number) => void>()

  constructor(ports: FileServicePorts, options: FileOptions) {
    this.#ports = ports
    this.#options = options
  }

  register(transport: Transport): void {
    transport.handle(blockWrite, async ({ head, body, signal }) => {
      this.#checkLease(head)
      const { blockId, sizeBytes, sha256 } = await this.#ports.store.write(head.blockId, body, { signal })
      return { blockId, bytes: sizeBytes, sha256, durable: true as const }
    })
    transport.handle(blockWriteMany, async ({ head: { blocks }, body }) => {
      for (const { blockId, leaseIndex = 0 } of blocks)
        this.#checkLease({ blockId, path: blockId, leaseIndex })
      const stored = await this.#ports.store.writeMany(
        splitBlocks(blocks, await collect(body, BATCH_BYTES_MAX)),
      )
      return { blocks: stored.map(({ sizeBytes, sha256 }) => ({ bytes: sizeBytes, sha256 })) }
    })
    transport.handle(blockPipe, async incoming => ({ replicas: await this.#pipe(incoming) }))
    transport.handle(blockAck, ({ from, head }) => this.#onAcks.get(`${head.blockId} ${from}`)?.(head.bytes))
    transport.handle(blockAbort, ({ head }) => this.#hops.get(head.blockId)?.abort())
  }

  readonly send: SendReplica = async ({ block, to, next, offset, needed, onAck, ...stream }) => {
    const { transport, store } = this.#ports
    const { body, signal } = stream
    if (to === transport.self) return [this.#own(await store.write(block.blockId, body, { signal }))]
    const options = { ...stream, timeoutMs: this.#options.blockWriteTimeoutMs }
    if (next === undefined) {
      const { bytes, sha256 } = (await transport.call(to, blockWrite, block, options)).head
      return [{ peer: to, bytes, sha256 }]
    }
    const key = `${block.blockId} ${to}`
    this.#onAcks.set(key, onAck)
    try {
      return (await transport.call(to, blockPipe, { ...block, offset, next, needed }, options)).head.replicas
    } finally {
      this.#onAcks.delete(key)
    }
  };

  [Symbol.dispose](): void {
    for (const hop of this.#hops.values()) hop.abort()
  }

  async #pipe(incoming: Incoming<PipeRequest>): Promise<ReplicaOutcome[]> {
    const { head } = incoming
    const { store } = this.#ports
    this.#checkLease(head)
    if (!this.#hops.has(head.blockId) && store.has(head.blockId)) {
      // The predecessor failed after the last byte. The sender contacts the downstream peers itself.
      const stored = await store.stat(head.blockId)
      if (stored === undefined) throw bytesMissing(head)
      return [this.#own(stored)]
    }
    const hop = this.#hops.get(head.blockId) ?? this.#open(head)
    this.#endWait(hop)
    try {
      return await hop.receive(incoming)
    } finally {
      if (!hop.hasUpstream && this.#hops.get(head.blockId) === hop) this.#wait(hop)
    }
  }

  #open(head: PipeRequest): PipelineHop {
    const { transport } = this.#ports
    if (head.offset > 0) throw bytesMissing(head)
    if (new Set([transport.self, ...head.next]).size <= head.next.length)
      throw new ShoalError('BAD_MESSAGE', { type: blockPipe.name, reason: 'it names a peer twice' })
    const hop = new PipelineHop(head, transport, this.#options, this.send)
    this.#hops.set(head.blockId, hop)
    void hop.settled.then(() => {
      this.#hops.delete(head.blockId)
      this.#endWait(hop)
    })
    return hop
  }

  #wait(hop: PipelineHop): void {
    this.#endWait(hop)
    this.#waiting.set(
      hop,
      adaptiveTimeout(() => hop.abort(), this.#options.ackTimeoutMs),
    )
    const [oldest] = this.#waiting.keys()
    if (oldest === undefined || this.#waiting.size <= WAITING_MAX) return
    this.#endWait(oldest)
    oldest.abort()
  }

  #endWait(hop: PipelineHop): void {
    this.#waiting.get(hop)?.clear()
    this.#waiting.delete(hop)
  }

  #own({ sizeBytes, sha256 }: StoredBlock): ReplicaOutcome {
    return { peer: this.#ports.transport.self, bytes: sizeBytes, sha256 }
  }

  #checkLease({ blockId, path, leaseIndex }: BlockFence): void {
    // A lagging peer cannot know the lease yet. The orphan collector removes any block that it accepts wrongly.
    if (this.#ports.appliedIndex() < leaseIndex || unleasedIndexOf(blockId) !== undefined) return
    const fileId = asFileId(parseBlockId(blockId)?.fileId ?? '')
    if (this.#ports.namespace().hasLease(fileId)) return
    throw new ShoalError(
      'LEASE_LOST',
      { path },
      `the write of ${path} was given up or committed; write it again`,
    )
  }
}
