import { maxOf } from '../../../base/arrays.ts'

/**
 * Decides how long a writer waits for the reservations of others. A reservation is named `_reservation-RANK-ID.N`,
 * and they take turns in name order. Its owner increments N as a heartbeat, so no clocks are compared.
 */

export const RESERVATION_PREFIX = '_reservation-'

export const TURN = {
  /** The pause between two listings doubles from the first value to the second. */
  firstPauseMs: 20,
  pauseMaxMs: 200,
  /** A reservation whose name stays the same for this long is abandoned. */
  silenceMaxMs: 4_000,
  /** After this the writer goes ahead regardless. */
  waitMaxMs: 3_600_000,
} as const

/** The part of a reservation's name that never changes. */
export function ticketOf(name: string): string {
  return name.replace(/\.\d+$/, '')
}

/** A ticket that follows all of these reservations. */
export function nextTicket(names: readonly string[], id: string): string {
  const ranks = names.map(name => Number.parseInt(name.slice(RESERVATION_PREFIX.length)) || 0)
  return `${RESERVATION_PREFIX}${String(maxOf(ranks, 0) + 1).padStart(12, '0')}-${id}`
}

/** The reservations, among the names of a log, that come before a ticket. Without a ticket, all do. */
export function reservationsBefore(names: readonly string[], own: string | undefined): string[] {
  return names.filter(
    name => name.startsWith(RESERVATION_PREFIX) && (own === undefined || ticketOf(name) < own),
  )
}

/** Remove the abandoned reservations, pause, and list again. */
interface Wait {
  abandoned: string[]
  pauseMs: number
}

/** Waits only for the reservations of its first listing, so that a stream of new ones cannot starve appends. */
export class TurnMachine {
  readonly #own: string | undefined
  #awaited: ReadonlySet<string> | undefined
  /** The value of `#waitedMs` when each name was first listed. */
  #seenMs = new Map<string, number>()
  #waitedMs = 0

  constructor(own: string | undefined) {
    this.#own = own
  }

  /** @returns undefined once it is this writer's turn */
  step(names: readonly string[]): Wait | undefined {
    const before = reservationsBefore(names, this.#own)
    const awaited = (this.#awaited ??= new Set(before.map(ticketOf)))
    const left = before.filter(name => awaited.has(ticketOf(name)))
    const waitedMs = this.#waitedMs
    if (left.length === 0 || waitedMs >= TURN.waitMaxMs) return undefined
    this.#seenMs = new Map(left.map(name => [name, this.#seenMs.get(name) ?? waitedMs]))
    const abandoned = left.filter(name => waitedMs - this.#seenMs.get(name)! >= TURN.silenceMaxMs)
    const pauseMs = Math.min(waitedMs + TURN.firstPauseMs, TURN.pauseMaxMs)
    this.#waitedMs += pauseMs
    return { abandoned, pauseMs }
  }
}
