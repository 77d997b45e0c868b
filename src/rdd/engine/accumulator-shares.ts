import { AsyncLocalStorage } from 'node:async_hooks'
import { AccumulatorShare, type AccumulatorKind, type AccumulatorUpdates } from '../shared/accumulator.ts'

type Shares = Map<string, AccumulatorShare>

/** The rest of a task may have calls in flight while it computes a cached partition, so a flag would not do. */
const scopes = new AsyncLocalStorage<Shares>()

/** What the running attempt of one job has added to accumulators, with the terms of each cached partition apart. */
export class AccumulatorShares {
  readonly #ofTask: Shares = new Map()
  /** The cached partitions that are being computed. */
  readonly #open = new Set<Shares>()

  /** Returns the `add` of an accumulator. */
  adder(id: string, kind: AccumulatorKind): (term: unknown) => void {
    const create = (): AccumulatorShare => new AccumulatorShare(kind)
    const ofTask = this.#ofTask.getOrInsertComputed(id, create)
    return term => {
      const scope = this.#open.size === 0 ? undefined : scopes.getStore()
      // A connection that an earlier partition has opened calls back in that partition's scope.
      if (scope === undefined || !this.#open.has(scope)) ofTask.add(id, term)
      else scope.getOrInsertComputed(id, create).add(id, term)
    }
  }

  /** Returns the terms that `compute` adds, and leaves them out of the task's. */
  async apart(compute: () => Promise<void>): Promise<AccumulatorUpdates> {
    const scope: Shares = new Map()
    this.#open.add(scope)
    try {
      await scopes.run(scope, compute)
    } finally {
      this.#open.delete(scope)
    }
    return taken(scope)
  }

  /** Returns the task's terms, and resets them. */
  take(): AccumulatorUpdates {
    return taken(this.#ofTask)
  }
}

function taken(shares: Shares): AccumulatorUpdates {
  const updates: AccumulatorUpdates = []
  for (const [id, share] of shares) if (share.begun) updates.push([id, share.take()])
  return updates
}
