import { setBounded } from '../../../base/maps.ts'
import type { DirectoryNode } from './nodes.ts'

/** Smaller directories take a page or two to list, so sorting is cheaper than caching. */
const CACHED_ENTRIES_MIN = 1_000
/** Directories cached, with LRU eviction. The cache costs 8 bytes per name. */
const CACHED_DIRECTORIES_MAX = 8
/** A directory is evicted after this many changes without a listing. */
const CHANGES_MAX = 1_000

interface Order {
  names: string[]
  /** Since it was last listed. */
  changes: number
}

/** Caches the sorted names of large directories, so that each page of a listing need not sort them again. */
export class SortedNameCache {
  readonly #orders = new Map<DirectoryNode, Order>()

  /** Up to `limit` names after `startAfter`, in order. */
  page(directory: DirectoryNode, startAfter: string | undefined, limit: number): string[] {
    const { entries } = directory
    if (entries.size < CACHED_ENTRIES_MIN) {
      this.#orders.delete(directory)
      return pageOf(entries.keys(), startAfter, limit)
    }
    const names = this.#orders.get(directory)?.names ?? [...entries.keys()].sort()
    setBounded(this.#orders, directory, { names, changes: 0 }, CACHED_DIRECTORIES_MAX)
    const from = startAfter === undefined ? 0 : lowerBound(names, startAfter)
    const isThere = names[from] === startAfter
    const start = startAfter !== undefined && isThere ? from + 1 : from
    return names.slice(start, start + limit)
  }

  added(directory: DirectoryNode, name: string): void {
    const names = this.#changed(directory)
    names?.splice(lowerBound(names, name), 0, name)
  }

  removed(directory: DirectoryNode, name: string): void {
    const names = this.#changed(directory)
    names?.splice(lowerBound(names, name), 1)
  }

  #changed(directory: DirectoryNode): string[] | undefined {
    const order = this.#orders.get(directory)
    if (order === undefined) return undefined
    if (++order.changes <= CHANGES_MAX) return order.names
    this.#orders.delete(directory)
    return undefined
  }
}

/** One sorted page of unsorted names. */
export function pageOf(names: Iterable<string>, startAfter: string | undefined, limit: number): string[] {
  const behind = [...names].filter(name => startAfter === undefined || name > startAfter).sort()
  return behind.slice(0, limit)
}

/** Binary search for the name's position or insertion point. */
function lowerBound(names: readonly string[], name: string): number {
  let [low, high] = [0, names.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (names[middle]! < name) low = middle + 1
    else high = middle
  }
  return low
}
