import { raceAbort, ShoalError, type Incoming, type PeerId, type Transport } from '../../base/index.ts'
import type { FileOptions } from '../config.ts'
import { ACK_BYTES, blockAck, type PipeRequest, type ReplicaOutcome } from '../messages/block-messages.ts'
import { Replicator, type SendReplica } from './replicator.ts'

/** An upstream request that carries the block's bytes. */
interface Upstream {
  from: PeerId
  ackedBytes: number
  onProgress: () => void
}

/**
 * One owner's stage in a write pipeline: stores the bytes, forwards them, and acknowledges them upstream. It outlives a
 * request, because another peer resumes if the predecessor fails. All requests carry the same bytes, so it takes each
 * byte from whichever delivers it first, and need not track its predecessor.
 */
export class PipelineHop {
  readonly #transport: Transport
  readonly #head: PipeRequest
  readonly #replicator: Replicator
  readonly #upstreams = new Set<Upstream>()

  constructor(head: PipeRequest, transport: Transport, options: FileOptions, send: SendReplica) {
    const { blockId, path, leaseIndex, next, needed } = head
    this.#transport = transport
    this.#head = head
    this.#replicator = new Replicator({
      block: { blockId, path, leaseIndex },
      options,
      send,
      needed,
      prefixBytes: 0,
      onProgress: () => this.#onProgress(),
      onAck: () => this.#acknowledge(),
    })
    this.#replicator.add([transport.self])
    this.#replicator.add(next, true)
  }

  get settled(): Promise<ReplicaOutcome[]> {
    return this.#replicator.settled
  }

  get hasUpstream(): boolean {
    return this.#upstreams.size > 0
  }

  /** Consumes a request's bytes. Resolves with the outcomes of this and the downstream replicas. */
  async receive(incoming: Incoming<PipeRequest>): Promise<ReplicaOutcome[]> {
    const { from, head, signal, onProgress } = incoming
    if (head.offset > this.#replicator.bytes) throw bytesMissing(head)
    const upstream = { from, ackedBytes: 0, onProgress }
    this.#upstreams.add(upstream)
    try {
      this.#acknowledge()
      await raceAbort(Promise.race([this.#take(incoming), this.settled]), signal)
      return await raceAbort(this.settled, signal)
    } finally {
      this.#upstreams.delete(upstream)
    }
  }

  abort(): void {
    this.#replicator.abort(new ShoalError('CANCELLED', { what: `the write of ${this.#head.blockId}` }))
  }

  async #take({ head, body, signal, onProgress }: Incoming<PipeRequest>): Promise<void> {
    let at = head.offset
    for await (const chunk of body) {
      onProgress()
      const knownBytes = this.#replicator.bytes - at
      at += chunk.length
      if (knownBytes < chunk.length) await this.#replicator.write(chunk.subarray(knownBytes))
    }
    // A body also ends when its request is cancelled.
    signal.throwIfAborted()
    this.#replicator.end()
  }

  #onProgress(): void {
    for (const upstream of this.#upstreams) upstream.onProgress()
  }

  #acknowledge(): void {
    const { ackedBytes } = this.#replicator
    const bytes = ackedBytes - (ackedBytes % ACK_BYTES)
    for (const upstream of this.#upstreams) {
      if (bytes <= upstream.ackedBytes) continue
      upstream.ackedBytes = bytes
      this.#transport.send(upstream.from, blockAck, { blockId: this.#head.blockId, bytes })
    }
  }
}

export function bytesMissing({ blockId, offset }: PipeRequest): ShoalError {
  const message = `block ${blockId} cannot resume at byte ${offset}: the bytes before it are not here`
  return new ShoalError('NOT_FOUND', { path: blockId }, message)
}
