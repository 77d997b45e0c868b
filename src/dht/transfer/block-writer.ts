import {
  raceAbort,
  ShoalError,
  withStallTimeout,
  type BlockId,
  type FileId,
  type PeerId,
} from '../../base/index.ts'
import { SMALL_BLOCK_BYTES, type FileOptions } from '../config.ts'
import { replicaTargets, type FileServicePorts } from '../file-ports.ts'
import { blockAbort } from '../messages/block-messages.ts'
import { Rendezvous, slotOf } from '../slots/ring.ts'
import { DeferredChecksums } from '../store/stream-checksums.ts'
import type { BlockService } from './block-service.ts'
import { pipelineOrder } from './pipeline-order.ts'
import {
  failureOf,
  Replicator,
  type BlockFence,
  type ReplicaFailure,
  type SendReplica,
  type StoredReplica,
} from './replicator.ts'

/** Minimum replicas for a write to succeed, if there are that many peers: one disk may fail at any time. */
export const ACKS_MIN = 2

export interface BlockPlan extends BlockFence {
  fileId: FileId
  index: number
  replication: number
  /** Called while replicas make progress. */
  onProgress?: (() => void) | undefined
  /** Returns the hash of the complete block, if the producer of its bytes computes it. */
  sha256?: () => string
}

/** The ways in which a replica gets to a peer's disk. */
export interface ReplicaSink {
  send: SendReplica
  askToCopy: BlockService['askToCopy']
}

export interface WrittenBlock {
  blockId: BlockId
  sizeBytes: number
  sha256: string
  /** Peers that have it on disk, in the order of the slot's owners. */
  holders: PeerId[]
  /** True when fewer acknowledged than were wanted. */
  degraded: boolean
  /** Names of the peers whose disks were too full for it. */
  fullDisks: string[]
}

/**
 * Writes one block to the owners of its slot while its bytes come in: to this peer's disk if it is an owner, and through a
 * pipeline of the others. A small block goes to each owner directly. When too few owners remain, other peers take their
 * place. When that fails too it throws UNDER_REPLICATED, and the orphan collector deletes what was stored.
 */
export class BlockWriter {
  readonly #plan: BlockPlan
  readonly #options: FileOptions
  readonly #ports: FileServicePorts
  readonly #sink: ReplicaSink
  readonly #replicator: Replicator
  readonly #targets: PeerId[]
  /** Peers that could take the place of an owner, best first. */
  readonly #spares: PeerId[]
  readonly #wanted: number
  readonly #required: number
  /** A spare is used while there are fewer replicas than this. */
  #enough: number
  readonly #failures: ReplicaFailure[] = []
  /** Absent when this peer's own store computes the hash of the very same bytes. */
  #hash: DeferredChecksums | undefined
  #isStarted = false
  #pipeline: PeerId[] = []

  constructor(plan: BlockPlan, options: FileOptions, ports: FileServicePorts, sink: ReplicaSink) {
    this.#plan = plan
    this.#options = options
    this.#ports = ports
    this.#sink = sink
    const { slotCount } = ports.slots()
    const slot = slotOf(plan.fileId, plan.index, slotCount)
    const alive = ports.peers().filter(peer => peer.weight > 0 && ports.isAlive(peer.peerId))
    const targets = replicaTargets(ports, slot, plan.replication)
    this.#targets = targets.filter(peer => ports.isAlive(peer))
    this.#spares = new Rendezvous()
      .order(
        slot,
        alive.filter(peer => !targets.includes(peer.peerId)),
      )
      .map(peer => peer.peerId)
    this.#wanted = Math.min(plan.replication, Math.max(targets.length, 1))
    this.#required = Math.max(
      1,
      Math.min(ACKS_MIN, plan.replication, this.#targets.length + this.#spares.length),
    )
    this.#enough = this.#required
    const isHashed = plan.sha256 !== undefined || this.#targets.includes(ports.transport.self)
    this.#hash = isHashed ? undefined : new DeferredChecksums({ withCrcs: false })
    const { blockId, path, leaseIndex } = plan
    this.#replicator = new Replicator({
      block: { blockId, path, leaseIndex },
      options,
      send: sink.send,
      needed: this.#required,
      prefixBytes: Math.max(options.replayBytes, SMALL_BLOCK_BYTES),
      onProgress: () => plan.onProgress?.(),
      onFailed: (failure, isReported) => this.#onFailed(failure, isReported),
    })
  }

  /** No other peer needs the bytes, unless this one's disk refuses them. */
  get isLocalOnly(): boolean {
    const [first, ...others] = this.#targets
    return (
      first === this.#ports.transport.self &&
      others.length === 0 &&
      this.#wanted === 1 &&
      this.#required === 1
    )
  }

  /** Resolves when every owner can accept more (backpressure). The chunk must not be modified afterwards. */
  async write(chunk: Uint8Array): Promise<void> {
    this.#hash?.push(chunk)
    if (this.#replicator.bytes + chunk.length > SMALL_BLOCK_BYTES) this.#start({ isSmall: false })
    await this.#replicator.write(chunk)
    const { live } = this.#replicator
    if (this.#isStarted && (live === 0 || live + this.#spares.length < this.#required))
      throw this.#underReplicated(0)
    await this.#hash?.drain()
  }

  /** Ends the block, and waits for every owner that is making progress. */
  async finish(signal: AbortSignal): Promise<WrittenBlock> {
    const replicator = this.#replicator
    try {
      signal.throwIfAborted()
      replicator.end()
      this.#start({ isSmall: true })
      if (replicator.live === 0) throw this.#underReplicated(0)
      const outcomes = await raceAbort(replicator.settled, signal)
      const { sha256, holders } = await this.#verified(outcomes.filter(outcome => 'sha256' in outcome))
      await this.#copyToSpares(sha256, holders, signal)
      if (holders.length < this.#required) throw this.#underReplicated(holders.length)
      const order = new Map(this.#targets.map((peer, position) => [peer, position]))
      holders.sort((a, b) => (order.get(a) ?? order.size) - (order.get(b) ?? order.size))
      const { blockId } = this.#plan
      const degraded = holders.length < this.#wanted
      return { blockId, sizeBytes: replicator.bytes, sha256, holders, degraded, fullDisks: this.#fullDisks() }
    } catch (error) {
      this.abort(new ShoalError('CANCELLED', { what: `the write of ${this.#plan.blockId}` }))
      throw error
    }
  }

  abort(error: Error): void {
    this.#replicator.abort(error)
    this.#hash?.[Symbol.dispose]()
    // Otherwise the pipeline's peers would wait for its recovery.
    for (const peer of this.#pipeline.splice(0))
      this.#ports.transport.send(peer, blockAbort, { blockId: this.#plan.blockId })
  }

  #start({ isSmall }: { isSmall: boolean }): void {
    if (this.#isStarted) return
    this.#isStarted = true
    const others = this.#targets.filter(peer => peer !== this.#ports.transport.self)
    if (!isSmall && others.length > 1) this.#pipeline = pipelineOrder(this.#ports, others)
    for (const peer of this.#targets) if (!this.#pipeline.includes(peer)) this.#replicator.add([peer])
    this.#replicator.add([...this.#pipeline], true)
    this.#replayToSpares()
  }

  #onFailed(failure: ReplicaFailure, isReported: boolean): void {
    const { peer, code } = failure
    this.#recordFailure(failure)
    if (peer === this.#ports.transport.self) this.#hashLocally()
    // An owner that only its neighbour in the pipeline cannot reach gets the block another way.
    const { transport } = this.#ports
    const mayConnect = transport.linkTo(peer) !== undefined || transport.isUnreachable?.(peer) === false
    const isReachable = isReported && code === 'UNREACHABLE' && mayConnect
    if (isReachable) this.#spares.unshift(peer)
    // An owner whose disk refused the block will not get it from repair either.
    if (isReachable || code === 'DISK_FULL' || code === 'DISK_FAILED')
      this.#enough = Math.max(this.#wanted, this.#required)
    this.#replayToSpares()
  }

  /** Replaces the failed local store's hash. Agreement within a pipeline proves little, as all copy its first peer. */
  #hashLocally(): void {
    if (this.#hash !== undefined || this.#plan.sha256 !== undefined || !this.#replicator.isReplayable) return
    this.#hash = new DeferredChecksums({ withCrcs: false })
    for (const chunk of this.#replicator.chunks) this.#hash.push(chunk)
  }

  #recordFailure(failure: ReplicaFailure): void {
    const { peer, reason } = failure
    this.#failures.push(failure)
    this.#ports.log.warn(
      { block: this.#plan.blockId, peer, reason },
      'an owner did not take its replica; going on without it',
    )
  }

  #replayToSpares(): void {
    while (this.#replicator.live < this.#enough && this.#replicator.isReplayable) {
      const spare = this.#spares.shift()
      if (spare === undefined) return
      this.#replicator.add([spare])
    }
  }

  /** The block's start is no longer buffered, so spares fetch it from `holders`, and are added to that list. */
  async #copyToSpares(sha256: string, holders: PeerId[], signal: AbortSignal): Promise<void> {
    const { blockId } = this.#plan
    // Several peers of a pipeline may each have dropped a stalled replica, relying on the others.
    const stalled = this.#failures.flatMap(({ peer, code }) =>
      code === 'TIMEOUT' && this.#pipeline.length > 0 ? [peer] : [],
    )
    for (const peer of new Set([...this.#spares, ...stalled])) {
      if (holders.length >= (stalled.includes(peer) ? this.#required : this.#enough)) return
      if (!this.#ports.isAlive(peer)) continue
      using stall = withStallTimeout(`a copy of block ${blockId}`, this.#options.ackTimeoutMs, signal)
      const onProgress = (): void => {
        stall.onProgress()
        this.#plan.onProgress?.()
      }
      const request = { blockId, bytes: this.#replicator.bytes, sha256, from: [...holders], urgent: true }
      try {
        await this.#sink.askToCopy(peer, request, { signal: stall, onProgress })
        holders.push(peer)
      } catch (error) {
        signal.throwIfAborted()
        this.#recordFailure(failureOf(peer, error))
      }
    }
  }

  /** The block's hash, and the peers whose replicas match it. */
  async #verified(replicas: readonly StoredReplica[]): Promise<{ sha256: string; holders: PeerId[] }> {
    const own = replicas.find(({ peer }) => peer === this.#ports.transport.self)
    const truth = this.#plan.sha256?.() ?? (await this.#hash?.finish())?.sha256 ?? own?.sha256
    const sha256 = truth ?? replicas[0]?.sha256
    const good = replicas.filter(each => each.sha256 === sha256 && each.bytes === this.#replicator.bytes)
    // Without a local hash, conflicting replies cannot be resolved.
    const contradictory = truth === undefined && good.length < replicas.length
    if (sha256 === undefined || good.length === 0 || contradictory) throw this.#underReplicated(0)
    return { sha256, holders: good.map(({ peer }) => peer) }
  }

  #fullDisks(): string[] {
    return this.#failures.flatMap(({ peer, code }) =>
      code === 'DISK_FULL' ? [this.#ports.nameOf(peer)] : [],
    )
  }

  #underReplicated(acks: number): ShoalError {
    const { path, index } = this.#plan
    const reasons = this.#failures.map(({ peer, reason }) => `${this.#ports.nameOf(peer)}: ${reason}`)
    const why = reasons.join('; ') || 'too few peers are alive'
    const advice = this.#fullDisks().length === 0 ? 'try again' : 'free some space there, or start more peers'
    return new ShoalError(
      'UNDER_REPLICATED',
      { path, acks, wanted: this.#required },
      `partition ${index} of ${path} reached ${acks} of at least ${this.#required} peers (${why}); nothing is visible; ${advice}`,
    )
  }
}
