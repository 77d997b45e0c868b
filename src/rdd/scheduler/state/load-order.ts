import { invariant } from '../../../base/errors.ts'

interface Loaded {
  /** Unique, and rising in the order of joining. */
  readonly number: number
  workers: number
  running: { size: number }
}

/**
 * Executors sorted by their tasks per worker, so that no step of the scheduler scans them all. Among equals, larger and
 * then older executors come first: successive small jobs meet the same few, with warm workers and open connections.
 */
export class LoadOrder<Executor extends Loaded> {
  readonly #sorted: Executor[] = []
  /** The sums over all executors. */
  workers = 0
  running = 0

  get sorted(): readonly Executor[] {
    return this.#sorted
  }

  add(executor: Executor): void {
    this.#sorted.splice(this.#placeOf(executor), 0, executor)
    this.workers += executor.workers
    this.running += executor.running.size
  }

  /** Call before the executor's workers or tasks change. */
  delete(executor: Executor): void {
    this.#sorted.splice(this.#placeOf(executor), 1)
    this.workers -= executor.workers
    this.running -= executor.running.size
  }

  #placeOf(executor: Executor): number {
    let low = 0
    for (let high = this.#sorted.length; low < high;) {
      const middle = (low + high) >> 1
      if (compare(this.#sorted[middle]!, executor) < 0) low = middle + 1
      else high = middle
    }
    return low
  }

  assertInvariants(executors: readonly Executor[]): void {
    invariant(
      executors.length === this.#sorted.length &&
        executors.toSorted(compare).every((executor, at) => executor === this.#sorted[at]),
      'the executors are sorted by their load',
    )
    const running = executors.reduce((sum, executor) => sum + executor.running.size, 0)
    invariant(running === this.running, `${this.running} attempts of ${running} are counted`)
  }
}

/** Assigned tasks per worker. */
export function loadOf({ workers, running }: Loaded): number {
  return workers === 0 ? Number.MAX_VALUE : running.size / workers
}

function compare(a: Loaded, b: Loaded): number {
  return loadOf(a) - loadOf(b) || b.workers - a.workers || a.number - b.number
}
