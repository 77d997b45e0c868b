import { ShoalError, type PeerId, type Transport } from '../../base/index.ts'
import type { FileOptions } from '../config.ts'
import { livePermanentPeers, type FileServicePorts } from '../file-ports.ts'
import type { ReadCounts } from '../transfer/hedge-policy.ts'
import {
  blockCheck,
  blockHealth,
  DAMAGED_MAX,
  meshBlockHealth,
  type MeshHealth,
  type StoreHealth,
  type ReplicaVerdict,
} from '../messages/block-messages.ts'
import type { BlockStatus } from '../namespace-types.ts'
import { ReplicaRepairer, type PullReplica } from './replica-repairer.ts'
import { Scrubber } from './scrubber.ts'
import { SlotAudit } from './slot-audit.ts'

/** A peer that does not report its health within this time counts as unresponsive. */
const HEALTH_TIMEOUT_MS = 2_000

/** Maintains this peer's replicas through the scrub, the audit and readers' reports, and reports their health. */
export class BlockHealth implements AsyncDisposable {
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #reads: () => ReadCounts
  readonly repairer: ReplicaRepairer
  readonly scrubber: Scrubber
  readonly audit: SlotAudit
  /** Pending checks requested by this peer's readers, keyed by block and peer. */
  readonly #asked = new Set<string>()

  constructor(ports: FileServicePorts, options: FileOptions, pull: PullReplica, reads: () => ReadCounts) {
    this.#ports = ports
    this.#options = options
    this.#reads = reads
    this.repairer = new ReplicaRepairer(ports, options, pull)
    this.scrubber = new Scrubber(ports, options, this.repairer)
    this.audit = new SlotAudit(ports, options, this.repairer)
  }

  register(transport: Transport): void {
    transport.handle(blockCheck, async ({ head: { blockId }, signal, onProgress }) => {
      // The block may be newer than this peer's state. Without a quorum, the checksums are still verified.
      if (this.repairer.recordOf(blockId) === undefined)
        await this.#ports.readBarrier({ signal }).catch(() => undefined)
      if (this.repairer.busy && !this.repairer.isRepairing(blockId)) {
        throw new ShoalError('BUSY', { what: 'checks of replicas', limit: this.#options.mendsMax })
      }
      return this.repairer.check(blockId, { signal, onProgress, pace: async () => onProgress() })
    })
    transport.handle(blockHealth, () => this.status())
    transport.handle(meshBlockHealth, ({ signal }) => this.ofMesh(signal))
  }

  start(): void {
    // Until the log is applied, a corrupt replica would pass for one that no file needs.
    void this.audit.start().then(() => this.scrubber.start())
  }

  /** Asks a holder to check a replica that a reader found bad. Best effort: the scrub and the audit catch the rest. */
  reportBad(peer: PeerId, block: BlockStatus): void {
    const key = `${block.blockId} ${peer}`
    // A peer that the log does not list as a holder is not expected to have the block.
    if (!block.holders.includes(peer) || this.#asked.has(key) || this.#asked.size >= this.#options.mendsMax)
      return
    this.#asked.add(key)
    const { log } = this.#ports
    const { blockId } = block
    log.warn({ block: blockId, peer }, 'a replica seems bad; asking its peer to check it')
    this.ask(peer, block)
      .then(
        verdict => log.info({ block: blockId, peer, ...verdict }, 'a replica that seemed bad was checked'),
        (error: unknown) =>
          log.warn({ block: blockId, peer, reason: String(error) }, 'a bad replica stays for now'),
      )
      .finally(() => this.#asked.delete(key))
  }

  /** Asks a peer, possibly this one, to check its replica. */
  async ask(
    peer: PeerId,
    { blockId }: Pick<BlockStatus, 'blockId'>,
    signal?: AbortSignal,
  ): Promise<ReplicaVerdict> {
    const { transport } = this.#ports
    if (peer === transport.self) return this.repairer.check(blockId, { signal })
    const timeoutMs = this.#options.copyTimeoutMs
    return (await transport.call(peer, blockCheck, { blockId }, { timeoutMs, signal })).head
  }

  /** The health of this peer's store. Only the free space needs disk access. */
  async status(): Promise<StoreHealth> {
    const { store } = this.#ports
    const usage = await store
      .usage()
      .catch(() => ({ blocks: store.list().length, usedBytes: 0, freeBytes: 0 }))
    const { oldestMs, ...scrub } = this.scrubber.status()
    const damaged = this.repairer.damaged()
    const { failure } = store
    const { last } = this.audit
    return {
      ...usage,
      ...(failure !== undefined && { failure: failure.message.slice(0, 1_000) }),
      ...this.repairer.counts,
      damagedCount: damaged.length,
      damaged: damaged.slice(0, DAMAGED_MAX),
      quarantined: store.quarantined().length,
      scrub: { ...scrub, ...(oldestMs !== undefined && { oldestAgeMs: Date.now() - oldestMs }) },
      ...(last !== undefined && { audit: last }),
      reads: this.#reads(),
    }
  }

  /** Collects the store health of all live permanent peers. */
  async ofMesh(signal?: AbortSignal): Promise<MeshHealth> {
    const { transport } = this.#ports
    const peers = await Promise.all(
      livePermanentPeers(this.#ports).map(async peerId => {
        const named = { peer: peerId, name: this.#ports.nameOf(peerId) }
        try {
          if (peerId === transport.self) return { ...named, health: await this.status() }
          const options = { timeoutMs: HEALTH_TIMEOUT_MS, signal }
          return { ...named, health: (await transport.call(peerId, blockHealth, {}, options)).head }
        } catch {
          return named
        }
      }),
    )
    return { peers }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.audit[Symbol.asyncDispose]()
    await this.scrubber[Symbol.asyncDispose]()
  }
}
