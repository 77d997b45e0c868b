import { EMPTY_HASH, hashKey, hashNumber, hashString, hashUnit, tableMix } from '../../values/hashing.ts'
import { keyEquals } from '../../values/key-equality.ts'
import { retained } from '../../values/retained-string.ts'
import { asNumber } from '../../values/value-kind.ts'
import { ENGINE } from '../config.ts'

/** A slot has four numbers: the place of its key plus 1 (0 when it is free), the raw hash, and the code's two halves. */
const SLOT = 4
const SLOTS_MIN = 1 << 8
/** The index grows beyond this share of used slots, so that linear probing stays short. */
const LOAD_MAX = 0.7
/** So many slots stay in the processor's cache by themselves. */
const CACHED_SLOTS = 1 << 14
/** The list of ids has at most so many numbers for each key, beyond a first megabyte. */
const IDS_PER_KEY_MAX = 16
const IDS_FREE = 1 << 18

/**
 * The code of a short ASCII text is a 1 followed by seven bits for each of its last nine units: 64 bits at most. The hash tells three
 * more units apart: each step of FNV can be undone, and no two ASCII texts of up to three units have the same hash.
 */
export const CODED_UNITS_MAX = 12
const UNITS_IN_CODE = 9

/** Gives the upper half of a text's code. In a longer text the leading 1 has been shifted out. */
export function codeHigh(shifted: number, units: number): number {
  return units > UNITS_IN_CODE ? shifted | (1 << 31) : shifted
}

/** No text has this code. It marks 32-bit integers, no two of which have the same hash. */
const INTEGER = 2
/** Keys without a code are compared. */
const UNCODED = 0

export const ABSENT = -1

const hashesAhead = new Int32Array(ENGINE.sliceElements)

/**
 * Gives each key, compared by content, a place: 0, 1, 2… in the order of their coming. A large index waits for memory
 * most of its time, so a look-up reads as few places as it can:
 *
 * - Short texts and integers stand in their slot as a code, and the key itself is never read.
 * - Ids, that is integers from 0 on with few gaps, need no slot: they are positions in a list.
 */
export class KeyIndex {
  keys: unknown[] = []
  /** The raw hash of the last key that was not found. */
  missedHash = 0
  /** What `fetch` has read. The compiler would leave out reads whose values go nowhere. */
  fetched = 0
  #missedLow = 0
  #missedHigh = 0
  #slots = new Int32Array(SLOT * SLOTS_MIN)
  #mask = SLOT * (SLOTS_MIN - 1)
  #usedSlots = 0
  /** The place plus 1 of each id. An integer that is a position here is in no slot. */
  #ids = new Int32Array(0)
  #largestId = -1
  #hasBigints = false

  get size(): number {
    return this.keys.length
  }

  /** Gives the place of a key, or ABSENT. */
  find(key: unknown): number {
    if (typeof key === 'string') return this.findString(key)
    if (isInteger(key)) return this.findInteger(key | 0)
    const value = byValue(key)
    const place = isInteger(value) ? this.#placeOfInteger(value) : this.#findUncoded(hashKey(key), key)
    if (this.#hasBigints && place >= 0 && typeof key === 'number') this.keys[place] = key
    return place
  }

  findString(key: string): number {
    if (key.length > CODED_UNITS_MAX) return this.#findText(hashString(key), key)
    let hash = EMPTY_HASH
    let low = 1
    let high = 0
    let bits = 0
    for (let i = 0; i < key.length; i++) {
      const unit = key.charCodeAt(i)
      hash = hashUnit(hash, unit)
      high = (high << 7) | (low >>> 25)
      low = (low << 7) | unit
      bits |= unit
    }
    return bits < 0x80 ? this.findCoded(hash, low, codeHigh(high, key.length)) : this.#findText(hash, key)
  }

  /** @param key Has 32 bits. */
  findInteger(key: number): number {
    const place = this.#placeOfInteger(key)
    // A key that came as a bigint and as a number is a number.
    if (this.#hasBigints && place >= 0) this.keys[place] = key
    return place
  }

  findCoded(hash: number, low: number, high: number): number {
    const slots = this.#slots
    const mask = this.#mask
    for (let at = (tableMix(hash) << 2) & mask; slots[at] !== 0; at = (at + SLOT) & mask) {
      if (slots[at + 1] === hash && slots[at + 2] === low && slots[at + 3] === high) return slots[at]! - 1
    }
    return this.#missed(hash, low, high)
  }

  /** Brings the slots of these hashes into the cache. The processor waits for all of them at once. */
  fetch(hashes: Int32Array, count: number): void {
    const slots = this.#slots
    const mask = this.#mask
    let fetched = 0
    for (let i = 0; i < count; i++) fetched |= slots[(tableMix(hashes[i]!) << 2) & mask]!
    this.fetched = fetched
  }

  /** Does the same for a slice of keys that are about to be looked up. */
  expect(keys: ArrayLike<unknown>, start: number, end: number): void {
    if (this.#usedSlots < CACHED_SLOTS) return
    let count = 0
    for (let i = start; i < end; i++) {
      const key = keys[i]
      if (typeof key === 'number') hashesAhead[count++] = hashNumber(key)
      // Hashing a long text twice costs more than waiting.
      else if (typeof key === 'string' && key.length <= 2 * CODED_UNITS_MAX)
        hashesAhead[count++] = hashString(key)
    }
    this.fetch(hashesAhead, count)
  }

  /** Gives the raw hash of each key, in the order of the keys. */
  keyHashes(): Int32Array {
    const hashes = new Int32Array(this.keys.length)
    const slots = this.#slots
    const ids = this.#ids
    for (let at = 0; at < slots.length; at += SLOT)
      if (slots[at] !== 0) hashes[slots[at]! - 1] = slots[at + 1]!
    for (let id = 0; id < ids.length; id++) if (ids[id] !== 0) hashes[ids[id]! - 1] = hashNumber(id)
    return hashes
  }

  /** Forgets all keys. Whoever holds their array keeps it. */
  clear(): void {
    this.keys = []
    this.#ids = new Int32Array(0)
    this.#largestId = -1
    this.#hasBigints = false
    this.#emptySlots(SLOTS_MIN)
  }

  /** Adds the key that was just not found, and gives its place. */
  protected add(key: unknown): number {
    const value = byValue(key)
    const id = isInteger(value) ? value | 0 : -1
    const entry = this.keys.length + 1
    // -0 becomes 0, and an integer that came in an array with fractions loses its box.
    if (isInteger(key)) this.keys[entry - 1] = key | 0
    else this.keys[entry - 1] = retained(key)
    if (typeof key === 'bigint') this.#hasBigints = true
    if (id > this.#largestId) this.#largestId = id
    if (id >= 0 && id < this.#ids.length) this.#ids[id] = entry
    else {
      this.#occupy(entry, this.missedHash, this.#missedLow, this.#missedHigh)
      if (SLOT * this.#usedSlots > this.#slots.length * LOAD_MAX) this.#grow()
    }
    return entry - 1
  }

  #placeOfInteger(key: number): number {
    const ids = this.#ids
    if (key < 0 || key >= ids.length) return this.findCoded(hashNumber(key), INTEGER, 0)
    const entry = ids[key]!
    return entry === 0 ? this.#missed(hashNumber(key), INTEGER, 0) : entry - 1
  }

  #findText(hash: number, key: string): number {
    const slots = this.#slots
    const mask = this.#mask
    for (let at = (tableMix(hash) << 2) & mask; slots[at] !== 0; at = (at + SLOT) & mask) {
      if (slots[at + 1] === hash && this.keys[slots[at]! - 1] === key) return slots[at]! - 1
    }
    return this.#missed(hash, UNCODED, 0)
  }

  #findUncoded(hash: number, key: unknown): number {
    const slots = this.#slots
    const mask = this.#mask
    for (let at = (tableMix(hash) << 2) & mask; slots[at] !== 0; at = (at + SLOT) & mask) {
      if (slots[at + 1] === hash && keyEquals(this.keys[slots[at]! - 1], key)) return slots[at]! - 1
    }
    return this.#missed(hash, UNCODED, 0)
  }

  #missed(hash: number, low: number, high: number): number {
    this.missedHash = hash
    this.#missedLow = low
    this.#missedHigh = high
    return ABSENT
  }

  #occupy(entry: number, hash: number, low: number, high: number): void {
    const slots = this.#slots
    const mask = this.#mask
    let at = (tableMix(hash) << 2) & mask
    while (slots[at] !== 0) at = (at + SLOT) & mask
    slots[at] = entry
    slots[at + 1] = hash
    slots[at + 2] = low
    slots[at + 3] = high
    this.#usedSlots++
  }

  /** Makes room: in a longer list of ids where the integers are dense enough for it, else in twice as many slots. */
  #grow(): void {
    const old = this.#slots
    const wantedIds = 2 * (this.#largestId + 1)
    const takesIds =
      this.#largestId >= this.#ids.length && wantedIds <= IDS_FREE + IDS_PER_KEY_MAX * this.size
    if (takesIds) {
      const ids = new Int32Array(wantedIds)
      ids.set(this.#ids)
      this.#ids = ids
    }
    this.#emptySlots((takesIds ? 1 : 2) * (old.length / SLOT))
    for (let at = 0; at < old.length; at += SLOT) {
      const entry = old[at]!
      if (entry === 0) continue
      const id = takesIds && old[at + 2] === INTEGER && old[at + 3] === 0 ? Number(this.keys[entry - 1]) : -1
      if (id >= 0) this.#ids[id] = entry
      else this.#occupy(entry, old[at + 1]!, old[at + 2]!, old[at + 3]!)
    }
  }

  #emptySlots(count: number): void {
    this.#slots = new Int32Array(SLOT * count)
    this.#mask = SLOT * (count - 1)
    this.#usedSlots = 0
  }
}

function isInteger(key: unknown): key is number {
  return typeof key === 'number' && (key | 0) === key
}

function byValue(key: unknown): unknown {
  return typeof key === 'bigint' ? asNumber(key) : key
}
