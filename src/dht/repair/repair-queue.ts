import type { Limit } from './stream-limits.ts'

/** What delays the copies and checks that the scan of a slot could not start. */
export class Delays {
  readonly limits = new Set<Limit>()
  /** The end of the earliest backoff. */
  retryAtMs = Infinity

  retryAt(timeMs: number): void {
    this.retryAtMs = Math.min(this.retryAtMs, timeMs)
  }
}

/** Scans a slot. `cost` is counted against the budget. */
type Visit = (slot: number) => { cost: number; delays: Delays }

/**
 * The slots that repair has to scan. Those with fewer than two live owners come first.
 *
 * A slot whose work is delayed is scanned again only when it changes, its backoff ends, or it is next in line at a limit
 * that has room. The end of a copy thus costs a few scans, however many slots wait.
 */
export class RepairQueue {
  readonly #endangered = new Lane()
  readonly #others = new Lane()
  #isIncomplete = false

  get isEmpty(): boolean {
    return this.#endangered.isEmpty && this.#others.isEmpty
  }

  /** The last scan ran out of budget. */
  get isIncomplete(): boolean {
    return this.#isIncomplete
  }

  /** Marks slots as changed. Those that wait keep their places in line. */
  add(slots: Iterable<number>): void {
    for (const slot of slots) this.#laneOf(slot).add(slot)
  }

  /** Marks a slot as changed and sends it to the end of the line, so that its failures cannot starve the others. */
  addLast(slot: number): void {
    const lane = this.#laneOf(slot)
    lane.delete(slot)
    lane.add(slot)
  }

  /** Replaces the set of high-priority slots. */
  putFirst(slots: Iterable<number>): void {
    for (const slot of this.#endangered.slots()) {
      this.#endangered.delete(slot)
      this.#others.add(slot)
    }
    for (const slot of slots) {
      this.#others.delete(slot)
      this.#endangered.add(slot)
    }
  }

  /** Scans the slots that may have work to start, until the budget is spent. */
  scan(budget: number, nowMs: number, visit: Visit): void {
    let left = budget
    this.#isIncomplete = false
    for (const lane of [this.#endangered, this.#others]) {
      for (const slot of lane.ready(nowMs)) {
        if (left <= 0) {
          this.#isIncomplete = true
          return
        }
        const { cost, delays } = visit(slot)
        left -= cost
        lane.scanned(slot, delays)
      }
    }
  }

  #laneOf(slot: number): Lane {
    return this.#endangered.has(slot) ? this.#endangered : this.#others
  }
}

/** The slots of one priority. */
class Lane {
  readonly #changed = new Set<number>()
  readonly #delayed = new Map<number, Delays>()
  /** The slots that wait for each limit, in order of arrival. */
  readonly #lines = new Map<Limit, Set<number>>()
  /** No backoff ends before this time. */
  #retryAtMs = Infinity

  get isEmpty(): boolean {
    return this.#changed.size + this.#delayed.size === 0
  }

  has(slot: number): boolean {
    return this.#changed.has(slot) || this.#delayed.has(slot)
  }

  slots(): number[] {
    return [...this.#changed, ...this.#delayed.keys()]
  }

  add(slot: number): void {
    this.#changed.add(slot)
  }

  delete(slot: number): void {
    this.scanned(slot, new Delays())
  }

  /** Yields the slots to scan. Those in line come first, or changed slots could take all the room that appears. */
  *ready(nowMs: number): Generator<number, void> {
    for (const limit of this.#lines
      .keys()
      .filter(each => each.hasRoom())
      .toArray()) {
      const line = this.#lines.get(limit)
      if (line === undefined || !limit.hasRoom()) continue
      // Peers take turns at the room of the whole mesh.
      this.#lines.delete(limit)
      this.#lines.set(limit, line)
      for (const slot of line) {
        if (!limit.hasRoom()) break
        yield slot
      }
    }
    if (nowMs >= this.#retryAtMs) this.#endBackoffs(nowMs)
    yield* this.#changed
  }

  scanned(slot: number, delays: Delays): void {
    this.#changed.delete(slot)
    for (const limit of this.#delayed.get(slot)?.limits ?? []) {
      if (delays.limits.has(limit)) continue
      const line = this.#lines.get(limit)
      line?.delete(slot)
      if (line?.size === 0) this.#lines.delete(limit)
    }
    for (const limit of delays.limits)
      this.#lines.getOrInsertComputed(limit, () => new Set<number>()).add(slot)
    this.#retryAtMs = Math.min(this.#retryAtMs, delays.retryAtMs)
    if (delays.limits.size > 0 || delays.retryAtMs < Infinity) this.#delayed.set(slot, delays)
    else this.#delayed.delete(slot)
  }

  #endBackoffs(nowMs: number): void {
    this.#retryAtMs = Infinity
    for (const [slot, { retryAtMs }] of this.#delayed) {
      if (retryAtMs <= nowMs) this.#changed.add(slot)
      else this.#retryAtMs = Math.min(this.#retryAtMs, retryAtMs)
    }
  }
}
