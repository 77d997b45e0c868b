import type { RepairGoals } from './repair-goals.ts'
import type { RepairMembers } from './repair-members.ts'
import type { RepairViews } from './repair-types.ts'
import { slotBatch, type SlotCommand } from '../slots/slot-table.machine.ts'

/** Rows of one slot command: 2,048 rows of three owners are about 20 KiB. */
const ROWS_MAX = 2048

interface Step {
  type: SlotCommand['type']
  slots: readonly number[]
  /** The command gives the slots the owners that the plan wants. */
  reachesGoals?: boolean
}

/** Tracks which slot moves are ready for their next phase, and builds the highest-priority slot command. */
export class RepairMoves {
  readonly #views: RepairViews
  readonly #members: RepairMembers
  readonly #goals: RepairGoals
  readonly #promotable = new Set<number>()
  readonly #retirable = new Set<number>()

  constructor(views: RepairViews, members: RepairMembers, goals: RepairGoals) {
    this.#views = views
    this.#members = members
    this.#goals = goals
  }

  /** Records which phases of a slot's move a scan found safe. */
  setReadiness(slot: number, { promotable, retirable }: { promotable: boolean; retirable: boolean }): void {
    if (promotable) this.#promotable.add(slot)
    else this.#promotable.delete(slot)
    if (retirable) this.#retirable.add(slot)
    else this.#retirable.delete(slot)
  }

  /** Dequeues the next command to propose, with its slots. @param capacity how many more moves may begin */
  next(capacity: (moving: number) => number): { command: SlotCommand; slots: readonly number[] } | undefined {
    const step = this.#nextStep(capacity)
    if (step === undefined) return undefined
    const { type, reachesGoals = false } = step
    const named = step.slots.slice(0, ROWS_MAX)
    const changes = named.map(slot => ({
      slot,
      epoch: this.#views.slots.row(slot).epoch,
      owners: reachesGoals ? this.#goals.get(slot) : [],
    }))
    for (const slot of named) {
      this.#promotable.delete(slot)
      this.#retirable.delete(slot)
      if (reachesGoals) this.#goals.delete(slot)
    }
    return { command: { type, batch: slotBatch(changes) }, slots: named }
  }

  /** Commands that end a move come before those that begin one. */
  #nextStep(capacity: (moving: number) => number): Step | undefined {
    const { slots, blocks } = this.#views
    const goals = this.#goals
    const promotable = [...this.#promotable].filter(slot => !goals.has(slot))
    if (promotable.length > 0) return { type: 'slot-move-promote', slots: promotable }
    if (this.#retirable.size > 0) return { type: 'slot-move-retire', slots: [...this.#retirable] }
    // A plan in progress may supersede the current goals.
    if (goals.size === 0 || goals.planning) return undefined
    const obsolete = goals.slots().filter(slot => slots.row(slot).pending.length > 0)
    if (obsolete.length > 0) return { type: 'slot-move-cancel', slots: obsolete }
    goals.forgetReached()
    const withData = new Set(blocks.slotsWithData())
    const isFree = (slot: number): boolean => slots.row(slot).owners.length === 0 || !withData.has(slot)
    const assignable = goals.slots().filter(slot => isFree(slot) && slots.row(slot).retiring.length === 0)
    if (assignable.length > 0) return { type: 'slots-assign', slots: assignable, reachesGoals: true }
    const endangered = goals
      .slots()
      .filter(slot => !isFree(slot))
      .map(slot => ({ slot, live: this.#members.liveCountOf(slots.row(slot).owners) }))
      .sort((a, b) => a.live - b.live || a.slot - b.slot)
      .slice(0, capacity(slots.moving().length))
      .map(({ slot }) => slot)
    return endangered.length === 0
      ? undefined
      : { type: 'slot-move-begin', slots: endangered, reachesGoals: true }
  }
}
