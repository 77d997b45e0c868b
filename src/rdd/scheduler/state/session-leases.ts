import { SCHEDULER } from '../../config.ts'

/** What the latest task counts in the pace of its session when it was quicker than those before. */
const PACE_WEIGHT = 0.25
/** Less is the cost of handing it over. */
const PACE_MIN_MS = 0.15

interface Lease {
  untilMs: number
  /** How long its tasks took of late. */
  paceMs: number | undefined
}

/** The sessions whose requesters were heard of not long ago, and how long their tasks take. */
export class SessionLeases {
  readonly #leases = new Map<string, Lease>()

  has(session: string): boolean {
    return this.#leases.has(session)
  }

  renew(session: string, nowMs: number): void {
    const untilMs = nowMs + SCHEDULER.leaseMs
    const known = this.#leases.get(session)
    if (known === undefined) this.#leases.set(session, { untilMs, paceMs: undefined })
    else known.untilMs = untilMs
  }

  /** Something is kept for it, whose end somebody has to say: a task may go on after its session was forgotten. */
  found(session: string, nowMs: number): void {
    if (!this.#leases.has(session)) this.renew(session, nowMs)
  }

  end(session: string): void {
    this.#leases.delete(session)
  }

  expired(nowMs: number): string[] {
    return [...this.#leases].flatMap(([session, { untilMs }]) => (untilMs <= nowMs ? [session] : []))
  }

  /** A slow task counts at once, quick ones little by little: a long one must not get others queued behind it. */
  took(session: string, durationMs: number): void {
    const lease = this.#leases.get(session)
    if (lease === undefined) return
    const known = lease.paceMs ?? durationMs
    const paceMs = Math.max(durationMs, known + (durationMs - known) * PACE_WEIGHT)
    lease.paceMs = Math.max(PACE_MIN_MS, paceMs)
  }

  /** Infinite of a session that has had no task yet: it may be a long one. */
  paceMs(session: string): number {
    return this.#leases.get(session)?.paceMs ?? Infinity
  }
}
