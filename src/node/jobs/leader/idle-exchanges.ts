import type { ActiveJob } from './active-job.ts'

/** People look at a result and then save it within this time. Later, its steps run again. */
const IDLE_MS = 600_000
const TOLD_MAX = 100

/**
 * Knows when the exchanges of SQL were last needed. Other map outputs stay as long as their session, but each query makes
 * new exchanges, and a notebook that is open all day would fill the disks with them.
 */
export class IdleExchanges {
  /** By the names of their shuffles, the one needed longest ago first. */
  readonly #neededMs = new Map<string, number>()

  /** The job has begun, or still runs. */
  neededBy({ plan, spec }: Pick<ActiveJob, 'plan' | 'spec'>, nowMs: number): void {
    for (const { root, sink } of spec.stages) {
      if (sink.kind !== 'shuffle' || plan.nodes[root]?.op !== 'fragment') continue
      const { key } = spec.shuffles[sink.node]!
      this.#neededMs.delete(key)
      this.#neededMs.set(key, nowMs)
    }
  }

  /** Those that may go now, as many as one message names. Each is told once. */
  take(nowMs: number): string[] {
    const idle: string[] = []
    for (const [key, neededMs] of this.#neededMs) {
      if (nowMs - neededMs < IDLE_MS || idle.length === TOLD_MAX) break
      idle.push(key)
      this.#neededMs.delete(key)
    }
    return idle
  }
}
