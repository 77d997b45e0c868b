import { hashKey } from './hashing.ts'
import { keyEquals } from './key-equality.ts'
import { asNumber } from './value-kind.ts'

/**
 * An insertion-ordered map whose keys are compared by content (key-equality.ts). Primitives use a native Map, with
 * bigints normalized; containers use their content hash. A key seen as both a number and a bigint is stored as the
 * number.
 */
export class KeyedMap<K, V> {
  readonly #entries: [K, V][] = []
  readonly #primitives = new Map<unknown, number>()
  readonly #containers = new Map<number, number[]>()

  get(key: K): V | undefined {
    const index = this.#find(key)
    return index < 0 ? undefined : this.#entries[index]![1]
  }

  set(key: K, value: V): void {
    const index = this.#find(key)
    if (index >= 0) this.#entries[index]![1] = value
    else this.#insert(key, value)
  }

  /** Stores `change(current)`, or `change(initial)` for a new key, with one lookup. */
  update(key: K, initial: V, change: (value: V) => V): void {
    const index = this.#find(key)
    if (index < 0) this.#insert(key, change(initial))
    else {
      const entry = this.#entries[index]!
      entry[1] = change(entry[1])
    }
  }

  entries(): readonly (readonly [K, V])[] {
    return this.#entries
  }

  /** A native Map that uses the first of each set of equal keys. */
  toMap(): Map<K, V> {
    return new Map(this.#entries)
  }

  #find(key: K): number {
    if (typeof key !== 'object' || key === null) {
      const index = this.#primitives.get(primitive(key)) ?? -1
      if (typeof key === 'number' && index >= 0) this.#entries[index]![0] = key
      return index
    }
    return this.#containers.get(hashKey(key))?.find(index => keyEquals(this.#entries[index]![0], key)) ?? -1
  }

  #insert(key: K, value: V): void {
    const index = this.#entries.push([key, value]) - 1
    if (typeof key !== 'object' || key === null) {
      this.#primitives.set(primitive(key), index)
      return
    }
    const hash = hashKey(key)
    const bucket = this.#containers.get(hash)
    if (bucket === undefined) this.#containers.set(hash, [index])
    else bucket.push(index)
  }
}

function primitive(key: unknown): unknown {
  return typeof key === 'bigint' ? asNumber(key) : key
}
