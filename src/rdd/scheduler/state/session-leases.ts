import { SCHEDULER } from '../../config.ts'

/** The weight of a faster task in the moving average of task durations. */
const DECAY_WEIGHT = 0.25
/** The cost of dispatching a task, which bounds the estimate from below. */
const TASK_MIN_MS = 0.15

interface Lease {
  /** The time since the last renewal, as of `checkedMs`. It passes slower under overload. */
  ageMs: number
  checkedMs: number
  /** Executors that may hold data of the session. Undefined if any may. */
  holders: Set<string> | undefined
  /** Those whose inventory named the session. They may know its jobs from an earlier leader. */
  inherited: Set<string>
  /** A moving estimate of the session's task duration. */
  taskMs: number | undefined
}

/**
 * A *session* is one connected program, and its *lease* a timeout that it keeps renewing. When a lease expires,
 * `Scheduler` cancels the session's jobs and drops its outputs. Each lease also has an estimate of its task duration.
 */
export class SessionLeases {
  readonly #leases = new Map<string, Lease>()

  get size(): number {
    return this.#leases.size
  }

  has(session: string): boolean {
    return this.#leases.has(session)
  }

  renew(session: string, nowMs: number): void {
    const known = this.#leases.get(session)
    if (known === undefined)
      this.#leases.set(session, {
        ageMs: 0,
        checkedMs: nowMs,
        holders: new Set(),
        inherited: new Set(),
        taskMs: undefined,
      })
    else Object.assign(known, { ageMs: 0, checkedMs: nowMs })
  }

  /**
   * Starts a lease if there is none, so that its expiry deletes the peer's data. A task may outlive its session.
   * @param isInherited The peer's inventory named the session.
   */
  ensure(session: string, peer: string, nowMs: number, isInherited = false): void {
    if (!this.#leases.has(session)) this.renew(session, nowMs)
    this.addHolders(session, [peer])
    if (isInherited) this.#leases.get(session)!.inherited.add(peer)
  }

  addHolders(session: string, peers: Iterable<string> | 'all'): void {
    const lease = this.#leases.get(session)
    if (lease === undefined) return
    if (peers === 'all') lease.holders = undefined
    else for (const peer of peers) lease.holders?.add(peer)
  }

  inheritedAt(session: string): Iterable<string> {
    return this.#leases.get(session)?.inherited ?? []
  }

  /** Returns the executors that may hold data of the session, or undefined if any may. */
  end(session: string): Iterable<string> | undefined {
    const holders = this.#leases.get(session)?.holders
    this.#leases.delete(session)
    return holders
  }

  expired(nowMs: number, slowdown: number): string[] {
    return [...this.#leases].flatMap(([session, lease]) => {
      lease.ageMs += (nowMs - lease.checkedMs) / slowdown
      lease.checkedMs = nowMs
      return lease.ageMs >= SCHEDULER.leaseMs ? [session] : []
    })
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
