import { invariant, type BlockId, type PeerId } from '../../base/index.ts'
import { REPAIR_DEFAULTS, type RepairOptions } from '../config.ts'
import { FullDisks } from './full-disks.ts'
import { RepairChecks } from './repair-checks.ts'
import { RepairCopies } from './repair-copies.ts'
import { RepairGoals } from './repair-goals.ts'
import { RepairMembers } from './repair-members.ts'
import { RepairMoves } from './repair-moves.ts'
import { RepairQueue } from './repair-queue.ts'
import { RepairReports } from './repair-reports.ts'
import { RepairScanner } from './repair-scanner.ts'
import type { HolderChange, RepairEffect, RepairEvent, RepairMember, RepairViews } from './repair-types.ts'
import type { RingPeer } from '../slots/ring.ts'

export type { RepairEffect, RepairEvent, RepairMember, RepairViews } from './repair-types.ts'

/** Beyond this many members, joins are planned for together, at most once in `JOIN_BATCH_MS`. */
const PROMPT_MEMBERS_MAX = 10
const JOIN_BATCH_MS = 5_000

/** The search for a slot command visits every goal, so the frequent events of blocks and copies leave it to these. */
const TABLE_EVENTS = new Set<RepairEvent['type']>(['tick', 'members-changed', 'proposal-settled'])

interface TableProposal {
  id: number
  sinceMs: number
  slots: readonly number[]
  /** A slot command has been applied since it was proposed. */
  isSeen?: true
}

/**
 * Re-replication and rebalancing: gives every slot the owners that placement plans, and copies every block to the peers
 * that should hold it. Only the leader runs it. All its state is soft: a new leader starts an empty machine, which
 * scans every slot and resumes the moves in progress.
 *
 * For each slot that it scans:
 * 1. If the plan has other owners, an empty slot gets them at once (`slots-assign`), and one with data starts to move
 *    (`slot-move-begin`), the most endangered first.
 * 2. A live current or pending owner that lacks a block copies it from a live holder. A block with a single live
 *    replica has priority, and goes to any peer that can take it.
 * 3. Once the pending owners have every available block, they are promoted.
 * 4. Once the owners have enough replicas, the former owners are retired.
 * 5. Before an excess replica is dropped, the remaining holders verify theirs, because the log cannot see bit rot. Then
 *    the excess holder is removed from the log, and only then may it delete its replica.
 *
 * A peer whose disk is full is treated like a quarantined one: it keeps its slots, gets no new ones, and moves to it are
 * cancelled. For each block that it lacks, a replica on another peer counts in its place.
 *
 * Invariants: at most one slot command and one holder report are in flight; copies stay within their limits, and none
 * targets a dead peer; a replica is dropped only if `min(replication, live peers)` others were verified recently; no
 * more slots move than allowed; a plan adds at most 1.3 times the minimum number of owners.
 */
export class Repair {
  readonly #options: RepairOptions
  readonly #views: RepairViews
  readonly #term: number | undefined
  readonly #members = new RepairMembers()
  /** The members as the log has them, whatever their disks. */
  #logged: readonly RepairMember[] = []
  readonly #fullDisks: FullDisks
  readonly #goals: RepairGoals
  readonly #copies: RepairCopies
  readonly #checks: RepairChecks
  readonly #reports = new RepairReports()
  #planStale = true
  #plannedMs = -Infinity
  /** No plan begins before this time, unless a member changes other than by joining. */
  #planAtMs = -Infinity
  readonly #queue = new RepairQueue()
  readonly #moves: RepairMoves
  readonly #scanner: RepairScanner
  #table: TableProposal | undefined
  #report: { id: number; sinceMs: number } | undefined
  #lastId = 0
  /** After a failed command nothing is proposed before this time. */
  #retryAtMs = 0
  #rescannedMs: number | undefined
  #effects: RepairEffect[] = []

  /** @param term fences the reports, which are refused in any other term; without it they are always valid */
  constructor(options: Partial<RepairOptions>, views: RepairViews, term?: number) {
    this.#options = { ...REPAIR_DEFAULTS, ...options }
    this.#views = views
    this.#term = term
    this.#fullDisks = new FullDisks(this.#options.retryMs)
    this.#goals = new RepairGoals(views.slots)
    this.#moves = new RepairMoves(views, this.#members, this.#goals)
    this.#copies = new RepairCopies(this.#options)
    this.#checks = new RepairChecks(this.#options)
    this.#scanner = new RepairScanner({
      slots: views.slots,
      members: this.#members,
      fullDisks: this.#fullDisks,
      moves: this.#moves,
      copies: this.#copies,
      checks: this.#checks,
      reports: this.#reports,
      emit: effect => this.#effects.push(effect),
      mayPromote: verified => this.mayPromote(verified),
      mayRetire: safe => this.mayRetire(safe),
      mayDropExcess: (held, wanted) => this.mayDropExcess(held, wanted),
      mustCheck: peer => this.mustCheck(peer),
      isUrgent: live => this.isUrgent(live),
    })
    this.#queue.add(views.blocks.slotsWithData())
    this.#queue.add(views.slots.moving())
  }

  step(event: RepairEvent, nowMs: number): RepairEffect[] {
    switch (event.type) {
      case 'members-changed':
        this.#onMembers(event.members, nowMs)
        break
      case 'blocks-changed':
        this.#queue.add(event.slots)
        break
      case 'slots-changed':
        this.#onSlotsChanged()
        break
      case 'copy-progress':
        this.#copies.onProgress(event.blockId, event.peer, nowMs)
        this.#checks.onProgress(event.blockId, event.peer, nowMs)
        break
      case 'copy-finished':
        this.#onCopied(event.blockId, event.to, nowMs)
        break
      case 'copy-failed':
        this.#onCopyFailed(event.blockId, event.to, nowMs, event.isFull)
        break
      case 'check-settled':
        this.#onChecked(event.blockId, event.peer, event.good, nowMs)
        break
      case 'proposal-settled':
        this.#onSettled(event.id, event.accepted, nowMs)
        break
      case 'drop-settled':
        this.#reports.settled(event.blockId, event.peer)
        break
      case 'tick':
        break
    }
    this.#expire(nowMs)
    this.#probeFullDisks(nowMs)
    this.#rescan(nowMs)
    this.#replan(nowMs)
    this.#scan(nowMs)
    if (TABLE_EVENTS.has(event.type)) this.#proposeTable(nowMs)
    this.#proposeReport(nowMs)
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  /** The machine has more to compute: it wants another tick soon. */
  get isBusy(): boolean {
    return this.#goals.planning || this.#queue.isIncomplete
  }

  /** The live peers that refuse copies because their disks are full. */
  fullPeers(): PeerId[] {
    return this.#fullDisks.peers()
  }

  /** For how long ticks would find nothing to do: until the next rescan, unless work, a retry or a grace is pending. */
  idleForMs(nowMs: number): number {
    const isWaiting =
      this.isBusy ||
      this.#planStale ||
      nowMs < this.#retryAtMs ||
      (this.#table ?? this.#report) !== undefined ||
      !this.#queue.isEmpty ||
      this.#goals.size + this.fullPeers().length > 0 ||
      this.#copies.running().length + this.#checks.running().length > 0 ||
      this.#members.eligible.some(({ peerId }) => !this.#members.isAlive(peerId))
    return isWaiting ? 0 : (this.#rescannedMs ?? nowMs) + this.#options.rescanMs - nowMs
  }

  // ---- Safety rules, which mutation tests override.

  /** Whether to promote the pending owners. `verified`: all are alive and hold every available block of the slot. */
  protected mayPromote(verified: boolean): boolean {
    return verified
  }

  /** Whether to retire the former owners. `safe`: each block is fully replicated on live owners. */
  protected mayRetire(safe: boolean): boolean {
    return safe
  }

  /** Whether to drop a block's excess replicas. `held`: the live owners that have the block. */
  protected mayDropExcess(held: number, wanted: number): boolean {
    return held >= wanted
  }

  /** Whether to verify the remaining replicas before dropping this peer's. A dead peer's is only delisted. */
  protected mustCheck(peer: PeerId): boolean {
    return this.#members.isAlive(peer)
  }

  /** Whether to copy a block regardless of grace period and load. `live`: its live replicas. */
  protected isUrgent(live: number): boolean {
    return live === 1
  }

  /** How many more slots may start moving. */
  protected moveCapacity(moving: number): number {
    const { slots } = this.#views
    const share = Math.floor(this.#options.movingShareMax * slots.slotCount)
    return Math.max(0, Math.max(1, Math.min(share, slots.movingMax)) - moving)
  }

  /** Whether a member may continue to own slots. `deadForMs` is undefined while it is alive. */
  protected keepsSlots(member: RepairMember, deadForMs: number | undefined): boolean {
    if (member.state === 'left') return false
    return deadForMs === undefined || deadForMs < this.#options.graceMs
  }

  /** The members to pass to placement. */
  protected placed(members: readonly RingPeer[]): readonly RingPeer[] {
    return members
  }

  // ---- Events

  #onMembers(logged: readonly RepairMember[], nowMs: number): void {
    this.#logged = logged
    for (const peer of this.#fullDisks.peers()) {
      const isAlive = logged.some(({ peerId, state }) => peerId === peer && state === 'alive')
      if (!isAlive) this.#fullDisks.release(peer, nowMs)
    }
    const members = logged.map(member =>
      this.#fullDisks.has(member.peerId) ? { ...member, quarantined: true } : member,
    )
    if (members.length <= PROMPT_MEMBERS_MAX || !this.#members.onlyGrowsTo(members))
      this.#planAtMs = -Infinity
    else if (!this.#planStale) this.#planAtMs = this.#plannedMs + JOIN_BATCH_MS
    this.#members.update(members, nowMs)
    for (const { blockId, to } of this.#copies.running())
      if (!this.#members.isAlive(to)) this.#onCopyFailed(blockId, to, nowMs)
    for (const { blockId, peer } of this.#checks.running())
      if (!this.#members.isAlive(peer)) this.#onChecked(blockId, peer, false, nowMs)
    this.#planStale = true
    const { slots, blocks } = this.#views
    const isEndangered = (slot: number): boolean => this.#members.liveCountOf(slots.row(slot).owners) < 2
    this.#queue.putFirst(this.#members.owningCount < 2 ? [] : blocks.slotsWithData().filter(isEndangered))
  }

  /**
   * A command of the former leader can reach this one, and undo what the plan relies on. So any slot command beyond the
   * one in flight starts a new plan.
   */
  #onSlotsChanged(): void {
    if (this.#table === undefined || this.#table.isSeen === true) this.#planStale = true
    else this.#table.isSeen = true
  }

  #onCopied(blockId: BlockId, to: PeerId, nowMs: number): void {
    const copy = this.#copies.finish(blockId, to)
    if (copy === undefined) return
    this.#reports.added(copy.slot, blockId, to)
    this.#checks.markVerified(blockId, to, nowMs)
    if (this.#fullDisks.isProbe(blockId, to)) this.#releaseDisk(to, nowMs)
  }

  #onCopyFailed(blockId: BlockId, to: PeerId, nowMs: number, isFull = false): void {
    const copy = this.#copies.fail(blockId, to, nowMs)
    if (copy === undefined) return
    this.#queue.addLast(copy.slot)
    if (!isFull || this.#fullDisks.has(to)) return
    this.#fullDisks.add(copy, nowMs)
    this.#onMembers(this.#logged, nowMs)
  }

  #probeFullDisks(nowMs: number): void {
    for (const copy of this.#fullDisks.takeProbes(nowMs)) {
      const blocks = this.#views.blocks.blocksInSlot(copy.slot)
      // Without a probe, the next ordinary copy shows whether the disk is still full.
      if (!this.#scanner.probe(copy, blocks, nowMs)) this.#releaseDisk(copy.to, nowMs)
    }
  }

  #releaseDisk(peer: PeerId, nowMs: number): void {
    this.#fullDisks.release(peer, nowMs)
    this.#onMembers(this.#logged, nowMs)
  }

  #onChecked(blockId: BlockId, peer: PeerId, good: boolean, nowMs: number): void {
    const check = this.#checks.settle(blockId, peer, good, nowMs)
    if (check === undefined) return
    if (good) this.#queue.add([check.slot])
    else this.#queue.addLast(check.slot)
  }

  #onSettled(id: number, accepted: boolean, nowMs: number): void {
    if (this.#table?.id === id) {
      this.#queue.add(this.#table.slots)
      // Another command changed the table, or this one's outcome is unknown: replan from the current table.
      if (!accepted) this.#planStale = true
      this.#table = undefined
    } else if (this.#report?.id === id) {
      this.#report = undefined
      if (!accepted) this.#reports.refused()
      else for (const change of this.#reports.accepted()) this.#onReported(change, nowMs)
    } else return
    if (!accepted) this.#retryAtMs = nowMs + this.#options.retryMs
  }

  #onReported({ slot, blockId, peer, what }: HolderChange, nowMs: number): void {
    const block = this.#views.blocks.blocksInSlot(slot).find(each => each.blockId === blockId)
    // The namespace keeps the last holder of a block, whatever was proposed.
    const forgotten = block === undefined || !block.holders.includes(peer)
    if (what === 'add') this.#copies.reported(blockId, peer)
    else if (forgotten && this.#members.isAlive(peer)) {
      this.#reports.dropping(blockId, peer, nowMs)
      this.#effects.push({ type: 'drop', slot, blockId, peer })
    } else this.#reports.settled(blockId, peer)
    this.#queue.add([slot])
  }

  /** Times out copies, checks and proposals: the driver lost them, or a peer hangs. */
  #expire(nowMs: number): void {
    const oldestMs = nowMs - this.#options.effectTimeoutMs
    for (const { blockId, to } of this.#copies.overdue(nowMs)) this.#onCopyFailed(blockId, to, nowMs)
    for (const { blockId, peer } of this.#checks.overdue(nowMs)) this.#onChecked(blockId, peer, false, nowMs)
    for (const proposal of [this.#table, this.#report]) {
      if (proposal !== undefined && proposal.sinceMs < oldestMs) this.#onSettled(proposal.id, false, nowMs)
    }
    this.#reports.expire(oldestMs)
  }

  // ---- Planning and scanning

  #rescan(nowMs: number): void {
    this.#rescannedMs ??= nowMs
    if (nowMs - this.#rescannedMs < this.#options.rescanMs) return
    this.#queue.add(this.#views.blocks.slotsWithData())
    this.#copies.expireBackoffs(this.#rescannedMs)
    this.#checks.expire(nowMs)
    this.#rescannedMs = nowMs
  }

  #replan(nowMs: number): void {
    const eligible = this.#members
      .all()
      .filter(member => this.keepsSlots(member, this.#members.deadForMs(member.peerId, nowMs)))
    if (eligible.length !== this.#members.eligible.length && !this.#goals.planning) this.#planStale = true
    const { slots, blocks } = this.#views
    if (this.#planStale && nowMs >= this.#planAtMs && this.#table === undefined && this.#members.size > 0) {
      const { replication } = this.#options
      const returned = this.#members.takeReturned()
      this.#goals.begin({ eligible: this.placed(eligible), replication, returned })
      this.#members.eligible = eligible
      this.#planStale = false
      this.#plannedMs = nowMs
    }
    if (!this.#goals.proceed()) return
    this.#queue.add(slots.moving())
    this.#queue.add(blocks.slotsWithData())
  }

  #scan(nowMs: number): void {
    this.#queue.scan(this.#options.scanBlocksMax, nowMs, slot => {
      const blocks = this.#views.blocks.blocksInSlot(slot)
      return { cost: blocks.length + 1, delays: this.#scanner.scan(slot, blocks, nowMs) }
    })
  }

  // ---- Commands

  #proposeTable(nowMs: number): void {
    if (this.#table !== undefined || nowMs < this.#retryAtMs) return
    const next = this.#moves.next(moving => this.moveCapacity(moving))
    if (next === undefined) return
    this.#table = { id: ++this.#lastId, sinceMs: nowMs, slots: next.slots }
    this.#effects.push({ type: 'propose', id: this.#lastId, command: next.command })
  }

  #proposeReport(nowMs: number): void {
    if (this.#report !== undefined || nowMs < this.#retryAtMs) return
    const command = this.#reports.next(this.#term)
    if (command === undefined) return
    this.#report = { id: ++this.#lastId, sinceMs: nowMs }
    this.#effects.push({ type: 'propose', id: this.#lastId, command })
  }

  assertInvariants(): void {
    this.#copies.assertInvariants(peer => this.#members.isAlive(peer))
    this.#checks.assertInvariants()
    this.#reports.assertInvariants((blockId, peer) => this.#copies.get(blockId, peer) !== undefined)
    const { lastPlan } = this.#goals
    if (lastPlan !== undefined) {
      const { added, ideal } = lastPlan
      invariant(
        added <= MOVES_MAX * ideal + this.#members.eligible.length,
        `a plan adds ${added} owners where ${ideal} would do`,
      )
    }
  }
}

/** Bound on a plan's added owners, as a multiple of the minimum. One more per peer is allowed for rounding. */
const MOVES_MAX = 1.3
