import {
  asPeerId,
  collect,
  raceAbort,
  sleep,
  toWire,
  unpack,
  withStallTimeout,
  type Logger,
  type PeerId,
  type Transport,
} from '../../../base/index.ts'
import {
  decodePlan,
  inventory,
  inventoryBody,
  type Inventory,
  type SchedulerEvent,
} from '../../../rdd/index.ts'
import { JOB_LEADER } from '../../config.ts'

export type ExecutorJoined = Extract<SchedulerEvent, { type: 'executor-joined' }> & { peer: PeerId }

export interface ExecutorRegistryPorts {
  transport: Transport
  term: number
  /** Peers that may run tasks, this one among them. */
  livePeers(): PeerId[]
  /** Members that are not known to be down: the live peers, and those that may soon be. */
  expectedPeers(): { peerId: PeerId; name: string }[]
  /** The version that the mesh uses. */
  meshVersion(): number
  onJoined(joined: ExecutorJoined, has: Inventory): void
  onGone(peer: PeerId): void
  log: Logger
}

/** The executors that have sent their inventory in this term, since they last reconnected. */
export class ExecutorRegistry {
  readonly #ports: ExecutorRegistryPorts
  /** Executor → the newest mesh version that it supports. */
  readonly #executors = new Map<string, number>()
  readonly #registering = new Set<string>()
  readonly #begun = Promise.withResolvers<void>()
  /** True when each executor that was asked at the start of the term has replied or timed out. */
  #hasInventories = false
  readonly #inventories = Promise.withResolvers<void>()
  #isStopped = false

  constructor(ports: ExecutorRegistryPorts) {
    this.#ports = ports
  }

  /** Asks all executors for their inventory, and merges answers as they come. */
  start(onBegun: () => void): void {
    const answers = this.refresh()
    void answers.then(() => {
      this.#hasInventories = true
      this.#inventories.resolve()
    })
    void Promise.race([answers, sleep(JOB_LEADER.inventoryWaitMs)]).then(() => {
      this.#begun.resolve()
      onBegun()
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#begun.resolve()
    this.#inventories.resolve()
  }

  /**
   * Resolves when the scheduler may take the plan: when all executors have sent their inventory, or after
   * `inventoryWaitMs`. Before that, it would launch tasks that already ran under an earlier leader. A plan with cached
   * partitions waits until each inventory has arrived or stalled: otherwise those on a slow executor would be
   * recomputed, and those of a local checkpoint would count as lost.
   */
  async readyFor(planBytes: Uint8Array): Promise<void> {
    await this.#begun.promise
    if (this.#hasInventories) return
    if (decodePlan(planBytes).nodes.some(({ cached }) => cached)) await this.#inventories.promise
  }

  /** The scheduler event that lists the members whose resources are still unknown. */
  awaited(): SchedulerEvent {
    const names = this.#ports.expectedPeers().flatMap(({ peerId, name }) => (this.has(peerId) ? [] : [name]))
    return { type: 'executors-awaited', names }
  }

  /** The scheduler event with the longest round-trip time to an executor. */
  roundTrip(): SchedulerEvent {
    const { transport } = this.#ports
    const each = Array.from(this, peer => transport.linkTo(asPeerId(peer))?.rttMs ?? 0)
    return { type: 'round-trip-observed', roundTripMs: Math.max(0, ...each) }
  }

  has(peer: string): boolean {
    return this.#executors.has(peer)
  }

  [Symbol.iterator](): IterableIterator<string> {
    return this.#executors.keys()
  }

  /** Drops lost and outdated executors, and requests the inventory of unregistered live ones. */
  async refresh(): Promise<void> {
    const live = new Set<string>(this.#ports.livePeers())
    for (const [peer, version] of this.#executors)
      if (!live.has(peer) || version < this.#ports.meshVersion()) this.remove(asPeerId(peer))
    const unknown = [...live].filter(peer => !this.#executors.has(peer))
    await Promise.all(unknown.map(peer => this.#register(asPeerId(peer))))
  }

  /** The connection to an executor has closed. Its tasks go to others, unless it replies now. */
  suspect(peer: PeerId): void {
    if (!this.has(peer)) return
    this.remove(peer)
    void this.refresh()
  }

  /** Drops an executor that may be lost. The next `refresh` tries to register it again. */
  remove(peer: PeerId): void {
    this.#executors.delete(peer)
    this.#ports.onGone(peer)
  }

  async #register(peer: PeerId): Promise<void> {
    if (this.#registering.has(peer)) return
    this.#registering.add(peer)
    const { transport, term, log } = this.#ports
    try {
      const timeoutMs = JOB_LEADER.inventoryTimeoutMs
      using signal = withStallTimeout(`the inventory of ${peer}`, timeoutMs)
      const options = { timeoutMs, signal, onProgress: signal.onProgress }
      const { head, body } = await transport.call(peer, inventory, { term }, options)
      const bytes = await raceAbort(collect(body, JOB_LEADER.inventoryBytesMax), signal)
      const has = inventoryBody.parse(unpack(bytes))
      const { workers, resources, meshVersion } = head
      // An outdated peer that comes back is a member until the log tells it to end. It could not read the plans.
      if (this.#isStopped || meshVersion < this.#ports.meshVersion()) return
      this.#executors.set(peer, meshVersion)
      const name = this.#ports.expectedPeers().find(({ peerId }) => peerId === peer)?.name
      this.#ports.onJoined({ type: 'executor-joined', peer, name, workers, resources }, has)
    } catch (error) {
      log.debug({ peer, error: toWire(error) }, 'an executor did not send its inventory')
    } finally {
      this.#registering.delete(peer)
    }
  }
}
