import { invariant, type BlockId, type PeerId } from '../../base/index.ts'
import { NAMESPACE_DEFAULTS } from '../config.ts'
import type { CommandOf } from '../namespace/namespace-commands.ts'
import { copyKey } from './repair-copies.ts'
import type { HolderChange } from './repair-types.ts'

/**
 * Holder changes that the leader has to propose. A peer may delete an excess replica only once the log no longer lists
 * it as a holder. The replica stops counting as soon as its removal is decided.
 */
export class RepairReports {
  /** Holder changes still to be reported, in order. */
  #changes: HolderChange[] = []
  #inFlight: readonly HolderChange[] = []
  /** Replicas being removed, from the decision until their deletion, with the start time of the current phase. */
  readonly #removals = new Map<string, number>()

  isRemoving(blockId: BlockId, peer: PeerId): boolean {
    return this.#removals.has(copyKey(blockId, peer))
  }

  added(slot: number, blockId: BlockId, peer: PeerId): void {
    this.#changes.push({ slot, blockId, peer, what: 'add' })
  }

  remove(slot: number, blockId: BlockId, peer: PeerId, nowMs: number): void {
    this.#removals.set(copyKey(blockId, peer), nowMs)
    this.#changes.push({ slot, blockId, peer, what: 'remove' })
  }

  /** The delete request has been sent. */
  dropping(blockId: BlockId, peer: PeerId, nowMs: number): void {
    this.#removals.set(copyKey(blockId, peer), nowMs)
  }

  settled(blockId: BlockId, peer: PeerId): void {
    this.#removals.delete(copyKey(blockId, peer))
  }

  /** The next command, with as many changes as fit one entry; undefined if there are none. */
  next(term: number | undefined): CommandOf<'report-holders'> | undefined {
    if (this.#changes.length === 0) return undefined
    const byBlock = new Map<BlockId, CommandOf<'report-holders'>['blocks'][number]>()
    let taken = 0
    for (const { blockId, peer, what } of this.#changes) {
      let block = byBlock.get(blockId)
      if (block === undefined) {
        if (byBlock.size >= NAMESPACE_DEFAULTS.blocksPerCommandMax) break
        byBlock.set(blockId, (block = { blockId }))
      }
      const peers = (block[what] ??= [])
      peers.push(peer)
      taken++
    }
    this.#inFlight = this.#changes.splice(0, taken)
    return { type: 'report-holders', ...(term === undefined ? {} : { term }), blocks: [...byBlock.values()] }
  }

  /** Returns the changes of the pending command, which has been applied. */
  accepted(): readonly HolderChange[] {
    const changes = this.#inFlight
    this.#inFlight = []
    return changes
  }

  /** Requeues the changes of the pending command. */
  refused(): void {
    this.#changes = this.#inFlight.concat(this.#changes)
    this.#inFlight = []
  }

  /** Stops waiting for deletions that were requested before this time. */
  expire(beforeMs: number): void {
    const unsettled = new Set(this.#unsettled().map(({ blockId, peer }) => copyKey(blockId, peer)))
    for (const [key, sinceMs] of this.#removals) {
      if (sinceMs < beforeMs && !unsettled.has(key)) this.#removals.delete(key)
    }
  }

  assertInvariants(isCopied: (blockId: BlockId, peer: PeerId) => boolean): void {
    for (const { blockId, peer, what } of this.#unsettled()) {
      const known = what === 'add' ? isCopied(blockId, peer) : this.isRemoving(blockId, peer)
      invariant(known, 'a change to be reported is remembered until it was')
    }
  }

  #unsettled(): HolderChange[] {
    return [...this.#changes, ...this.#inFlight]
  }
}
