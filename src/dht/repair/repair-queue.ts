/** The slots that repair has to scan. Those with fewer than two live owners come first. */
export class RepairQueue {
  readonly #endangered = new Set<number>()
  readonly #others = new Set<number>()
  #isIncomplete = false

  get size(): number {
    return this.#endangered.size + this.#others.size
  }

  /** The last scan ran out of budget. */
  get isIncomplete(): boolean {
    return this.#isIncomplete
  }

  add(slots: Iterable<number>): void {
    for (const slot of slots) if (!this.#endangered.has(slot)) this.#others.add(slot)
  }

  /** Replaces the set of high-priority slots. */
  putFirst(slots: Iterable<number>): void {
    this.#endangered.clear()
    for (const slot of slots) {
      this.#endangered.add(slot)
      this.#others.delete(slot)
    }
  }

  /**
   * Scans slots until the budget is spent.
   * @param visit returns the cost, and whether to requeue the slot
   */
  scan(budget: number, visit: (slot: number) => { cost: number; again: boolean }): void {
    let left = budget
    this.#isIncomplete = false
    for (const queue of [this.#endangered, this.#others]) {
      const again: number[] = []
      for (const slot of queue) {
        if (left <= 0) {
          this.#isIncomplete = true
          break
        }
        queue.delete(slot)
        const visited = visit(slot)
        left -= visited.cost
        if (visited.again) again.push(slot)
      }
      for (const slot of again) queue.add(slot)
    }
  }
}
