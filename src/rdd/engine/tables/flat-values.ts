import { freshArray } from './fresh-array.ts'

const ROWS_MIN = 256

/** The rows of key i are `order[bounds[i]]` up to, but excluding, `order[bounds[i + 1]]`. */
export interface SortedValues {
  values: readonly unknown[]
  order: Int32Array
  bounds: Int32Array
}

/**
 * The values of one side of a grouping in arrival order, each with its key's index. Lists are built on demand and
 * mostly die young: with a million small long-lived lists, garbage collection would dominate the task.
 */
export class FlatValues {
  /** The generated loop pushes here itself, so that numbers stay unboxed. */
  readonly values = freshArray()
  #places = new Int32Array(ROWS_MIN)
  #count = 0

  /** Records the key of the value that was just pushed. */
  belongsTo(place: number): void {
    if (this.#count === this.#places.length) this.#grow()
    this.#places[this.#count++] = place
  }

  /** Groups the values by key with a stable counting sort. @param keys The number of keys. */
  byKey(keys: number): SortedValues {
    const places = this.#places.subarray(0, this.#count)
    const bounds = endsOf(places, keys)
    const order = new Int32Array(places.length)
    // Each list fills from its end, so its bound becomes its start.
    for (let row = places.length - 1; row >= 0; row--) order[--bounds[places[row]!]!] = row
    return { values: this.values, order, bounds }
  }

  #grow(): void {
    const places = new Int32Array(2 * this.#count)
    places.set(this.#places)
    this.#places = places
  }
}

function endsOf(places: Int32Array, keys: number): Int32Array {
  const ends = new Int32Array(keys + 1)
  for (let row = 0; row < places.length; row++) ends[places[row]!]!++
  for (let place = 1; place <= keys; place++) ends[place]! += ends[place - 1]!
  return ends
}

/** Builds the lists of the keys with indices in [start, end). */
export function listsOf({ values, order, bounds }: SortedValues, start: number, end: number): unknown[][] {
  return cut(gather(values, order.subarray(bounds[start], bounds[end])), bounds.subarray(start, end + 1))
}

/** Finds the first key with the most values. */
export function largestGroup({ bounds }: SortedValues): { place: number; size: number } {
  const largest = { place: 0, size: 0 }
  for (let place = 0; place < bounds.length - 1; place++) {
    const size = bounds[place + 1]! - bounds[place]!
    if (size <= largest.size) continue
    largest.place = place
    largest.size = size
  }
  return largest
}

function gather(values: readonly unknown[], rows: Int32Array): unknown[] {
  const gathered = new Array<unknown>(rows.length)
  for (let i = 0; i < rows.length; i++) gathered[i] = values.at(rows[i]!)
  return gathered
}

function cut(values: readonly unknown[], bounds: Int32Array): unknown[][] {
  const lists = new Array<unknown[]>(bounds.length - 1)
  for (let i = 0, start = 0; i < lists.length; i++) {
    const end = bounds[i + 1]! - bounds[0]!
    // Most lists of a join are this short, and a literal costs a fraction of a call.
    lists[i] = end === start ? [] : end === start + 1 ? [values[start]] : values.slice(start, end)
    start = end
  }
  return lists
}
