/** Spreads a sequence of splits over peers, evenly and in long runs. */

/** A split, and what it costs each peer that may read it. */
export interface Item {
  costs: ReadonlyMap<string, number>
  /** Neighbours with the same group have the same replicas, and first go to one peer together. */
  group: unknown
}

/**
 * A move must lower the sum of the loads raised to this power. That sum stands for the highest load, but still prefers
 * the cheaper of two even assignments. Loads of 1 and 1 give 2, whereas 0.5 and 1.5 give 5.1.
 */
const POWER = 4
/** Nearly all of the gain comes in the first few sweeps. */
const SWEEPS_MAX = 6
/** A move that starts a new run must gain more than this fraction of an even load. */
const NEW_RUN_FRACTION = 0.05

/** The items from `start` up to `end`, which move together. */
interface Unit {
  start: number
  end: number
  costs: ReadonlyMap<string, number>
}

/** @returns the peer of each item */
export function balanced(items: readonly Item[], workers: ReadonlyMap<string, number>): string[] {
  const assignment = new Assignment(items, workers)
  const groups = groupsOf(items)
  for (const group of groups.toSorted((a, b) => a.costs.size - b.costs.size)) assignment.improve(group)
  sweep(groups, group => assignment.improve(group))
  // Only the ends of groups and of runs move, so that runs stay long.
  const { readers } = assignment
  const isInner = (at: number): boolean =>
    [at - 1, at + 1].every(next => readers[next] === readers[at] && items[next]?.group === items[at]?.group)
  const singles = items.map(({ costs }, at) => ({ start: at, end: at + 1, costs }))
  sweep(singles, single => !isInner(single.start) && assignment.improve(single))
  return readers
}

/** Visits the units forwards and backwards in turn, until none moves. */
function sweep(units: readonly Unit[], move: (unit: Unit) => boolean): void {
  for (let round = 0; round < SWEEPS_MAX; round++) {
    const moved = (round % 2 === 0 ? units : units.toReversed()).filter(move)
    if (moved.length === 0) return
  }
}

function groupsOf(items: readonly Item[]): Unit[] {
  const groups: (Unit & { costs: Map<string, number> })[] = []
  for (const [at, { group, costs }] of items.entries()) {
    const last = groups.at(-1)
    if (last === undefined || items[at - 1]?.group !== group)
      groups.push({ start: at, end: at + 1, costs: new Map(costs) })
    else {
      last.end++
      for (const [peer, cost] of last.costs) last.costs.set(peer, cost + costs.get(peer)!)
    }
  }
  return groups
}

class Assignment {
  /** Empty for an item without a peer so far. */
  readonly readers: string[]
  readonly #workers: ReadonlyMap<string, number>
  readonly #loads = new Map<string, number>()
  /** The load of a worker if all were equal. */
  readonly #evenLoad: number

  constructor(items: readonly Item[], workers: ReadonlyMap<string, number>) {
    this.readers = items.map(() => '')
    this.#workers = workers
    const total = items.reduce((sum, { costs }) => sum + Math.min(...costs.values()), 0)
    this.#evenLoad = total / workers.values().reduce((sum, count) => sum + count, 0) || 1
  }

  /** Gives the unit to the peer where it adds least to the highest load. @returns whether it has moved */
  improve({ start, end, costs }: Unit): boolean {
    const former = this.readers[start]!
    this.#add(former, -(costs.get(former) ?? 0))
    let best = { peer: former, growth: Infinity }
    for (const [peer, cost] of costs) {
      const newRuns = Number(this.readers[start - 1] !== peer) + Number(this.readers[end] !== peer)
      const growth = this.#growth(peer, cost + (newRuns * NEW_RUN_FRACTION * this.#evenLoad) / 2)
      if (growth < best.growth || (growth === best.growth && peer === former)) best = { peer, growth }
    }
    this.#add(best.peer, costs.get(best.peer)!)
    this.readers.fill(best.peer, start, end)
    return best.peer !== former
  }

  #add(peer: string, cost: number): void {
    this.#loads.set(peer, (this.#loads.get(peer) ?? 0) + cost)
  }

  #growth(peer: string, cost: number): number {
    const workers = this.#workers.get(peer)!
    const load = this.#loads.get(peer) ?? 0
    const weigh = (some: number): number => workers * (some / workers / this.#evenLoad) ** POWER
    return weigh(load + cost) - weigh(load)
  }
}
