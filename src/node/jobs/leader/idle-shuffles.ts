import { getOrInsert } from '../../../base/index.ts'
import { sessionOf, type JobSpec, type Plan } from '../../../rdd/index.ts'

interface PlannedJob {
  plan: Plan
  spec: JobSpec
}

/** Shuffle key → time of last use, least recently used first. */
type Uses = Map<string, number>

/** Long enough to look at a result and then save it. After that, the query runs again. */
const IDLE_MS = 600_000
/** The latest shuffles of a session's RDDs, which stay however long they are idle. */
const RETAINED_MAX = 200
/** Keys in one message. */
const TAKEN_MAX = 100

/**
 * Finds the map outputs that `JobLeader` drops before their session ends. Every query and every batch of a stream makes
 * new ones, so a long session would fill the disks. A job that needs a dropped one computes it again.
 */
export class IdleShuffles {
  /** `exchanges` are the shuffles of SQL queries. */
  readonly #sessions = new Map<string, { exchanges: Uses; others: Uses }>()

  use({ plan, spec }: PlannedJob, nowMs: number): void {
    for (const { root, sink } of spec.stages) {
      if (sink.kind !== 'shuffle') continue
      const { key } = spec.shuffles[sink.node]!
      const { exchanges, others } = this.#sessionOf(key)
      exchanges.delete(key)
      others.delete(key)
      const uses = plan.nodes[root]?.op === 'fragment' ? exchanges : others
      uses.set(key, nowMs)
    }
  }

  /** Adds a shuffle from an executor's inventory, which an earlier leader may have made. */
  adopt(key: string, nowMs: number): void {
    const { exchanges, others } = this.#sessionOf(key)
    if (!exchanges.has(key) && !others.has(key)) others.set(key, nowMs)
  }

  /** Removes and returns the keys of the shuffles to drop. */
  take(running: Iterable<PlannedJob>, nowMs: number): string[] {
    for (const job of running) this.use(job, nowMs)
    const idle: string[] = []
    const takeFrom = (uses: Uses, retained: number): void => {
      for (const [key, usedMs] of uses) {
        if (uses.size <= retained || nowMs - usedMs < IDLE_MS || idle.length === TAKEN_MAX) return
        idle.push(key)
        uses.delete(key)
      }
    }
    for (const { exchanges, others } of this.#sessions.values()) {
      takeFrom(exchanges, 0)
      takeFrom(others, RETAINED_MAX)
    }
    return idle
  }

  dropSession(session: string): void {
    this.#sessions.delete(session)
  }

  #sessionOf(key: string): { exchanges: Uses; others: Uses } {
    return getOrInsert(this.#sessions, sessionOf(key), () => ({ exchanges: new Map(), others: new Map() }))
  }
}
