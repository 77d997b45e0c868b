import { asFileId, hasCode, withDeadline, type BlockId } from '../../base/index.ts'
import { parseBlockId } from '../block-id.ts'
import type { BlockVerifyOptions } from '../store/block-store.ts'
import type { CopyOptions, CopyRequest } from '../transfer/block-service.ts'
import { NAMESPACE_DEFAULTS, type FileOptions } from '../config.ts'
import { accepted, livePermanentPeers, type FileServicePorts } from '../file-ports.ts'
import type { SlotBlock } from '../namespace-types.ts'
import { slotOf } from '../slots/ring.ts'
import type { ReplicaVerdict, StoreHealth } from '../messages/block-messages.ts'

type RepairCounts = Pick<StoreHealth, 'corruptFound' | 'missingFound' | 'repaired' | 'reported'>

export interface DamagedReplica {
  blockId: BlockId
  state: 'corrupt' | 'missing'
}

/** Fetches a block from the first source that can serve it, and stores it. */
export type PullReplica = (request: CopyRequest, options: CopyOptions) => Promise<unknown>

/**
 * Repairs this peer's corrupt or missing replicas. It quarantines a corrupt one and refetches the block from another
 * holder, or else reports it so that the leader re-replicates it. The last available replica stays in place, because
 * most of it may be readable.
 */
export class ReplicaRepairer {
  readonly #ports: FileServicePorts
  readonly #options: FileOptions
  readonly #pull: PullReplica
  readonly #running = new Map<BlockId, Promise<ReplicaVerdict>>()
  readonly #damaged = new Map<BlockId, DamagedReplica['state']>()
  readonly counts: RepairCounts = { corruptFound: 0, missingFound: 0, repaired: 0, reported: 0 }

  constructor(ports: FileServicePorts, options: FileOptions, pull: PullReplica) {
    this.#ports = ports
    this.#options = options
    this.#pull = pull
  }

  /** Replicas that are known to be bad and not repaired yet. */
  damaged(): DamagedReplica[] {
    return [...this.#damaged].map(([blockId, state]) => ({ blockId, state }))
  }

  isRepairing(blockId: BlockId): boolean {
    return this.#running.has(blockId)
  }

  /** True at the limit of concurrent checks. */
  get busy(): boolean {
    return this.#running.size >= this.#options.mendsMax
  }

  /**
   * Verifies the whole replica against the log, and repairs it if it is bad. Concurrent callers share one check.
   * Rejects with DISK_FAILED if the whole store has failed, or with the signal's reason.
   */
  async check(blockId: BlockId, options: BlockVerifyOptions & CopyOptions = {}): Promise<ReplicaVerdict> {
    const running = this.#running.get(blockId)
    if (running !== undefined) return running
    const check = this.#check(blockId, options)
    this.#running.set(blockId, check)
    try {
      return await check
    } finally {
      this.#running.delete(blockId)
    }
  }

  /** Reports replicas missing from this disk, so that the leader re-replicates them by its own priorities. */
  async reportMissing(blocks: readonly SlotBlock[]): Promise<void> {
    for (const { blockId } of blocks) this.#markDamaged(blockId, 'missing')
    // The namespace never drops a block's last holder, so reporting that would only fill the log.
    const others = blocks.filter(({ holders }) => holders.length > 1)
    for (let at = 0; at < others.length; at += NAMESPACE_DEFAULTS.blocksPerCommandMax) {
      await this.#report(others.slice(at, at + NAMESPACE_DEFAULTS.blocksPerCommandMax))
    }
  }

  /** Retries damaged replicas, and deletes quarantined ones that are safe elsewhere or no longer needed. */
  async retryAndRelease(signal: AbortSignal): Promise<void> {
    for (const { blockId } of this.damaged().slice(0, this.#options.mendsMax)) {
      if (!this.busy) await this.check(blockId, { signal })
    }
    for (const blockId of this.#ports.store.quarantined()) {
      signal.throwIfAborted()
      if (this.#mayRelease(blockId)) await this.#ports.store.release(blockId)
    }
  }

  /** The block's record in the namespace, from a file or an open write. */
  recordOf(blockId: BlockId): SlotBlock | undefined {
    const name = parseBlockId(blockId)
    if (name === undefined) return undefined
    const slot = slotOf(asFileId(name.fileId), name.index, this.#ports.slots().slotCount)
    return this.#ports
      .namespace()
      .blocksInSlot(slot)
      .find(block => block.blockId === blockId)
  }

  async #check(blockId: BlockId, options: BlockVerifyOptions & CopyOptions): Promise<ReplicaVerdict> {
    const found = await this.#verify(blockId, options)
    const block = this.recordOf(blockId)
    const expected = block?.holders.includes(this.#ports.transport.self) === true
    if (block === undefined || !expected) {
      this.#damaged.delete(blockId)
      return { found, now: found === 'good' ? 'good' : 'unneeded' }
    }
    if (found === 'good') {
      this.#damaged.delete(blockId)
      return { found, now: 'good' }
    }
    this.#markDamaged(blockId, found)
    return { found, now: await this.#repair(block, found, options) }
  }

  async #verify(blockId: BlockId, options: BlockVerifyOptions): Promise<ReplicaVerdict['found']> {
    const { store } = this.#ports
    if (!store.has(blockId)) return 'missing'
    try {
      const stored = await store.verify(blockId, options)
      const block = this.recordOf(blockId)
      const same =
        block === undefined || (stored.sha256 === block.sha256 && stored.sizeBytes === block.sizeBytes)
      return same ? 'good' : 'corrupt'
    } catch (error) {
      options.signal?.throwIfAborted()
      if (hasCode(error, 'CORRUPT_REPLICA')) return 'corrupt'
      if (hasCode(error, 'NOT_FOUND')) return store.has(blockId) ? 'corrupt' : 'missing'
      // An unreadable file is a corrupt replica only if the disk otherwise works.
      if (hasCode(error, 'DISK_FAILED') && (await store.probe(blockId))) return 'corrupt'
      throw error
    }
  }

  async #repair(
    block: SlotBlock,
    found: DamagedReplica['state'],
    options: CopyOptions,
  ): Promise<ReplicaVerdict['now']> {
    const { log, transport } = this.#ports
    const { blockId, sizeBytes, sha256 } = block
    const from = block.holders.filter(peer => peer !== transport.self && this.#ports.isAlive(peer))
    log.warn({ block: blockId, found, others: from.length }, 'a replica on this disk is bad')
    if (!(await this.quarantine(blockId, found, from.length))) return 'bad'
    try {
      await this.#pull({ blockId, bytes: sizeBytes, sha256, from }, options)
      this.counts.repaired++
      this.#damaged.delete(blockId)
      log.info({ block: blockId }, 'a bad replica was rewritten from another copy')
      return 'good'
    } catch (error) {
      options.signal?.throwIfAborted()
      log.warn({ block: blockId, reason: String(error) }, 'a bad replica could not be rewritten')
    }
    return (await this.#report([block])) && !this.#damaged.has(blockId) ? 'reported' : 'bad'
  }

  /**
   * Quarantines a corrupt replica. Without another holder it stays, as most of it may be readable, and this returns
   * false.
   */
  protected async quarantine(
    blockId: BlockId,
    found: DamagedReplica['state'],
    others: number,
  ): Promise<boolean> {
    if (others > 0 && found === 'corrupt') await this.#ports.store.quarantine(blockId)
    return others > 0
  }

  /** Returns false if the report could not be committed. */
  async #report(blocks: readonly SlotBlock[]): Promise<boolean> {
    const { self } = this.#ports.transport
    using deadline = withDeadline('the report of lost replicas', this.#options.reportTimeoutMs)
    try {
      accepted(
        await this.#ports.propose(
          { type: 'report-holders', blocks: blocks.map(({ blockId }) => ({ blockId, remove: [self] })) },
          { signal: deadline },
        ),
      )
    } catch (error) {
      this.#ports.log.warn({ reason: String(error) }, 'lost replicas could not be reported; trying again')
      return false
    }
    for (const { blockId } of blocks) {
      if (this.recordOf(blockId)?.holders.includes(self) === true) continue
      this.counts.reported++
      this.#damaged.delete(blockId)
    }
    return true
  }

  #markDamaged(blockId: BlockId, state: DamagedReplica['state']): void {
    if (!this.#damaged.has(blockId)) {
      if (state === 'corrupt') this.counts.corruptFound++
      else this.counts.missingFound++
    }
    this.#damaged.set(blockId, state)
  }

  #mayRelease(blockId: BlockId): boolean {
    const block = this.recordOf(blockId)
    if (block === undefined) return !this.#ports.namespace().isReferenced(blockId)
    const { self } = this.#ports.transport
    const livePeers = livePermanentPeers(this.#ports).length
    const good = block.holders.filter(peer => peer !== self && this.#ports.isAlive(peer)).length
    return good >= Math.min(block.replication, Math.max(livePeers - 1, 1))
  }
}
