import { SCHEDULER } from '../../config.ts'

/** The weight of a faster task in the moving average of task durations. */
const DECAY_WEIGHT = 0.25
/** The cost of dispatching a task, which bounds the estimate from below. */
const TASK_MIN_MS = 0.15

interface Lease {
  untilMs: number
  /** A moving estimate of the session's task duration. */
  taskMs: number | undefined
}

/** The leases of live sessions, with an estimate of each session's task duration. */
export class SessionLeases {
  readonly #leases = new Map<string, Lease>()

  has(session: string): boolean {
    return this.#leases.has(session)
  }

  renew(session: string, nowMs: number): void {
    const untilMs = nowMs + SCHEDULER.leaseMs
    const known = this.#leases.get(session)
    if (known === undefined) this.#leases.set(session, { untilMs, taskMs: undefined })
    else known.untilMs = untilMs
  }

  /** Starts a lease if there is none, so that its expiry deletes the outputs. A task may outlive its session. */
  ensure(session: string, nowMs: number): void {
    if (!this.#leases.has(session)) this.renew(session, nowMs)
  }

  end(session: string): void {
    this.#leases.delete(session)
  }

  expired(nowMs: number): string[] {
    return [...this.#leases].flatMap(([session, { untilMs }]) => (untilMs <= nowMs ? [session] : []))
  }

  /** The estimate rises at once and decays slowly, so that tasks do not queue behind long ones. */
  recordDuration(session: string, durationMs: number): void {
    const lease = this.#leases.get(session)
    if (lease === undefined) return
    const known = lease.taskMs ?? durationMs
    const taskMs = Math.max(durationMs, known + (durationMs - known) * DECAY_WEIGHT)
    lease.taskMs = Math.max(TASK_MIN_MS, taskMs)
  }

  /** Infinity until the session has finished a task, since the first may be long. */
  taskMs(session: string): number {
    return this.#leases.get(session)?.taskMs ?? Infinity
  }
}
