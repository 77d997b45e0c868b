import { invariant } from '../../base/errors.ts'
import { setBounded } from '../../base/maps.ts'
import { ACCUMULATOR } from './shared-config.ts'

/** A partition of a persisted RDD, as one action computes it. */
export type CachedSource = [key: string, partition: number]

/** The accumulator id under which a task lists the `CachedSource`s that it depends on. */
export const CACHED_SOURCES_ID = 'cached sources'

/**
 * The accumulator updates of persisted RDDs, in the requester. A task delivers them before it caches their partition,
 * since whoever reads the cache does not run the functions again. In each action, only the first updates of a partition count.
 * They wait for a task that names the partition, so that they are merged in the order of its stage.
 */
export class CachedUpdates {
  /** The partitions whose updates have arrived, by key. */
  readonly #arrived = new Map<string, Set<number>>()
  readonly #waiting = new Map<string, Map<number, Uint8Array>>()

  add([key, partition]: CachedSource, updates: Uint8Array): void {
    const arrived = this.#arrived.get(key) ?? new Set()
    setBounded(this.#arrived, key, arrived, ACCUMULATOR.cachesMax)
    if (arrived.has(partition)) return
    arrived.add(partition)
    this.#waiting.getOrInsertComputed(key, () => new Map()).set(partition, updates)
  }

  /** Returns the updates of a partition, unless they have been taken. */
  take([key, partition]: CachedSource): Uint8Array | undefined {
    const waiting = this.#waiting.get(key)
    const updates = waiting?.get(partition)
    waiting?.delete(partition)
    if (waiting?.size === 0) this.#waiting.delete(key)
    return updates
  }

  /** Returns what no task has named, as after a helper job or a cancelled one. */
  takeRest(): Uint8Array[] {
    const rest = [...this.#waiting.values()].flatMap(waiting => [...waiting].sort(([a], [b]) => a - b))
    this.#waiting.clear()
    return rest.map(([, updates]) => updates)
  }

  assertInvariants(): void {
    for (const [key, waiting] of this.#waiting) {
      const arrived = this.#arrived.get(key)
      invariant(waiting.size > 0, `nothing waits of ${key}`)
      invariant(arrived?.isSupersetOf(waiting) !== false, `updates of ${key} could count twice`)
    }
  }
}

/** Parses what a task has sent under `CACHED_SOURCES_ID`. */
export function cachedSources(sent: unknown): CachedSource[] {
  return (Array.isArray(sent) ? sent : []).flatMap((each: unknown): CachedSource[] =>
    Array.isArray(each) && typeof each[0] === 'string' && typeof each[1] === 'number'
      ? [[each[0], each[1]]]
      : [],
  )
}
