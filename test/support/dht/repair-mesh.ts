import { expect } from 'vitest'
import { asFileId, asPeerId, type BlockId, type PeerId } from '../../../src/base/index.ts'
import { blockIdOf, isSlotCommand, Namespace, SlotTable } from '../../../src/dht/index.ts'
import { slotOf } from '../../../src/dht/slots/ring.ts'
import type { SlotCommand } from '../../../src/dht/slots/slot-table.machine.ts'
import type { RepairOptions } from '../../../src/dht/config.ts'
import {
  Repair,
  type RepairEffect,
  type RepairEvent,
  type RepairMember,
  type RepairViews,
} from '../../../src/dht/repair/repair.machine.ts'

export const SLOTS = 32
/** The limit on effects in one tick, well above what any scenario needs. */
const EFFECTS_MAX = 1_500
const SHA = 'ab'.repeat(32)

/**
 * Simulated peers that perform the effects of the repair state machine, in any order that the test chooses. The slot
 * table and the namespace are real.
 */
export class RepairMesh {
  readonly slots: SlotTable
  readonly namespace: Namespace
  /** The namespace as the state machine reads it. */
  readonly blocks: RepairViews['blocks'] = {
    blocksInSlot: slot => this.namespace.blocksInSlot(slot),
    slotsWithData: () => this.namespace.slotsWithData(),
  }
  readonly disks = new Map<PeerId, Set<BlockId>>()
  members: RepairMember[] = []
  repair: Repair
  nowMs = 0
  readonly commands: string[] = []
  copies = 0
  /** How often a peer verified its replica before another replica was deleted. */
  checks = 0
  /** Replicas with undetected corruption, as "block peer". */
  readonly #rotten = new Set<string>()
  /** Replicas copied after the last request to delete them. The peer ignores such a stale request. */
  readonly #vouched = new Set<string>()
  /** Copying to these peers fails. */
  broken = new Set<PeerId>()
  /** The disks of these peers take no further block. */
  readonly full = new Set<PeerId>()
  /** Copies that full disks have refused, by peer. */
  readonly refused = new Map<PeerId, number>()
  readonly #options: Partial<RepairOptions>
  readonly #machine: typeof Repair
  #queue: RepairEffect[] = []
  #index = 0
  #files = 0

  constructor(options: Partial<RepairOptions> = {}, machine: typeof Repair = Repair) {
    this.#machine = machine
    this.#options = { slotCount: SLOTS, graceMs: 1_000, retryMs: 100, ...options }
    const { slotCount = SLOTS } = options
    this.slots = new SlotTable(slotCount)
    this.namespace = new Namespace({ slotCount })
    this.repair = this.#newLeader()
  }

  #newLeader(): Repair {
    return new this.#machine(this.#options, { slots: this.slots, blocks: this.blocks })
  }

  /** Simulates a leader change: a new state machine starts from the replicated state, and pending effects are lost. */
  changeLeader(): void {
    this.repair = this.#newLeader()
    this.#queue = []
    this.step({ type: 'members-changed', members: this.members })
  }

  step(event: RepairEvent): void {
    for (const effect of this.repair.step(event, this.nowMs)) {
      if (effect.type === 'propose' && isSlotCommand(effect.command)) this.#expectSafe(effect.command)
      if (effect.type === 'drop') this.#vouched.delete(`${effect.blockId} ${effect.peer}`)
      this.#queue.push(effect)
    }
    this.repair.assertInvariants()
  }

  setMembers(members: RepairMember[]): void {
    this.members = members
    for (const { peerId } of members) if (!this.disks.has(peerId)) this.disks.set(peerId, new Set())
    this.step({ type: 'members-changed', members })
  }

  setState(peer: PeerId, state: RepairMember['state']): void {
    this.setMembers(this.members.map(each => (each.peerId === peer ? { ...each, state } : each)))
  }

  alive(): PeerId[] {
    return this.members.filter(each => each.state === 'alive').map(each => each.peerId)
  }

  /** Writes a file with this many blocks to the live writers of their slots, as a put would. It skips full disks. */
  put(blocks: number): void {
    const fileId = asFileId((this.#files++).toString(16).padStart(32, '0'))
    const context = { index: ++this.#index, term: 1, timeMs: this.nowMs }
    this.namespace.apply({ type: 'begin-file', path: `/f${this.#files}`, fileId, leaseMs: 1_000 }, context)
    for (let index = 0; index < blocks; index++) {
      const slot = slotOf(fileId, index, this.slots.slotCount)
      const holders = this.slots
        .writersOf(slot)
        .filter(peer => this.alive().includes(peer) && !this.full.has(peer))
      const blockId = blockIdOf(fileId, index, '1')
      for (const peer of holders) this.disks.get(peer)!.add(blockId)
      const block = { index, blockId, sizeBytes: 10, sha256: SHA, holders }
      expect(this.namespace.apply({ type: 'add-blocks', fileId, blocks: [block] }, context)).toEqual({
        ok: true,
      })
      this.step({ type: 'blocks-changed', slots: [slot] })
    }
    expect(this.namespace.apply({ type: 'commit-file', fileId, blockCount: blocks }, context)).toMatchObject({
      ok: true,
    })
  }

  /** Stores a further replica, and reports it to the namespace. */
  addReplica(blockId: BlockId, peer: PeerId): void {
    this.disks.get(peer)!.add(blockId)
    const context = { index: ++this.#index, term: 1, timeMs: this.nowMs }
    this.namespace.apply({ type: 'report-holders', blocks: [{ blockId, add: [peer] }] }, context)
    this.step({ type: 'blocks-changed', slots: [this.namespace.blockOf(blockId)!.slot] })
  }

  /** Silently corrupts a replica. */
  rot(blockId: BlockId, peer: PeerId): void {
    this.#rotten.add(`${blockId} ${peer}`)
  }

  isRotten(blockId: BlockId, peer: PeerId): boolean {
    return this.#rotten.has(`${blockId} ${peer}`)
  }

  setReplication(path: string, replication: number): void {
    const context = { index: ++this.#index, term: 1, timeMs: this.nowMs }
    expect(this.namespace.apply({ type: 'set-replication', path, replication }, context)).toMatchObject({
      ok: true,
    })
    this.step({ type: 'blocks-changed', slots: this.namespace.slotsWithData() })
  }

  /** Empties the peer's disk, and reports the lost replicas to the namespace. */
  loseCopies(peer: PeerId): void {
    this.disks.get(peer)!.clear()
    for (const slot of this.namespace.slotsWithData()) {
      const blocks = this.namespace.blocksInSlot(slot).map(({ blockId }) => ({ blockId, remove: [peer] }))
      this.namespace.apply(
        { type: 'report-holders', blocks },
        { index: ++this.#index, term: 1, timeMs: this.nowMs },
      )
      this.step({ type: 'blocks-changed', slots: [slot] })
    }
  }

  /** Performs the queued effect at `position`. Returns false if there is none. */
  perform(position = 0): boolean {
    const [effect] = this.#queue.splice(position, 1)
    if (effect === undefined) return false
    switch (effect.type) {
      case 'propose': {
        this.commands.push(effect.command.type)
        const { command } = effect
        const context = { index: ++this.#index, term: 1, timeMs: this.nowMs }
        const result = isSlotCommand(command)
          ? this.slots.apply(command, context)
          : this.namespace.apply(command, context)
        if (isSlotCommand(command)) this.slots.assertInvariants()
        else this.namespace.assertInvariants()
        if (isSlotCommand(command)) this.step({ type: 'slots-changed' })
        this.step({ type: 'proposal-settled', id: effect.id, accepted: result.ok })
        break
      }
      case 'copy': {
        const { blockId, to } = effect
        const source = effect.from.find(
          peer => this.alive().includes(peer) && this.disks.get(peer)!.has(blockId),
        )
        const isFull = this.full.has(to) && !this.disks.get(to)!.has(blockId)
        if (isFull) this.refused.set(to, (this.refused.get(to) ?? 0) + 1)
        const works = !isFull && source !== undefined && this.alive().includes(to) && !this.broken.has(to)
        if (works) {
          this.disks.get(to)!.add(blockId)
          this.#rotten.delete(`${blockId} ${to}`)
          this.#vouched.add(`${blockId} ${to}`)
          this.copies++
        }
        this.step(
          works ? { type: 'copy-finished', blockId, to } : { type: 'copy-failed', blockId, to, isFull },
        )
        break
      }
      case 'check': {
        const { blockId, peer } = effect
        const isGood = (each: PeerId): boolean =>
          this.alive().includes(each) && this.disks.get(each)!.has(blockId) && !this.isRotten(blockId, each)
        const good = isGood(peer) || (this.alive().includes(peer) && effect.from.some(isGood))
        if (good) this.#rotten.delete(`${blockId} ${peer}`)
        this.checks++
        this.step({ type: 'check-settled', blockId, peer, good })
        break
      }
      case 'drop':
        // A peer must not delete replicas while it is still retiring, however many other replicas exist.
        expect(this.slots.row(effect.slot).retiring).not.toContain(effect.peer)
        // The main safety property: enough replicas remain after every deletion.
        if (!this.#vouched.has(`${effect.blockId} ${effect.peer}`)) {
          this.disks.get(effect.peer)!.delete(effect.blockId)
          this.expectEnoughCopies(effect.blockId)
        }
        this.step({ type: 'drop-settled', blockId: effect.blockId, peer: effect.peer })
        break
    }
    return true
  }

  /**
   * Asserts that the disks have the replicas that a promote or retire command assumes. The slot table cannot check
   * this.
   */
  #expectSafe({ type, batch }: SlotCommand): void {
    if (type !== 'slot-move-promote' && type !== 'slot-move-retire') return
    for (const [slot = -1, epoch] of batch.rows) {
      const row = this.slots.row(slot)
      if (row.epoch !== epoch) continue
      // A dead owner needs no replica if no live peer can replace it.
      const isNameOnly = (peer: PeerId): boolean =>
        !this.alive().includes(peer) && this.#owning().length < row.pending.length
      const added = row.pending.filter(peer => !row.owners.includes(peer) && !isNameOnly(peer))
      for (const { blockId } of this.namespace.blocksInSlot(slot)) {
        const has = (peer: PeerId): boolean => this.disks.get(peer)!.has(blockId)
        if (!this.alive().some(has)) continue
        if (type === 'slot-move-promote') expect(added.filter(peer => !has(peer))).toEqual([])
        // An owner with a full disk is excused. The check of each deletion shows that enough replicas remain.
        else
          expect(
            row.owners.filter(peer => has(peer) || this.refused.has(peer)).length,
          ).toBeGreaterThanOrEqual(Math.min(3, this.#owning().length))
      }
    }
  }

  #owning(): RepairMember[] {
    return this.members.filter(each => each.state === 'alive' && each.weight > 0)
  }

  /** The lowest number of replicas that any block has on live peers. */
  fewestCopies(): number {
    const counts = this.namespace
      .slotsWithData()
      .flatMap(slot =>
        this.namespace
          .blocksInSlot(slot)
          .map(({ blockId }) => this.alive().filter(peer => this.disks.get(peer)!.has(blockId)).length),
      )
    return Math.min(...counts)
  }

  expectEnoughCopies(blockId: BlockId): void {
    // Dead peers count too, because they may have died after the deletion was planned.
    const holders = [...this.disks].flatMap(([peer, disk]) => (disk.has(blockId) ? [peer] : []))
    const wanted = this.namespace.blockOf(blockId)?.replication ?? 3
    expect(holders.length).toBeGreaterThanOrEqual(Math.min(3, wanted, this.#owning().length))
    expect(
      holders.some(peer => !this.isRotten(blockId, peer)),
      'a good copy is left',
    ).toBe(true)
  }

  /** Advances the simulated clock by `maxMs`, and performs all effects after each tick. */
  settle(maxMs = 60_000): void {
    for (const endMs = this.nowMs + maxMs; this.nowMs < endMs; this.nowMs += 100) {
      this.step({ type: 'tick' })
      let performed = 0
      // Without a limit, a planner that keeps undoing its own work would loop forever.
      while (this.perform()) if (++performed >= EFFECTS_MAX) throw new Error('effects without an end')
    }
  }

  /** The copy effects that are still pending. */
  copying(): Extract<RepairEffect, { type: 'copy' }>[] {
    return this.#queue.filter(effect => effect.type === 'copy')
  }

  get waiting(): number {
    return this.#queue.length
  }

  /**
   * Asserts that no slot is moving, and that every block is stored on exactly the owners of its slot. `garbage` allows
   * leftover replicas on other peers, as when a peer was down for a deletion or the leader died before it.
   */
  expectHealthy({ garbage = false } = {}): void {
    const alive = this.alive()
    const hosts = new Map(this.members.map(each => [each.peerId, each.host]))
    const hostCount = new Set(alive.map(peer => hosts.get(peer))).size
    for (let slot = 0; slot < this.slots.slotCount; slot++) {
      const row = this.slots.row(slot)
      expect(row).toMatchObject({ pending: [], retiring: [] })
      expect(row.owners).toHaveLength(Math.min(3, alive.length))
      expect(new Set(row.owners.map(owner => hosts.get(owner))).size).toBe(
        Math.min(row.owners.length, hostCount),
      )
      for (const block of this.namespace.blocksInSlot(slot)) {
        expect(block.holders.toSorted()).toEqual(row.owners.toSorted())
        for (const peer of alive) {
          const has = this.disks.get(peer)!.has(block.blockId)
          if (row.owners.includes(peer) || !garbage) expect(has).toBe(row.owners.includes(peer))
        }
      }
    }
    expect(this.namespace.underReplicated(new Set(alive))).toEqual([])
  }
}

export const member = (id: number): RepairMember => ({
  peerId: asPeerId(`peer${id}`),
  host: `host${id}`,
  zone: '',
  weight: 1,
  state: 'alive',
})
export const members = (count: number): RepairMember[] => Array.from({ length: count }, (_, id) => member(id))

/** Five peers with data and no pending repairs. */
export function settledMesh(
  options: Partial<RepairOptions> = {},
  machine: typeof Repair = Repair,
): RepairMesh {
  const mesh = new RepairMesh(options, machine)
  mesh.setMembers(members(5))
  mesh.settle(1_000)
  for (let file = 0; file < 5; file++) mesh.put(20)
  mesh.settle(1_000)
  mesh.expectHealthy()
  mesh.copies = 0
  mesh.commands.length = 0
  return mesh
}
