import type { BlockId, PeerId } from '../../base/index.ts'
import type { SlotBlock } from '../namespace-types.ts'
import type { FullDisks, RefusedCopy } from './full-disks.ts'
import type { RepairChecks } from './repair-checks.ts'
import type { RepairCopies } from './repair-copies.ts'
import type { RepairMembers } from './repair-members.ts'
import type { RepairMoves } from './repair-moves.ts'
import { Delays } from './repair-queue.ts'
import type { RepairReports } from './repair-reports.ts'
import type { RepairEffect } from './repair-types.ts'
import { replicaOwners } from '../slots/ring.ts'
import type { SlotRow, SlotView } from '../slots/slot-table.machine.ts'

/** How often a copy asks whether its target has deleted its old replica. */
const DELETION_POLL_MS = 100

/** The scan of one slot. */
interface Scan {
  slot: number
  row: SlotRow
  nowMs: number
  delays: Delays
}

/** The state and the safety rules that `Repair` shares with its scanner. */
export interface ScannerParts {
  slots: SlotView
  members: RepairMembers
  fullDisks: FullDisks
  moves: RepairMoves
  copies: RepairCopies
  checks: RepairChecks
  reports: RepairReports
  emit(effect: RepairEffect): void
  mayPromote(verified: boolean): boolean
  mayRetire(safe: boolean): boolean
  mayDropExcess(held: number, wanted: number): boolean
  mustCheck(peer: PeerId): boolean
  isUrgent(live: number): boolean
}

/** Compares the holders of a slot's blocks with its owners, and starts the copies, checks and removals that are due. */
export class RepairScanner {
  readonly #parts: ScannerParts

  constructor(parts: ScannerParts) {
    this.#parts = parts
  }

  /** Returns what the copies and checks that could not start are waiting for. */
  scan(slot: number, blocks: readonly SlotBlock[], nowMs: number): Delays {
    const { slots, members, moves, copies, reports } = this.#parts
    const row = slots.row(slot)
    const added = row.pending.filter(peer => !row.owners.includes(peer))
    const scan: Scan = { slot, row, nowMs, delays: new Delays() }
    // A pending owner that is permanently gone and has no replacement must not block the others' promotion.
    const isGone = (peer: PeerId): boolean =>
      !members.isAlive(peer) && members.owningCount < row.pending.length && !members.isEligible(peer)
    let verified = added.every(peer => members.isAlive(peer) || isGone(peer))
    let safe = true
    for (const block of blocks) {
      // A replica that is being deleted no longer counts, even if its peer is to become an owner again.
      const holders = block.holders.filter(peer => !reports.isRemoving(block.blockId, peer))
      const sources = holders.filter(peer => members.isAlive(peer))
      const [source] = sources
      // A block with no live holder cannot be repaired, and must not block the others.
      if (source === undefined) continue
      const { wanted, unplaced } = this.#wantedHolders(scan, block, sources)
      const missing = wanted.filter(peer => !holders.includes(peer))
      const takers = missing.filter(peer => members.isAlive(peer) && !members.isQuarantined(peer))
      if (missing.some(peer => added.includes(peer) && !isGone(peer))) verified = false
      const urgent = this.#parts.isUrgent(sources.length) && block.replication > 1
      // If no live owner can take the replica, use a substitute.
      if (urgent && takers.every(peer => copies.isUnfit(block.blockId, peer))) {
        const { blockId } = block
        const substitute = members.substitute(
          slot,
          [source],
          peer => holders.includes(peer) || copies.isUnfit(blockId, peer),
        )
        if (substitute !== undefined) takers.push(substitute)
      }
      for (const peer of takers) this.#startCopy(scan, block, peer, sources, urgent)
      const held = wanted.filter(peer => sources.includes(peer)).length
      const enough = Math.min(block.replication, members.owningCount)
      // A slot that waited for room on a full disk would keep others from moving. Its excess replicas still stay.
      if (held + unplaced < enough) safe = false
      if (!this.#parts.mayDropExcess(held, enough)) continue
      const surplus = this.#surplus(holders, row, wanted)
      const stay = wanted.filter(peer => sources.includes(peer))
      if (surplus.length === 0) continue
      if (
        !surplus.some(peer => this.#parts.mustCheck(peer)) ||
        this.#areVerified(block.blockId, stay, nowMs)
      ) {
        for (const peer of surplus) reports.remove(slot, block.blockId, peer, nowMs)
      } else this.#startChecks(scan, block, stay, sources)
    }
    const moving = row.pending.length > 0
    moves.setReadiness(slot, {
      promotable: moving && this.#parts.mayPromote(verified || blocks.length === 0),
      retirable: !moving && row.retiring.length > 0 && this.#parts.mayRetire(safe),
    })
    return scan.delays
  }

  /** Repeats a copy that a full disk refused. Returns false if its block is gone, unavailable or there already. */
  probe({ slot, blockId, to }: RefusedCopy, blocks: readonly SlotBlock[], nowMs: number): boolean {
    const { slots, members, copies } = this.#parts
    const block = blocks.find(each => each.blockId === blockId)
    const sources = block?.holders.filter(peer => members.isAlive(peer)) ?? []
    if (block === undefined || sources.length === 0 || sources.includes(to)) return false
    copies.endBackoff(blockId, to)
    // As an urgent copy, it does not wait for the end of a rebalancing.
    this.#startCopy({ slot, row: slots.row(slot), nowMs, delays: new Delays() }, block, to, sources, true)
    return true
  }

  /**
   * The peers that should hold a block: the current and pending owners, further ones for higher replication, and a
   * substitute for each that lacks it and has a full disk. `unplaced` counts the substitutes that could not be found.
   */
  #wantedHolders(
    { slot, row: { owners, pending } }: Scan,
    { blockId, replication }: SlotBlock,
    sources: readonly PeerId[],
  ): { wanted: PeerId[]; unplaced: number } {
    const { members, moves, copies, fullDisks } = this.#parts
    const current = replicaOwners(slot, owners, replication, members.eligible)
    // The pending owners of a move that is about to be cancelled need no blocks.
    const isMoving = pending.length > 0 && !moves.isObsolete(slot)
    const future = isMoving ? replicaOwners(slot, pending, replication, members.eligible) : current
    // A new owner gets no substitute, because its move will be cancelled.
    const isNew = (peer: PeerId): boolean => pending.includes(peer) && !owners.includes(peer)
    const placed = future.filter(peer => !fullDisks.has(peer) || sources.includes(peer) || isNew(peer))
    while (placed.length < future.length) {
      const substitute =
        sources.find(peer => !placed.includes(peer) && !members.isDraining(peer)) ??
        members.substitute(slot, placed, peer => placed.includes(peer) || copies.isUnfit(blockId, peer))
      if (substitute === undefined) break
      placed.push(substitute)
    }
    return { wanted: [...new Set([...current, ...placed])], unplaced: future.length - placed.length }
  }

  #startCopy(
    { slot, row: { epoch }, nowMs, delays }: Scan,
    { blockId, sizeBytes, sha256 }: SlotBlock,
    to: PeerId,
    sources: readonly PeerId[],
    urgent: boolean,
  ): void {
    const { copies, reports } = this.#parts
    if (copies.get(blockId, to) !== undefined) return
    // A pending deletion of the peer's old replica could hit the new one.
    if (reports.isRemoving(blockId, to)) {
      delays.retryAt(nowMs + DELETION_POLL_MS)
      return
    }
    const from = copies.begin({ slot, blockId, to, sizeBytes, urgent, sinceMs: nowMs }, sources, delays)
    if (from === undefined) return
    this.#parts.emit({ type: 'copy', slot, epoch, blockId, sizeBytes, sha256, to, from, urgent })
  }

  /**
   * Holders of excess replicas. Retiring owners, and dead peers within their grace period, are exempt. So are pending
   * owners: even an obsolete move may be wanted again, and its promotion relies on their replicas.
   */
  #surplus(holders: readonly PeerId[], row: SlotRow, wanted: readonly PeerId[]): PeerId[] {
    const { members } = this.#parts
    return holders.filter(
      peer =>
        !wanted.includes(peer) &&
        !row.pending.includes(peer) &&
        !row.retiring.includes(peer) &&
        (members.isAlive(peer) || !members.isEligible(peer)),
    )
  }

  #areVerified(blockId: BlockId, peers: readonly PeerId[], nowMs: number): boolean {
    return peers.every(peer => this.#parts.checks.isVerified(blockId, peer, nowMs))
  }

  #startChecks(
    { slot, row: { epoch }, nowMs, delays }: Scan,
    { blockId, sizeBytes, sha256 }: SlotBlock,
    stay: readonly PeerId[],
    sources: readonly PeerId[],
  ): void {
    const { checks } = this.#parts
    for (const peer of stay) {
      if (checks.isVerified(blockId, peer, nowMs) || checks.isRunning(blockId, peer)) continue
      if (!checks.begin({ slot, blockId, peer, sizeBytes, sinceMs: nowMs }, delays)) continue
      const from = sources.filter(source => source !== peer)
      this.#parts.emit({ type: 'check', slot, epoch, blockId, sizeBytes, sha256, peer, from })
    }
  }
}
