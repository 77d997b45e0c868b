import type { RepairGoals } from './repair-goals.ts'
import type { RepairMembers } from './repair-members.ts'
import type { RepairViews } from './repair-types.ts'
import { slotBatch, type SlotCommand } from '../slots/slot-table.machine.ts'

/** Rows of one slot command: 2,048 rows of three owners are about 20 KiB. */
const ROWS_MAX = 2048

/** The slot commands, in the order of their turns. */
const COMMANDS: readonly SlotCommand['type'][] = [
  'slot-move-promote',
  'slot-move-retire',
  'slot-move-cancel',
  'slots-assign',
  'slot-move-begin',
]

/** Tracks which slot moves are ready for their next phase, and builds the next slot command. */
export class RepairMoves {
  readonly #views: RepairViews
  readonly #members: RepairMembers
  readonly #goals: RepairGoals
  readonly #promotable = new Set<number>()
  readonly #retirable = new Set<number>()
  /** The position in `COMMANDS` at which the search for the next command starts. */
  #turn = 0

  constructor(views: RepairViews, members: RepairMembers, goals: RepairGoals) {
    this.#views = views
    this.#members = members
    this.#goals = goals
  }

  /** Records which phases of a slot's move a scan found safe. */
  setReadiness(slot: number, { promotable, retirable }: { promotable: boolean; retirable: boolean }): void {
    // The scan does not check the new owners of an obsolete move, and the move may be wanted again.
    if (promotable && !this.isObsolete(slot)) this.#promotable.add(slot)
    else this.#promotable.delete(slot)
    if (retirable) this.#retirable.add(slot)
    else this.#retirable.delete(slot)
  }

  /**
   * Whether a later plan cancels the slot's move. A move away from a draining peer ends before the slot gets its new
   * goal, or frequent joins would restart it for ever; but not if a future owner is dead, or a new one takes no data.
   */
  isObsolete(slot: number): boolean {
    const { owners, pending } = this.#views.slots.row(slot)
    if (pending.length === 0 || !this.#goals.has(slot)) return false
    const members = this.#members
    const drains = owners.some(peer => members.isDraining(peer) && !pending.includes(peer))
    const added = pending.filter(peer => !owners.includes(peer))
    return (
      !drains ||
      members.liveCountOf(pending) < pending.length ||
      added.some(peer => members.isDraining(peer) || members.isQuarantined(peer))
    )
  }

  /** Dequeues the next command to propose, with its slots. @param capacity how many more moves may begin */
  next(capacity: (moving: number) => number): { command: SlotCommand; slots: readonly number[] } | undefined {
    // Commands take turns: with fixed priorities, a steady trickle of promotions would let no further move begin.
    for (const type of [...COMMANDS.slice(this.#turn), ...COMMANDS.slice(0, this.#turn)]) {
      const slots = this.#readyFor(type, capacity).slice(0, ROWS_MAX)
      if (slots.length === 0) continue
      this.#turn = COMMANDS.indexOf(type) + 1
      return { command: this.#take(type, slots), slots }
    }
    this.#turn = 0
    return undefined
  }

  #take(type: SlotCommand['type'], slots: readonly number[]): SlotCommand {
    const reachesGoals = type === 'slots-assign' || type === 'slot-move-begin'
    const changes = slots.map(slot => ({
      slot,
      epoch: this.#views.slots.row(slot).epoch,
      owners: reachesGoals ? this.#goals.get(slot) : [],
    }))
    for (const slot of slots) {
      this.#promotable.delete(slot)
      this.#retirable.delete(slot)
      if (reachesGoals) this.#goals.delete(slot)
    }
    return { type, batch: slotBatch(changes) }
  }

  #readyFor(type: SlotCommand['type'], capacity: (moving: number) => number): number[] {
    const { slots, blocks } = this.#views
    const goals = this.#goals
    if (type === 'slot-move-promote')
      return [...this.#promotable].filter(
        slot => slots.row(slot).pending.length > 0 && !this.isObsolete(slot),
      )
    if (type === 'slot-move-retire') return [...this.#retirable]
    // A plan in progress may supersede the current goals.
    if (goals.size === 0 || goals.planning) return []
    if (type === 'slot-move-cancel') return goals.slots().filter(slot => this.isObsolete(slot))
    goals.forgetReached()
    const withData = new Set(blocks.slotsWithData())
    const isFree = (slot: number): boolean => slots.row(slot).owners.length === 0 || !withData.has(slot)
    const waiting = goals.slots().filter(slot => slots.row(slot).pending.length === 0)
    if (type === 'slots-assign')
      return waiting.filter(slot => isFree(slot) && slots.row(slot).retiring.length === 0)
    const members = this.#members
    // The most endangered slots go first, then those that a drain waits for.
    return waiting
      .filter(slot => !isFree(slot))
      .map(slot => {
        const { owners } = slots.row(slot)
        const draining = owners.filter(peer => members.isDraining(peer)).length
        return { slot, live: members.liveCountOf(owners), draining }
      })
      .sort((a, b) => a.live - b.live || b.draining - a.draining || a.slot - b.slot)
      .slice(0, capacity(slots.moving().length))
      .map(({ slot }) => slot)
  }
}
