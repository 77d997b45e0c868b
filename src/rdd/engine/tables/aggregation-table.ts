import { estimateBytes } from '../../../rows/codec/index.ts'
import type { MemoryHolding } from '../../task/task-memory.ts'
import { freshArray } from './fresh-array.ts'
import { KeyIndex } from './key-index.ts'

/** What an entry takes besides its key's text and its value, by estimate. */
const ENTRY_BYTES = 64
/** `locate` gives this for a new key that a frozen table does not take. */
export const MISSED = -0x8000_0000

/**
 * A table from keys, compared by content, to values, for aggregations.
 *
 * `values[i]` belongs to `keys[i]`, in the order of first insertion. A caller that gets a negative index from
 * `locate` pushes the value of the new key at once: it then stands at `~index`. A table that is refused memory
 * freezes: it takes no new key any more, `locate` gives MISSED for new keys, and the caller puts their pairs
 * elsewhere.
 */
export class AggregationTable extends KeyIndex {
  values = freshArray()
  readonly #memory: MemoryHolding
  readonly #freezes: boolean
  #frozen = false
  #restoring = false

  /**
   * @param memory The table charges it for every new key.
   * @param options.freezes Whether the table freezes when it is refused memory. Otherwise it holds its keys whatever
   *   the limits say, and whoever fills it has a bound of its own.
   */
  constructor(memory: MemoryHolding, options: { freezes: boolean }) {
    super()
    this.#memory = memory
    this.#freezes = options.freezes
  }

  get isFrozen(): boolean {
    return this.#frozen
  }

  /** Finds a key: its index, or `~index` of the place that was just made for it. */
  locate(key: unknown): number {
    const index = this.find(key)
    return index >= 0 ? index : this.insert(key)
  }

  /** Makes a place for the key that was just not found. Gives `~index`, or MISSED. */
  insert(key: unknown): number {
    const keyBytes =
      typeof key === 'string' ? 2 * key.length : typeof key === 'number' ? 0 : estimateBytes(key)
    if (!this.#frozen && this.#takes(ENTRY_BYTES + keyBytes)) return ~this.add(key)
    this.#frozen = true
    return MISSED
  }

  /**
   * Puts in a key that the table does not have, whatever the limits say. The caller then pushes its value, as after
   * `locate`.
   */
  restore(key: unknown): void {
    this.#restoring = true
    this.locate(key)
    this.#restoring = false
  }

  /** Freezes the table: it takes no new key from now on. */
  freeze(): void {
    this.#frozen = true
  }

  /** Empties the table and ends its freezing. It makes new arrays: whoever holds the old ones keeps them. */
  override clear(): void {
    super.clear()
    this.#frozen = false
    this.values = freshArray()
    this.#memory.tryResize(0)
  }

  /** Whether the table has room for a new key. The first one always has: without any key, nothing would ever end. */
  #takes(bytes: number): boolean {
    if (this.#memory.tryGrow(bytes)) return true
    if (this.#freezes && this.keys.length > 0 && !this.#restoring) return false
    this.#memory.hold(bytes)
    return true
  }
}
