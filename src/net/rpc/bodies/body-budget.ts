import { invariant, type BodyClass } from '../../../base/index.ts'
import { BODY_BUDGETS, BODY_WINDOW_BYTES, BODY_WINDOW_BYTES_MIN } from '../../config.ts'
import type { BodyBudgetLimits } from '../../config.ts'

/** Monotonic timestamps of one body, updated by its receiver. */
export interface BodyActivity {
  readonly openedMs: number
  /** When it was last read, or moved up in the queue of its connection. */
  readonly movedMs: number
}

interface Ticket {
  activity: BodyActivity | undefined
  windowBytes: number
  onAdmit: (windowBytes: number) => void
}

/**
 * Credit for the inbound bodies of one class. The first bodies get the full window, later ones a share of what is
 * left, and every admitted one at least the minimum, so that reading many at once never stalls; past `bodiesMax` they
 * wait. The sum of all windows never exceeds `bytesMax`.
 */
export class BodyBudget {
  readonly #limits: BodyBudgetLimits
  readonly #admitted = new Set<Ticket>()
  readonly #waiting = new Set<Ticket>()
  #grantedBytes = 0
  /** The last body to finish, or to move before its admission. Short bodies may start and end between two checks. */
  #lastOutside: BodyActivity | undefined

  /** @throws when the minimum windows of `bodiesMax` bodies do not fit in `bytesMax`. */
  constructor(limits: BodyBudgetLimits) {
    invariant(limits.bodiesMax * BODY_WINDOW_BYTES_MIN <= limits.bytesMax, 'a budget holds its least windows')
    this.#limits = limits
  }

  get bodies(): number {
    return this.#admitted.size
  }

  get grantedBytes(): number {
    return this.#grantedBytes
  }

  /**
   * Asks for a window. `onAdmit` may be called at once.
   * @returns a function that gives the window, or the place in the queue, back; it may be called twice
   */
  admit(onAdmit: (windowBytes: number) => void, activity?: BodyActivity): () => void {
    const ticket: Ticket = { activity, windowBytes: 0, onAdmit }
    this.#waiting.add(ticket)
    this.#admitWaiting()
    return () => {
      if (this.#waiting.delete(ticket)) return
      if (!this.#admitted.delete(ticket)) return
      this.#lastOutside = activity
      this.#grantedBytes -= ticket.windowBytes
      this.#admitWaiting()
    }
  }

  /** Reports that a body has moved which is not admitted. Admitted ones may be waiting for its reader. */
  onMoved(activity: BodyActivity): void {
    this.#lastOutside = activity
  }

  /** True when a body that is no newer than `openedByMs` has moved since `sinceMs`. */
  hasMoved({ sinceMs, openedByMs }: { sinceMs: number; openedByMs: number }): boolean {
    const counts = (activity: BodyActivity | undefined): boolean =>
      activity !== undefined && activity.movedMs >= sinceMs && activity.openedMs <= openedByMs
    return counts(this.#lastOutside) || this.#admitted.values().some(({ activity }) => counts(activity))
  }

  #admitWaiting(): void {
    for (const ticket of this.#waiting) {
      if (this.#admitted.size >= this.#limits.bodiesMax) return
      this.#waiting.delete(ticket)
      this.#admitted.add(ticket)
      const reservedBytes = (this.#limits.bodiesMax - this.#admitted.size) * BODY_WINDOW_BYTES_MIN
      const freeBytes = this.#limits.bytesMax - this.#grantedBytes - reservedBytes
      ticket.windowBytes = Math.max(
        BODY_WINDOW_BYTES_MIN,
        Math.min(BODY_WINDOW_BYTES, Math.floor(freeBytes / 4)),
      )
      this.#grantedBytes += ticket.windowBytes
      invariant(this.#grantedBytes <= this.#limits.bytesMax, 'windows stay inside the budget')
      ticket.onAdmit(ticket.windowBytes)
    }
  }
}

/** Creates a process's budgets, one for each class. */
export function newBudgets(): Record<BodyClass, BodyBudget> {
  return {
    ingress: new BodyBudget(BODY_BUDGETS.ingress),
    'pipeline-head': new BodyBudget(BODY_BUDGETS['pipeline-head']),
    'pipeline-middle': new BodyBudget(BODY_BUDGETS['pipeline-middle']),
    replica: new BodyBudget(BODY_BUDGETS.replica),
    fetch: new BodyBudget(BODY_BUDGETS.fetch),
    result: new BodyBudget(BODY_BUDGETS.result),
  }
}
