import { createHash, type Hash } from 'node:crypto'
import {
  hasCode,
  raceAbort,
  ShoalError,
  withDeadline,
  type BlockId,
  type FileId,
  type PeerId,
  type WholeBody,
} from '../../base/index.ts'
import type { FileOptions } from '../config.ts'
import { replicaTargets, type FileServicePorts } from '../file-ports.ts'
import { Rendezvous, slotOf } from '../slots/ring.ts'
import { Tee, type TeeBranch } from './tee.ts'

/** Copies that a block must have before it counts, when there are as many peers: one disk may die at any time. */
const ACKS_MIN = 2

export interface BlockPlan {
  path: string
  fileId: FileId
  index: number
  blockId: BlockId
  /** Log index at which the lease was granted: the fence of the writes. */
  leaseIndex: number
  /** Copies wanted. */
  replication: number
}

/** What an owner says of the replica that it wrote and synced. */
export interface ReplicaAck {
  bytes: number
  sha256: string
}

/** Brings one replica to a peer's disk; resolves when it is durable there. */
export type ReplicaSink = (
  peer: PeerId,
  plan: BlockPlan,
  body: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
) => Promise<ReplicaAck>

export interface WrittenBlock {
  blockId: BlockId
  sizeBytes: number
  sha256: string
  /** Peers that have it on disk, in the order of the slot's owners. */
  holders: PeerId[]
  /** True when fewer acknowledged than were wanted. */
  degraded: boolean
  /** Names of peers whose disks had no room for it. */
  fullDisks: string[]
}

interface Replica {
  branch: TeeBranch | undefined
  controller: AbortController
  ack?: ReplicaAck
}

/**
 * Writes one block to all owners of its slot at once, while its bytes come in. The writer goes on without an owner that
 * fails or stands still, as long as enough others remain; while it still has the block's first bytes, another peer
 * takes the place of that owner. With too few owners left it fails with UNDER_REPLICATED, and the orphan collector
 * deletes what they have.
 */
export class BlockWriter {
  readonly #plan: BlockPlan
  readonly #options: FileOptions
  readonly #ports: FileServicePorts
  readonly #sink: ReplicaSink
  readonly #tee: Tee
  readonly #whole: WholeBody | undefined
  readonly #targets: PeerId[]
  /** Peers that could take the place of an owner, best first. */
  readonly #spares: PeerId[]
  readonly #wanted: number
  readonly #required: number
  /** Running and acknowledged replicas; failed ones are taken out. */
  readonly #replicas = new Map<PeerId, Replica>()
  readonly #failures: string[] = []
  readonly #fullDisks: string[] = []
  /** An owner's disk refused the block. That owner will not get its copy later either, so other peers get it. */
  #refused = false
  /** Absent when this peer's own store computes the hash of the very same bytes. */
  readonly #hash: Hash | undefined
  readonly #enough = Promise.withResolvers<void>()
  readonly #settled = Promise.withResolvers<void>()

  /** @param whole All bytes of the block, in place of calls of `write`. A small block then travels inside its request. */
  constructor(
    plan: BlockPlan,
    options: FileOptions,
    ports: FileServicePorts,
    sink: ReplicaSink,
    whole?: WholeBody,
  ) {
    this.#whole = whole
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
      .order(slot, alive)
      .map(peer => peer.peerId)
      .filter(peer => !targets.includes(peer))
    this.#wanted = Math.min(plan.replication, Math.max(targets.length, 1))
    this.#required = Math.max(
      1,
      Math.min(ACKS_MIN, plan.replication, this.#targets.length + this.#spares.length),
    )
    this.#tee = new Tee({
      queueBytes: options.replicaQueueBytes,
      replayBytes: options.replayBytes,
      stallMs: options.replicaStallMs,
    })
    this.#hash = this.#targets.includes(ports.transport.self) ? undefined : createHash('sha256')
    for (const chunk of whole?.chunks ?? []) this.#hash?.update(chunk)
    for (const peer of this.#targets) this.#start(peer)
    this.#topUp()
  }

  get bytes(): number {
    return this.#whole?.sizeBytes ?? this.#tee.bytes
  }

  /** Resolves when every owner has room for more. The chunk must not change afterwards. */
  async write(chunk: Uint8Array): Promise<void> {
    this.#throwIfTooFew()
    this.#hash?.update(chunk)
    await this.#tee.push(chunk)
    this.#throwIfTooFew()
  }

  /** The block has all its bytes. Waits for all owners, but not much longer than for enough of them. */
  async finish(signal: AbortSignal): Promise<WrittenBlock> {
    this.#tee.end()
    this.#onChange()
    try {
      using deadline = withDeadline(
        `the acknowledgements of ${this.#plan.blockId}`,
        this.#options.ackTimeoutMs,
        signal,
      )
      await raceAbort(this.#enough.promise, deadline).catch(() => signal.throwIfAborted())
      if (this.#acks().length >= this.#required) await this.#waitForLate(signal)
      return this.#result()
    } finally {
      if (this.#acks().length < this.#replicas.size)
        this.abort(new ShoalError('CANCELLED', { what: `the write of ${this.#plan.blockId}` }))
    }
  }

  /** Gives up what is still under way. */
  abort(error: Error): void {
    this.#tee.fail(error)
    for (const replica of this.#replicas.values()) {
      if (replica.ack === undefined) replica.controller.abort(error)
    }
  }

  #start(peer: PeerId): void {
    const branch = this.#whole === undefined ? this.#tee.branch() : undefined
    const body = this.#whole ?? branch
    if (body === undefined) return
    const replica: Replica = { branch, controller: new AbortController() }
    this.#replicas.set(peer, replica)
    const written = this.#sink(peer, this.#plan, body, replica.controller.signal)
    written.then(
      ack => {
        replica.ack = ack
        this.#onChange()
      },
      (error: unknown) => this.#onFailed(peer, replica, error),
    )
  }

  #onFailed(peer: PeerId, replica: Replica, error: unknown): void {
    void replica.branch?.return()
    this.#replicas.delete(peer)
    if (hasCode(error, 'DISK_FULL')) this.#fullDisks.push(this.#ports.nameOf(peer))
    this.#refused ||= hasCode(error, 'DISK_FULL') || hasCode(error, 'DISK_FAILED')
    const reason = error instanceof Error ? error.message : String(error)
    this.#failures.push(`${this.#ports.nameOf(peer)}: ${reason}`)
    this.#ports.log.warn(
      { block: this.#plan.blockId, peer, reason },
      'an owner did not take its replica; going on without it',
    )
    this.#topUp()
    this.#onChange()
  }

  #topUp(): void {
    const enough = this.#refused ? this.#wanted : this.#required
    while (this.#replicas.size < enough && this.#tee.replayable) {
      const spare = this.#spares.shift()
      if (spare === undefined) return
      this.#start(spare)
    }
  }

  #onChange(): void {
    const acks = this.#acks().length
    if (acks >= this.#required || this.#tooFew()) this.#enough.resolve()
    if (acks === this.#replicas.size) {
      this.#enough.resolve()
      this.#settled.resolve()
    }
  }

  async #waitForLate(signal: AbortSignal): Promise<void> {
    using deadline = withDeadline('the last owner', this.#options.lateReplicaMs, signal)
    await raceAbort(this.#settled.promise, deadline).catch(() => signal.throwIfAborted())
  }

  #result(): WrittenBlock {
    const sizeBytes = this.bytes
    const own = this.#replicas.get(this.#ports.transport.self)?.ack?.sha256
    const truth = this.#hash?.digest('hex') ?? own
    const acks = this.#acks()
    const sha256 = truth ?? acks[0]?.[1].sha256
    const good = acks.filter(([, ack]) => ack.sha256 === sha256 && ack.bytes === sizeBytes)
    // Without a hash of our own nobody can say which of two answers is the right one.
    const contradictory = truth === undefined && good.length < acks.length
    if (sha256 === undefined || good.length < this.#required || contradictory) {
      throw this.#underReplicated(contradictory ? 0 : good.length)
    }
    const holders = good.map(([peer]) => peer)
    const order = new Map(this.#targets.map((peer, position) => [peer, position]))
    holders.sort((a, b) => (order.get(a) ?? Infinity) - (order.get(b) ?? Infinity))
    return {
      blockId: this.#plan.blockId,
      sizeBytes,
      sha256,
      holders,
      degraded: holders.length < this.#wanted,
      fullDisks: this.#fullDisks,
    }
  }

  #acks(): [PeerId, ReplicaAck][] {
    const acks: [PeerId, ReplicaAck][] = []
    for (const [peer, { ack }] of this.#replicas) if (ack !== undefined) acks.push([peer, ack])
    return acks
  }

  #tooFew(): boolean {
    return this.#replicas.size < this.#required
  }

  #throwIfTooFew(): void {
    if (this.#tooFew()) throw this.#underReplicated(this.#acks().length)
  }

  #underReplicated(acks: number): ShoalError {
    const { path, index } = this.#plan
    const why = this.#failures.length === 0 ? 'too few peers are alive' : this.#failures.join('; ')
    const advice = this.#fullDisks.length === 0 ? 'try again' : 'make room there, or start more peers'
    return new ShoalError(
      'UNDER_REPLICATED',
      { path, acks, wanted: this.#required },
      `partition ${index} of ${path} reached ${acks} of at least ${this.#required} peers (${why}); nothing is visible; ${advice}`,
    )
  }
}
