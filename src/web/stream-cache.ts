import { withDeadline } from '../base/index.ts'
import type { Mesh, StreamStatus } from '../node/index.ts'

const REFRESH = { everyMs: 5_000, timeoutMs: 300_000, coreShareMax: 0.008 }

/** The checkpoints. Each refresh lists their sources, so it happens only on demand, and less often the more it costs. */
export class StreamCache {
  /** The result of the last finished refresh; empty if that failed. */
  latest: StreamStatus[] = []
  #refresh = Promise.resolve(this.latest)
  #dueMs = 0

  /** Starts a refresh if one is due. The caller need not wait for it, nor handle its failure. */
  read(mesh: Pick<Mesh, 'streams'>): Promise<StreamStatus[]> {
    if (performance.now() < this.#dueMs) return this.#refresh
    this.#dueMs = Infinity
    const before = performance.eventLoopUtilization()
    const signal = withDeadline('listing the checkpoints', REFRESH.timeoutMs)
    this.#refresh = mesh.streams({ signal }).finally(() => {
      signal[Symbol.dispose]()
      const busyMs = performance.eventLoopUtilization(before).active
      this.#dueMs = performance.now() + Math.max(REFRESH.everyMs, busyMs / REFRESH.coreShareMax)
    })
    this.#refresh.then(streams => (this.latest = streams)).catch(() => (this.latest = []))
    return this.#refresh
  }
}
