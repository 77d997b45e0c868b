import { hashNumber } from '../../../rows/values/hashing.ts'
import { keyEquals } from '../../../rows/values/key-equality.ts'
import { retained } from '../../../rows/values/retained-string.ts'
import { ENGINE } from '../../task/config.ts'
import * as keyCodes from './key-codes.ts'

// V8 inlines module constants, but loads an import at each use.
const { CODE, HASHED, INTEGER, codeKey, codeText, hashOfCode, isInteger } = keyCodes

/** A slot holds its key's index plus 1 (0 if it is free), and the key's code. */
const SLOT = 1 + CODE
const SLOTS_MIN = 1 << 8
/** The maximum load factor, which keeps linear probing short. */
const LOAD_MAX = 0.7
/** This many slots fit in the CPU cache without prefetching. */
const CACHED_SLOTS = 1 << 13
/** The id array has at most this many entries for each key, plus an allowance of up to a megabyte. */
const IDS_PER_KEY_MAX = 16
const IDS_FREE = 1 << 18
/** Scales that allowance down for few keys: allocating and scanning it would cost more than a small task. */
const IDS_FREE_PER_KEY = 64

const ABSENT = -1

/** The row of `keysAhead` for a single lookup. The rows before it are for a slice of prefetched keys. */
const SINGLE = ENGINE.sliceElements
/** Scratch space of all indexes in a thread: key codes, and the slots at which their probes start. */
const keysAhead = new Int32Array(CODE * (SINGLE + 1))
const slotsAhead = new Int32Array(SINGLE)

/**
 * An open-addressing hash index that numbers keys, compared by content, in insertion order. It is the base of
 * `AggregationTable`, and generated loops call it directly. A large index is bound by cache misses, so:
 *
 * - Short strings and integers are inlined in their slot as a code, and the key itself is never read.
 * - Ids (dense integers from 0) need no slot: they index an array directly.
 * - Lookups are batched, so that their cache misses overlap. That takes a tenth of the time.
 */
export class KeyIndex {
  keys: unknown[] = []
  /** Receives prefetched values, so that the compiler cannot eliminate the reads. */
  fetched = 0
  /** The row in `keysAhead` of the last key that was not found. */
  #missed = 0
  #slots = new Int32Array(SLOT * SLOTS_MIN)
  #mask = SLOT * (SLOTS_MIN - 1)
  #usedSlots = 0
  /** The index plus 1 of each id. An integer within this array's length has no slot. */
  #ids = new Int32Array(0)
  #largestId = -1
  #hasBigints = false

  get size(): number {
    return this.keys.length
  }

  /** Whether batched lookups pay off. */
  get isLarge(): boolean {
    return this.#usedSlots >= CACHED_SLOTS
  }

  /** The raw hash of the last key that was not found. Valid until the next lookup in any index. */
  get missedHash(): number {
    return hashOfCode(keysAhead, CODE * this.#missed)
  }

  /** Returns the index of a key, or a negative number. */
  find(key: unknown): number {
    codeKey(key, keysAhead, CODE * SINGLE)
    if (keysAhead[CODE * SINGLE + 2] === INTEGER)
      return this.#findInteger(keysAhead[CODE * SINGLE]!, typeof key === 'number')
    const place = this.findPrefetched(SINGLE, key)
    if (this.#hasBigints && place >= 0 && typeof key === 'number') this.keys[place] = key
    return place
  }

  findString(key: string): number {
    codeText(key, keysAhead, CODE * SINGLE)
    return this.findPrefetched(SINGLE, key)
  }

  /** @param key A 32-bit integer. */
  findInteger(key: number): number {
    // This part is short enough for V8 to inline it into any loop.
    const ids = this.#ids
    const entry = key >= 0 && key < ids.length ? ids[key]! : 0
    return entry > 0 && !this.#hasBigints ? entry - 1 : this.#findInteger(key, true)
  }

  /** Prefetches a slice of keys. `findPrefetched` finds the strings among them, until any index prefetches again. */
  prefetch(keys: ArrayLike<unknown>, start: number, end: number): void {
    const { isLarge } = this
    if (!isLarge && ArrayBuffer.isView(keys)) return
    for (let i = start; i < end; i++) {
      const key = keys[i]
      if (typeof key === 'string') codeText(key, keysAhead, CODE * (i - start))
      else if (isLarge && typeof key === 'number') codeKey(key, keysAhead, CODE * (i - start))
    }
    if (isLarge) this.#fetch(keysAhead, 0, end - start)
  }

  /** @param row The key's position in its slice. */
  findPrefetched(row: number, key: unknown): number {
    const slots = this.#slots
    const mask = this.#mask
    const first = keysAhead[CODE * row]!
    const second = keysAhead[CODE * row + 1]!
    const third = keysAhead[CODE * row + 2]!
    for (let at = mix(first, second, third) & mask; slots[at] !== 0; at = (at + SLOT) & mask) {
      if (((slots[at + 1]! ^ first) | (slots[at + 2]! ^ second) | (slots[at + 3]! ^ third)) !== 0) continue
      const place = slots[at]! - 1
      if (third !== HASHED || this.#isAt(place, key)) return place
    }
    this.#missed = row
    return ABSENT
  }

  /** Looks up strings by their codes alone. A negative result means that the string itself must be looked up. */
  findCodes(codes: Int32Array, count: number, places: Int32Array): void {
    const slots = this.#slots
    const mask = this.#mask
    for (let start = 0; start < count; start += SINGLE) {
      const end = Math.min(start + SINGLE, count)
      this.#fetch(codes, start, end)
      for (let row = start; row < end; row++) {
        const first = codes[CODE * row]!
        const second = codes[CODE * row + 1]!
        const third = codes[CODE * row + 2]!
        let at = slotsAhead[row - start]!
        while (
          ((slots[at + 1]! ^ first) | (slots[at + 2]! ^ second) | (slots[at + 3]! ^ third)) !== 0 &&
          slots[at] !== 0
        )
          at = (at + SLOT) & mask
        places[row] = third === HASHED ? ABSENT : slots[at]! - 1
      }
    }
  }

  /** Returns the raw hash of each key, in key order. */
  keyHashes(): Int32Array {
    const hashes = new Int32Array(this.keys.length)
    const slots = this.#slots
    const ids = this.#ids
    for (let at = 0; at < slots.length; at += SLOT)
      if (slots[at] !== 0) hashes[slots[at]! - 1] = hashOfCode(slots, at + 1)
    for (let id = 0; id < ids.length; id++) if (ids[id] !== 0) hashes[ids[id]! - 1] = hashNumber(id)
    return hashes
  }

  /** Removes all keys. The old `keys` array stays valid. */
  clear(): void {
    this.keys = []
    this.#ids = new Int32Array(0)
    this.#largestId = -1
    this.#hasBigints = false
    this.#emptySlots(SLOTS_MIN)
  }

  /** Adds the key of the last failed lookup, and returns its index. No lookup in any index may come in between. */
  protected add(key: unknown): number {
    const at = CODE * this.#missed
    const id = keysAhead[at + 2] === INTEGER ? keysAhead[at]! : -1
    const entry = this.keys.length + 1
    // Normalizes -0, and unboxes an integer that was read from an array of doubles.
    if (isInteger(key)) this.keys[entry - 1] = key | 0
    else this.keys[entry - 1] = retained(key)
    if (typeof key === 'bigint') this.#hasBigints = true
    if (id > this.#largestId) this.#largestId = id
    if (id >= 0 && id < this.#ids.length) this.#ids[id] = entry
    else {
      this.#occupy(entry, keysAhead[at]!, keysAhead[at + 1]!, keysAhead[at + 2]!)
      if (SLOT * this.#usedSlots > this.#slots.length * LOAD_MAX) this.#grow()
    }
    return entry - 1
  }

  #findInteger(key: number, isNumber: boolean): number {
    keysAhead[CODE * SINGLE] = key
    keysAhead[CODE * SINGLE + 1] = 0
    keysAhead[CODE * SINGLE + 2] = INTEGER
    this.#missed = SINGLE
    const place = key >= 0 && key < this.#ids.length ? this.#ids[key]! - 1 : this.findPrefetched(SINGLE, key)
    // A key that occurs both as a bigint and as a number is stored as a number.
    if (this.#hasBigints && place >= 0 && isNumber) this.keys[place] = key
    return place
  }

  #isAt(place: number, key: unknown): boolean {
    return typeof key === 'string' ? this.keys[place] === key : keyEquals(this.keys[place], key)
  }

  /** Loads the slots of codes into the CPU cache. The tighter the second loop, the more reads are in flight at once. */
  #fetch(codes: Int32Array, start: number, end: number): void {
    const slots = this.#slots
    const mask = this.#mask
    for (let row = start; row < end; row++)
      slotsAhead[row - start] = mix(codes[CODE * row]!, codes[CODE * row + 1]!, codes[CODE * row + 2]!) & mask
    let fetched = 0
    for (let i = 0, count = end - start; i < count; i++) fetched |= slots[slotsAhead[i]!]!
    this.fetched = fetched
  }

  #occupy(entry: number, first: number, second: number, third: number): void {
    const slots = this.#slots
    const mask = this.#mask
    let at = mix(first, second, third) & mask
    while (slots[at] !== 0) at = (at + SLOT) & mask
    slots[at] = entry
    slots[at + 1] = first
    slots[at + 2] = second
    slots[at + 3] = third
    this.#usedSlots++
  }

  /** Extends the id array if the integers are dense enough, and otherwise doubles the slots. */
  #grow(): void {
    const old = this.#slots
    const wantedIds = 2 * (this.#largestId + 1)
    const freeIds = Math.min(IDS_FREE, IDS_FREE_PER_KEY * this.size)
    const takesIds = this.#largestId >= this.#ids.length && wantedIds <= freeIds + IDS_PER_KEY_MAX * this.size
    if (takesIds) {
      const ids = new Int32Array(wantedIds)
      ids.set(this.#ids)
      this.#ids = ids
    }
    this.#emptySlots((takesIds ? 1 : 2) * (old.length / SLOT))
    for (let at = 0; at < old.length; at += SLOT) {
      const entry = old[at]!
      if (entry === 0) continue
      const id = takesIds && old[at + 3] === INTEGER ? old[at + 1]! : -1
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

/** Spreads codes over the slots. Each shift brings high bits down, which a product alone never does. */
function mix(first: number, second: number, third: number): number {
  let mixed = Math.imul(third, 0x27d4eb2f)
  mixed = Math.imul(mixed ^ (mixed >>> 15) ^ second, 0x7feb352d)
  mixed = Math.imul(mixed ^ (mixed >>> 15) ^ first, 0x2c1b3c6d)
  mixed = Math.imul(mixed ^ (mixed >>> 15), 0x297a2d39)
  return mixed ^ (mixed >>> 15)
}
