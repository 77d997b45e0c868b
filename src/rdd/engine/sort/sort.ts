import { types } from 'node:util'
import { remainderOf } from '../../../base/values/date-remainder.ts'
import { isTemporal, temporalKey } from '../../../base/values/temporal.ts'
import { ENGINE } from '../../task/config.ts'
import { compareValues } from '../../../rows/values/ordering.ts'
import { radixSort, sortTies } from './radix-sort.ts'

/**
 * Stable sorting by keys in the default order, ascending or descending. Numbers and dates are radix sorted on all 64
 * bits. Strings are radix sorted on the 64 bits after their common prefix, and so are long runs of ties. `Temporal`
 * values are sorted as strings. All other keys use TimSort.
 */

/** Shorter runs of ties are compared. */
const RADIX_TIES_MIN = 32
/** Bounds the recursion for keys that split off a few at a time. */
const RADIX_DEPTH_MAX = 4

/** Returns the rows in key order. `keys[i]` belongs to `rows[i]`. */
export function sortRows<T>(rows: ArrayLike<T>, keys: readonly unknown[], ascending: boolean): T[] {
  const order = sortOrder(keys, ascending)
  const sorted: T[] = []
  for (let i = 0; i < order.length; i++) sorted.push(rows[order[i]!]!)
  return sorted
}

/** Returns the indices of the keys in sorted order. */
export function sortOrder(keys: readonly unknown[], ascending: boolean): Uint32Array {
  const order = new Uint32Array(keys.length)
  for (let i = 0; i < order.length; i++) order[i] = i
  const type = commonType(keys)
  if (type === 'number') return sortNumbers(keys as readonly number[], order, ascending)
  if (type === 'string' && keys.length >= ENGINE.radixKeysMin) {
    return sortStrings(keys as readonly string[], order, ascending, 1)
  }
  if (type === 'object' && keys.every(types.isDate) && keys.every(date => remainderOf(date) === 0)) {
    const times = keys.map(date => date.getTime())
    return sortNumbers(times, order, ascending)
  }
  if (type === 'object' && keys.every(isTemporal)) return sortOrder(keys.map(temporalKey), ascending)
  return sortByComparing(keys, order, ascending)
}

function commonType(keys: readonly unknown[]): string {
  const type = typeof keys[0]
  for (let i = 1; i < keys.length; i++) if (typeof keys[i] !== type) return 'mixed'
  return type
}

function sortByComparing(
  keys: readonly unknown[],
  order: Uint32Array<ArrayBuffer>,
  ascending: boolean,
): Uint32Array {
  const sign = ascending ? 1 : -1
  return order.sort((left, right) => sign * compareValues(keys[left], keys[right]) || left - right)
}

function sortNumbers(
  keys: readonly number[],
  order: Uint32Array<ArrayBuffer>,
  ascending: boolean,
): Uint32Array {
  if (keys.length < ENGINE.radixKeysMin) return sortByComparing(keys, order, ascending)
  const floats = new Float64Array(keys.length)
  // Adding 0 normalizes -0. The canonical NaN sorts last.
  for (let i = 0; i < floats.length; i++) floats[i] = keys[i] === keys[i] ? keys[i]! + 0 : Number.NaN
  const words = new Uint32Array(floats.buffer)
  const flip = ascending ? 0 : -1
  for (let i = 0; i < words.length; i += 2) {
    // Flipping all bits of a negative number, and the sign bit of others, makes the bits sort like the numbers.
    const negative = words[i + 1]! >>> 31 === 1
    words[i] = (negative ? ~words[i]! : words[i]!) ^ flip
    words[i + 1] = (negative ? ~words[i + 1]! : words[i + 1]! ^ 0x8000_0000) ^ flip
  }
  radixSort({ keys: words, rows: order })
  return order
}

/** @param order The indices of some or all keys, ascending. It is sorted in place. */
function sortStrings(
  keys: readonly string[],
  order: Uint32Array,
  ascending: boolean,
  depth: number,
): Uint32Array {
  const some = order.length === keys.length ? keys : keysAt(keys, order)
  const keyed = { keys: prefixesOf(some, commonPrefix(some), ascending ? 0 : -1), rows: order }
  radixSort(keyed)
  const sign = ascending ? 1 : -1
  const compare = (left: number, right: number): number => {
    const a = keys[left]!
    const b = keys[right]!
    return a < b ? -sign : a > b ? sign : left - right
  }
  sortTies(keyed, tied => {
    // A run with equal ends is likely one key, which comparing confirms in one pass.
    const isSplit = tied.length >= RADIX_TIES_MIN && keys[tied[0]!] !== keys[tied.at(-1)!]
    if (isSplit && depth < RADIX_DEPTH_MAX) sortStrings(keys, tied, ascending, depth + 1)
    else tied.sort(compare)
  })
  return order
}

function keysAt(keys: readonly string[], indices: Uint32Array): string[] {
  const some = new Array<string>(indices.length)
  for (let i = 0; i < indices.length; i++) some[i] = keys[indices[i]!]!
  return some
}

/** Counts the UTF-16 units that all keys begin with. */
function commonPrefix(keys: readonly string[]): number {
  const first = keys[0]!
  let length = first.length
  for (let i = 1; i < keys.length && length > 0; i++) {
    const key = keys[i]!
    if (key.startsWith(first.slice(0, length))) continue
    let shared = 0
    while (shared < length && key.charCodeAt(shared) === first.charCodeAt(shared)) shared++
    length = shared
  }
  return length
}

/** Builds radix keys from the next eight code units of each key if all are Latin-1, or else from the next four. */
function prefixesOf(keys: readonly string[], skipped: number, flip: number): Uint32Array {
  const prefixes = new Uint32Array(2 * keys.length)
  let all = 0
  for (let i = 0; i < keys.length && all <= 0xff; i++) {
    for (let half = 1, at = skipped; half >= 0; half--) {
      let bits = 0
      for (const end = at + 4; at < end; at++) {
        const unit = unitAt(keys[i]!, at)
        all |= unit
        bits = (bits << 8) | unit
      }
      prefixes[2 * i + half] = bits ^ flip
    }
  }
  if (all <= 0xff) return prefixes
  for (let i = 0; i < keys.length; i++) {
    for (let half = 1, at = skipped; half >= 0; half--, at += 2)
      prefixes[2 * i + half] = ((unitAt(keys[i]!, at) << 16) | unitAt(keys[i]!, at + 1)) ^ flip
  }
  return prefixes
}

/** Returns 0 past the end of a key. The resulting ties are resolved by comparison. */
function unitAt(key: string, at: number): number {
  return at < key.length ? key.charCodeAt(at) : 0
}
