import { invariant, type PeerId } from '../../../base/index.ts'
import { HolderGroups, type HolderGroup } from './holder-groups.ts'
import type { BlockRecord } from './nodes.ts'
import type { ReplicaCounts } from '../../namespace-types.ts'
import { slotOf } from '../../slots/ring.ts'

/** Indexes the blocks of files, snapshots and open writes by slot and by holders. */
export class BlockIndex {
  readonly #slotCount: number
  readonly #slots = new Map<number, Set<BlockRecord>>()
  readonly #groups = new HolderGroups()

  constructor(slotCount: number) {
    this.#slotCount = slotCount
  }

  slotOf(block: BlockRecord): number {
    return slotOf(block.fileId, block.index, this.#slotCount)
  }

  /** Acquires the holder group for a block that is about to be added. */
  groupOf(holders: readonly PeerId[]): HolderGroup {
    return this.#groups.acquire(holders)
  }

  add(block: BlockRecord): void {
    this.#slots.getOrInsertComputed(this.slotOf(block), () => new Set()).add(block)
  }

  delete(block: BlockRecord): void {
    const slot = this.slotOf(block)
    const blocks = this.#slots.get(slot)
    invariant(blocks?.delete(block) === true, 'a block that goes was there')
    if (blocks.size === 0) this.#slots.delete(slot)
    this.#groups.release(block.holders)
  }

  /** Adds a committed block to the counts for its replication factor, or removes it. */
  count(block: BlockRecord, replication: number, sign: 1 | -1): void {
    this.#groups.count(block.holders, this.slotOf(block), replication, sign)
  }

  /** @param replication undefined for a block of an open write, which is not counted */
  setHolders(block: BlockRecord, holders: readonly PeerId[], replication: number | undefined): void {
    if (replication !== undefined) this.count(block, replication, -1)
    const before = block.holders
    block.holders = this.#groups.acquire(holders)
    this.#groups.release(before)
    if (replication !== undefined) this.count(block, replication, 1)
  }

  inSlot(slot: number): Iterable<BlockRecord> {
    return this.#slots.get(slot) ?? []
  }

  slots(): number[] {
    return [...this.#slots.keys()].sort((a, b) => a - b)
  }

  counts(live: ReadonlySet<PeerId>): ReplicaCounts {
    return this.#groups.counts(live)
  }

  /** Candidates for under-replication, worst first. May include blocks of open writes, or with a lower factor. */
  *underReplicated(live: ReadonlySet<PeerId>): Generator<{ block: BlockRecord; holders: number }> {
    for (const { group, holders } of this.#groups.underReplicated(live)) {
      for (const slot of group.slots.keys()) {
        for (const block of this.inSlot(slot)) if (block.holders === group) yield { block, holders }
      }
    }
  }

  /** @param owned every block with its replication factor, which is undefined for those of open writes */
  assertInvariants(owned: ReadonlyMap<BlockRecord, number | undefined>): void {
    const seen = new Map<HolderGroup, { uses: number; shown: number }>()
    let indexed = 0
    for (const [slot, blocks] of this.#slots) {
      invariant(blocks.size > 0, `slot ${slot} is listed for a block`)
      for (const block of blocks) {
        invariant(owned.has(block), 'an indexed block is owned')
        invariant(this.slotOf(block) === slot, 'a block is in its slot')
        const { peers } = block.holders
        invariant(peers.length > 0, 'a block has a holder')
        invariant(new Set(peers).size === peers.length, 'a holder holds a block once')
        const counted = seen.get(block.holders) ?? { uses: 0, shown: 0 }
        counted.uses++
        if (owned.get(block) !== undefined) counted.shown++
        seen.set(block.holders, counted)
        indexed++
      }
    }
    invariant(indexed === owned.size, 'every block is indexed once')
    this.#groups.assertInvariants(seen)
  }
}
