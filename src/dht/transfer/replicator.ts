import {
  invariant,
  pushAll,
  ShoalError,
  slowdown,
  toWire,
  type BlockId,
  type PeerId,
} from '../../base/index.ts'
import { SMALL_BLOCK_BYTES, type FileOptions } from '../config.ts'
import { ACK_BYTES, type ReplicaOutcome } from '../messages/block-messages.ts'
import { Tee } from './tee.ts'

/** Names a block that is being written, and the lease that fences it. */
export interface BlockFence {
  blockId: BlockId
  path: string
  /** Log index at which the lease was granted. */
  leaseIndex: number
}

/** One stream of a block: to this peer's disk, to one other peer, or into a pipeline. */
export interface ReplicaStream {
  block: BlockFence
  to: PeerId
  /** The peers that `to` forwards to. Absent when it is not part of a pipeline. */
  next: PeerId[] | undefined
  /** The block offset at which the body starts. */
  offset: number
  /** How many of these peers must store the block. */
  needed: number
  body: AsyncIterable<Uint8Array>
  signal: AbortSignal
  onProgress: () => void
  /** Called when every surviving peer of the pipeline has received `bytes`. */
  onAck: (bytes: number) => void
}

/** Resolves when the stream's peers have synced the block or failed. The result may omit some of them. */
export type SendReplica = (stream: ReplicaStream) => Promise<ReplicaOutcome[]>

export interface ReplicatorParts {
  block: BlockFence
  options: FileOptions
  send: SendReplica
  /** The minimum number of replicas. Peers that are needed to reach it get a longer timeout. */
  needed: number
  /** The whole block is buffered up to this size, so that `add` can replay it from the start. */
  prefixBytes: number
  onProgress: () => void
  /** Called when `ackedBytes` may have grown. */
  onAck?: () => void
  /**
   * Called for each replica that is lost. It may `add` another.
   * @param isReported true when another peer of the pipeline met the failure
   */
  onFailed?: (failure: ReplicaFailure, isReported: boolean) => void
}

export type StoredReplica = Extract<ReplicaOutcome, { sha256: string }>
export type ReplicaFailure = Exclude<ReplicaOutcome, StoredReplica>

interface Route {
  peers: PeerId[]
  isPipeline: boolean
  controller: AbortController
  takenBytes: number
  ackedBytes: number
  /** How long it has had work and made no progress. */
  stalledMs: number
}

const REASON_CHARS_MAX = 1_000
/** Stall checks per shortest timeout. */
const CHECKS = 4

/**
 * Streams one block to its replicas, at the writer and at each peer of the pipeline. It buffers unacknowledged bytes
 * for pipeline recovery: if the next peer fails or stalls, the rest resume from there. A replica that is making
 * progress is never dropped.
 */
export class Replicator {
  readonly #parts: ReplicatorParts
  readonly #tee = new Tee()
  readonly #routes = new Set<Route>()
  readonly #outcomes: ReplicaOutcome[] = []
  readonly #settled = Promise.withResolvers<ReplicaOutcome[]>()
  #drained: PromiseWithResolvers<void> | undefined
  #timer: NodeJS.Timeout | undefined
  #isOver = false

  constructor(parts: ReplicatorParts) {
    this.#parts = parts
  }

  /** Resolves once no replica is in flight, which happens early if all fail. */
  get settled(): Promise<ReplicaOutcome[]> {
    return this.#settled.promise
  }

  get bytes(): number {
    return this.#tee.bytes
  }

  /** The bytes that every replica in flight has received. */
  get ackedBytes(): number {
    let bytes = this.#routes.size === 0 ? 0 : Infinity
    for (const route of this.#routes) bytes = Math.min(bytes, route.ackedBytes)
    return bytes
  }

  /** Replicas that are stored or in progress, as far as is known here. */
  get live(): number {
    let count = this.#stored
    for (const route of this.#routes) count += route.peers.length
    return count
  }

  /** True while the buffer still starts at the block's first byte. */
  get isReplayable(): boolean {
    return this.#tee.start === 0 && !this.#isOver
  }

  /** The buffered bytes: the whole block so far while `isReplayable`. */
  get chunks(): readonly Uint8Array[] {
    return this.#tee.whole().chunks
  }

  /** Begins replicas on these peers. Several of them must be a pipeline. */
  add(peers: PeerId[], isPipeline = false): void {
    const { block, send, needed, options } = this.#parts
    const [to, ...next] = peers
    if (to === undefined || this.#isOver) return
    const tee = this.#tee
    const offset = tee.start
    invariant(offset === 0 || isPipeline, 'only a pipeline is resumed')
    const isWhole = tee.isEnded && tee.bytes <= SMALL_BLOCK_BYTES
    const controller = new AbortController()
    const { signal } = controller
    const takenBytes = isWhole ? tee.bytes : offset
    const route: Route = { peers, isPipeline, controller, takenBytes, ackedBytes: offset, stalledMs: 0 }
    const onProgress = (): void => {
      route.stalledMs = 0
      this.#parts.onProgress()
    }
    const onAck = (bytes: number): void => {
      route.ackedBytes = Math.max(route.ackedBytes, Math.min(bytes, tee.bytes))
      onProgress()
      this.#onAcked()
    }
    const onTake = (bytes: number): void => {
      route.takenBytes = bytes
      if (!isPipeline) onAck(bytes)
    }
    const body = isWhole ? tee.whole() : tee.read(signal, onTake)
    const share = Math.max(1, needed - this.live)
    this.#routes.add(route)
    const rest = isPipeline ? next : undefined
    send({ block, to, next: rest, offset, needed: share, body, signal, onProgress, onAck }).then(
      outcomes => this.#onEnded(route, outcomes),
      (error: unknown) => this.#onEnded(route, [failureOf(to, error)]),
    )
    const everyMs = Math.min(options.replicaStallMs, options.lateReplicaMs, options.ackTimeoutMs) / CHECKS
    this.#timer ??= setInterval(() => this.#dropStalled(everyMs / slowdown()), everyMs)
  }

  /** Resolves when the buffer can accept more (backpressure). The chunk must not be modified afterwards. */
  async write(chunk: Uint8Array): Promise<void> {
    if (this.#isOver) return
    this.#tee.push(chunk)
    while (this.#isFull()) await (this.#drained ??= Promise.withResolvers()).promise
  }

  end(): void {
    this.#tee.end()
  }

  abort(error: Error): void {
    for (const { peers, isPipeline, controller } of this.#routes) {
      controller.abort(error)
      // A pipeline gets no outcome: if only this peer is stopping, its predecessor takes the pipeline over.
      if (!isPipeline)
        pushAll(
          this.#outcomes,
          peers.map(peer => failureOf(peer, error)),
        )
    }
    this.#routes.clear()
    this.#settle()
  }

  get #stored(): number {
    return this.#outcomes.filter(outcome => 'sha256' in outcome).length
  }

  /** A pipeline acknowledges only multiples of `ACK_BYTES`, so it must be sent that much whatever the options say. */
  #isFull(): boolean {
    const { replayBytes, replicaQueueBytes } = this.#parts.options
    for (const { isPipeline, ackedBytes } of this.#routes) {
      if (this.bytes - ackedBytes >= (isPipeline ? replayBytes + ACK_BYTES : replicaQueueBytes)) return true
    }
    return false
  }

  #onAcked(): void {
    // A resumed pipeline acknowledges bytes that it had before they are sent again.
    let offset = this.ackedBytes
    for (const { takenBytes } of this.#routes) offset = Math.min(offset, takenBytes)
    if (this.bytes > this.#parts.prefixBytes) this.#tee.release(offset)
    this.#wake()
    this.#parts.onAck?.()
  }

  #onEnded(route: Route, reported: readonly ReplicaOutcome[]): void {
    if (!this.#routes.delete(route)) return
    const [first] = route.peers
    const outcomes = route.peers.flatMap(peer => reported.find(outcome => outcome.peer === peer) ?? [])
    if (first !== undefined && outcomes[0]?.peer !== first)
      outcomes.unshift({ peer: first, code: 'BAD_MESSAGE', reason: 'its reply says nothing of its replica' })
    pushAll(this.#outcomes, outcomes)
    for (const other of this.#routes) other.stalledMs = 0
    // Pipeline recovery: the downstream peers have all acknowledged bytes, and are waiting for the rest.
    const rest = route.peers.filter(peer => !outcomes.some(outcome => outcome.peer === peer))
    this.add(rest, true)
    for (const outcome of outcomes) {
      if ('code' in outcome) this.#parts.onFailed?.(outcome, outcome.peer !== first)
    }
    this.#parts.onProgress()
    if (this.#routes.size === 0) this.#settle()
    else this.#onAcked()
  }

  /** Counts timer ticks rather than elapsed time, so that a local pause or overload is not blamed on other peers. */
  #dropStalled(elapsedMs: number): void {
    for (const route of this.#routes) {
      const dueBytes = route.isPipeline ? this.bytes - (this.bytes % ACK_BYTES) : this.bytes
      route.stalledMs = this.#tee.isEnded || route.ackedBytes < dueBytes ? route.stalledMs + elapsedMs : 0
    }
    const route = this.#routes.values().find(each => each.stalledMs > this.#stallTimeoutMs(each))
    if (route === undefined) return
    const timeoutMs = this.#stallTimeoutMs(route)
    const what = `a replica of ${this.#parts.block.blockId}`
    const error = new ShoalError('TIMEOUT', { what, timeoutMs }, `it made no progress for ${timeoutMs} ms`)
    route.controller.abort(error)
    this.#onEnded(
      route,
      route.peers.slice(0, 1).map(peer => failureOf(peer, error)),
    )
  }

  /** The timeout scales with the pipeline's length, so that a stalled peer's direct predecessor acts first. */
  #stallTimeoutMs(route: Route): number {
    const { needed, options } = this.#parts
    const { length } = route.peers
    if (this.#stored >= needed) return options.lateReplicaMs * length
    const isSyncing = this.#tee.isEnded && route.takenBytes === this.bytes
    // If all routes stall, the fault may be local, and no route is delaying another.
    const isGeneral = this.#routes.size > 1 && this.#routes.values().every(({ stalledMs }) => stalledMs > 0)
    const stallMs = options.replicaStallMs * length
    return isSyncing || isGeneral || this.live <= needed ? Math.max(options.ackTimeoutMs, stallMs) : stallMs
  }

  #settle(): void {
    this.#isOver = true
    clearInterval(this.#timer)
    this.#tee.release(Infinity)
    this.#wake()
    this.#settled.resolve(this.#outcomes)
  }

  #wake(): void {
    this.#drained?.resolve()
    this.#drained = undefined
  }
}

export function failureOf(peer: PeerId, error: unknown): ReplicaFailure {
  const { code, message } = toWire(error)
  return { peer, code, reason: message.slice(0, REASON_CHARS_MAX) }
}
