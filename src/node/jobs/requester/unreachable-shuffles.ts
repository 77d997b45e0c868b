import { addCount } from '../../../base/maps.ts'

/** Fingerprints in one renewal of the lease. */
const REPORTED_MAX = 5_000

/**
 * Finds the shuffles whose RDDs were garbage-collected, as Spark's ContextCleaner does, so that a loop does not fill the
 * disks. Age alone would not do: a recomputation may draw other random values, or find its source files gone.
 */
export class UnreachableShuffles {
  /** Owner → the fingerprints of its shuffles. */
  readonly #owned = new WeakMap<object, Set<string>>()
  readonly #ownerCounts = new Map<string, number>()
  readonly #unreported = new Set<string>()
  readonly #collected = new FinalizationRegistry<string>(fingerprint => this.#removeOwner(fingerprint))

  /** Call for each shuffle of a job that starts. */
  use(fingerprint: string, owners: readonly object[]): void {
    this.#unreported.delete(fingerprint)
    for (const owner of owners) {
      const owned = this.#owned.getOrInsertComputed(owner, () => new Set<string>())
      if (owned.has(fingerprint)) continue
      owned.add(fingerprint)
      addCount(this.#ownerCounts, fingerprint, 1)
      this.#collected.register(owner, fingerprint)
    }
  }

  /** The fingerprints that the leader has yet to get. */
  unreported(): string[] {
    return [...this.#unreported].slice(0, REPORTED_MAX)
  }

  markReported(fingerprints: readonly string[]): void {
    for (const fingerprint of fingerprints) this.#unreported.delete(fingerprint)
  }

  #removeOwner(fingerprint: string): void {
    addCount(this.#ownerCounts, fingerprint, -1)
    if (!this.#ownerCounts.has(fingerprint)) this.#unreported.add(fingerprint)
  }
}
