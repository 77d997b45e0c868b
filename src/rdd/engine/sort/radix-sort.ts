/** Small enough that the write positions of a pass stay in the CPU cache. */
const DIGIT_BITS_MAX = 11
/** Ranges up to this length are sorted by insertion. */
const INSERTION_MAX = 24

/** Keys of 64 bits and their rows. Key i is `keys[2 * i]`, its low half, and `keys[2 * i + 1]`, its high half. */
export interface KeyedRows {
  keys: Uint32Array
  rows: Uint32Array
}

export function scratchFor({ keys, rows }: KeyedRows): KeyedRows {
  return { keys: new Uint32Array(keys.length), rows: new Uint32Array(rows.length) }
}

/**
 * Sorts keys and rows in place, stably, by an MSD radix sort. Each pass takes the highest bits in which the keys of its range
 * differ. Keys move with their rows, so all reads are sequential, and after a pass or two a range fits into the cache.
 */
export function radixSort(keyed: KeyedRows, scratch = scratchFor(keyed)): void {
  const { keys, rows } = keyed
  const ends = new Uint32Array(1 << DIGIT_BITS_MAX)
  const ranges = [0, rows.length]
  while (ranges.length > 0) {
    const end = ranges.pop()!
    const start = ranges.pop()!
    const digits = distribute(keys, rows, scratch, ends, start, end)
    for (let digit = 0, from = start; digit < digits; from = ends[digit++]!) {
      const to = ends[digit]!
      if (to - from > INSERTION_MAX) ranges.push(from, to)
      else if (to - from > 1) insertionSort(keys, rows, from, to)
    }
  }
}

/**
 * Sorts a range by one digit, and records the end of each bucket in `ends`. @returns the number of buckets, or 0 if all
 * keys are equal
 */
function distribute(
  keys: Uint32Array,
  rows: Uint32Array,
  { keys: scratchKeys, rows: scratchRows }: KeyedRows,
  ends: Uint32Array,
  start: number,
  end: number,
): number {
  let half = 1
  let differing = differingBits(keys, start, end, half)
  if (differing === 0) differing = differingBits(keys, start, end, (half = 0))
  if (differing === 0) return 0
  const top = 32 - Math.clz32(differing)
  const bits = Math.min(top, DIGIT_BITS_MAX, 32 - Math.clz32(end - start))
  const shift = top - bits
  const mask = (1 << bits) - 1
  ends.fill(0, 0, mask + 1)
  for (let i = start; i < end; i++) ends[(keys[2 * i + half]! >>> shift) & mask]!++
  for (let digit = 0, at = start; digit <= mask; digit++) {
    const count = ends[digit]!
    ends[digit] = at
    at += count
  }
  for (let i = start; i < end; i++) {
    const at = ends[(keys[2 * i + half]! >>> shift) & mask]!++
    scratchKeys[2 * at] = keys[2 * i]!
    scratchKeys[2 * at + 1] = keys[2 * i + 1]!
    scratchRows[at] = rows[i]!
  }
  keys.set(scratchKeys.subarray(2 * start, 2 * end), 2 * start)
  rows.set(scratchRows.subarray(start, end), start)
  return mask + 1
}

function differingBits(keys: Uint32Array, start: number, end: number, half: number): number {
  let bits = 0
  for (let i = start + 1; i < end; i++) bits |= keys[2 * i + half]! ^ keys[2 * start + half]!
  return bits
}

function insertionSort(keys: Uint32Array, rows: Uint32Array, start: number, end: number): void {
  for (let i = start + 1; i < end; i++) {
    const low = keys[2 * i]!
    const high = keys[2 * i + 1]!
    const row = rows[i]!
    let at = i
    for (; at > start; at--) {
      const otherLow = keys[2 * at - 2]!
      const otherHigh = keys[2 * at - 1]!
      if (otherHigh < high || (otherHigh === high && otherLow <= low)) break
      keys[2 * at] = otherLow
      keys[2 * at + 1] = otherHigh
      rows[at] = rows[at - 1]!
    }
    keys[2 * at] = low
    keys[2 * at + 1] = high
    rows[at] = row
  }
}

/** After `radixSort`: calls `sort` with each run of rows that have equal keys. */
export function sortTies({ keys, rows }: KeyedRows, sort: (tied: Uint32Array) => void): void {
  for (let start = 0, i = 1; i <= rows.length; i++) {
    if (i < rows.length && keys[2 * i] === keys[2 * start] && keys[2 * i + 1] === keys[2 * start + 1])
      continue
    if (i - start > 1) sort(rows.subarray(start, i))
    start = i
  }
}
