import type { SharedBroadcast } from '../../broadcast/index.ts'

/**
 * Tracks the LRU cache of broadcasts in one worker, for its `WorkerHandle`. The peer decides on evictions, so that a
 * broadcast cannot be evicted between a task's dispatch and its start.
 */
export class WorkerBroadcasts {
  readonly #bytesMax: number
  /** Bytes of each; the least recently used first. */
  readonly #known = new Map<string, number>()
  #bytes = 0

  /** @param bytesMax The encoded size that a worker may retain between tasks. */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** Returns the broadcasts to send before a task, and those to evict for them. */
  prepare(needed: readonly SharedBroadcast[]): { send: SharedBroadcast[]; drop: string[] } {
    const send = needed.filter(({ id }) => !this.#known.has(id))
    for (const { id, bytes } of needed) {
      if (!this.#known.delete(id)) this.#bytes += bytes.byteLength
      this.#known.set(id, bytes.byteLength)
    }
    const drop: string[] = []
    const wanted = new Set(needed.map(({ id }) => id))
    for (const [id, bytes] of this.#known) {
      if (this.#bytes <= this.#bytesMax) break
      if (wanted.has(id)) continue
      this.#known.delete(id)
      this.#bytes -= bytes
      drop.push(id)
    }
    return { send, drop }
  }

  /** Returns the ids that the worker has and must drop. */
  forget(ids: readonly string[]): string[] {
    return ids.filter(id => {
      const bytes = this.#known.get(id)
      if (bytes === undefined) return false
      this.#known.delete(id)
      this.#bytes -= bytes
      return true
    })
  }
}
