/**
 * Merges the accumulator updates of one stage for the program's `SharedVariables`. Each partition counts once and in
 * partition order, so that lists and floating-point sums do not depend on retries or on the order of arrival.
 */
export class AccumulatorMerge {
  readonly #merge: (updates: Uint8Array) => void
  /** Partitions of the stage, ascending. */
  readonly #expected: readonly number[] | undefined
  /** The index of the next partition to merge. */
  #next = 0
  /** Updates that arrived out of order. Undefined for a task that had none. */
  readonly #early = new Map<number, Uint8Array | undefined>()
  /** Partitions that `flush` merged out of order. */
  readonly #done = new Set<number>()

  /** @param expected Partitions of the stage, ascending. @default 0, 1, 2, … */
  constructor(merge: (updates: Uint8Array) => void, expected?: readonly number[]) {
    this.#merge = merge
    this.#expected = expected
  }

  take(partition: number, updates: Uint8Array | undefined): void {
    if (this.isMerged(partition) || this.#early.has(partition)) return
    this.#early.set(partition, updates)
    for (let due = this.#due(); due !== undefined; due = this.#due()) {
      if (!this.#early.has(due) && !this.#done.has(due)) return
      this.#next += 1
      if (!this.#done.delete(due)) this.#mergeNow(due)
    }
  }

  /** Merges the buffered updates without waiting for earlier partitions. */
  flush(): void {
    for (const partition of [...this.#early.keys()].sort((a, b) => a - b)) {
      this.#mergeNow(partition)
      this.#done.add(partition)
    }
  }

  #mergeNow(partition: number): void {
    const updates = this.#early.get(partition)
    this.#early.delete(partition)
    if (updates !== undefined) this.#merge(updates)
  }

  #due(): number | undefined {
    return this.#expected === undefined ? this.#next : this.#expected[this.#next]
  }

  isMerged(partition: number): boolean {
    if (this.#done.has(partition)) return true
    if (this.#expected === undefined) return partition < this.#next
    const due = this.#expected[this.#next]
    return due === undefined || partition < due
  }
}
