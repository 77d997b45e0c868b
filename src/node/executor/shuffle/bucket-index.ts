/**
 * Locates the buckets of one shuffle for `OutputStore`; a bucket is the part of a map output for one reduce partition.
 * In a wide shuffle most are empty, so an empty one takes two bits: a bitmap marks the others, and their rank in it
 * indexes a list of offsets. The bitmap is stored by reduce partition, so that a request scans consecutive memory.
 */
export class BucketIndex<Output> {
  #size = 0
  #reduces = Infinity
  /** By map: its slot plus 1, or 0 when its output is not here. */
  #slots = new Int32Array(0)
  readonly #outputs: (Output | undefined)[] = []
  /**
   * One column for every 32 reduces, with two numbers a slot: the bitmap of non-empty buckets, and the index of the
   * first offset.
   */
  readonly #columns: Int32Array[] = []
  #offsets = new Float64Array(0)
  #offsetsUsed = 0
  #addedBytes = 0

  get size(): number {
    return this.#size
  }

  /** The mean over all outputs that were ever added. */
  get meanBucketBytes(): number {
    return this.#addedBytes === 0 ? 0 : this.#addedBytes / (this.#outputs.length * this.#reduces)
  }

  /** @param offsets Bucket r is bytes [offsets[r], offsets[r + 1]), and the first begins at 0. */
  add(map: number, output: Output, offsets: readonly number[]): void {
    this.delete(map)
    const reduces = offsets.length - 1
    const slot = this.#outputs.push(output) - 1
    this.#size += 1
    this.#addedBytes += offsets[reduces] ?? 0
    this.#reduces = Math.min(this.#reduces, reduces)
    this.#slots = withCapacity(this.#slots, map + 1, Int32Array)
    this.#slots[map] = slot + 1
    const list = (this.#offsets = withCapacity(
      this.#offsets,
      this.#offsetsUsed + offsets.length,
      Float64Array,
    ))
    let last = this.#offsetsUsed
    for (let first = 0; first < reduces; first += 32) {
      const column = withCapacity(this.#columns[first / 32] ?? NO_SLOTS, 2 * slot + 2, Int32Array)
      this.#columns[first / 32] = column
      column[2 * slot + 1] = last
      let bits = 0
      for (let reduce = first, end = Math.min(first + 32, reduces); reduce < end; reduce++) {
        if (offsets[reduce + 1] === offsets[reduce]) continue
        bits |= 1 << reduce
        list[++last] = offsets[reduce + 1]!
      }
      column[2 * slot] = bits
    }
    this.#offsetsUsed = last + 1
  }

  /** The slot is not reused, since few outputs are dropped before their whole shuffle. */
  delete(map: number): void {
    const slot = (this.#slots[map] ?? 0) - 1
    if (slot < 0) return
    this.#slots[map] = 0
    this.#outputs[slot] = undefined
    this.#size -= 1
  }

  /** Returns the non-empty buckets and always the last one, or else the first map that is missing. */
  find(reduce: number, maps: readonly number[]): IndexedBucket<Output>[] | { missing: number } {
    const slots = this.#slots
    const offsets = this.#offsets
    const column = reduce < this.#reduces ? this.#columns[reduce >> 5] : undefined
    const bit = 1 << reduce
    const found: IndexedBucket<Output>[] = []
    for (let i = 0; i < maps.length; i++) {
      const map = maps[i]!
      const slot = (slots[map] ?? 0) - 1
      if (slot < 0 || column === undefined) return { missing: map }
      const bits = column[2 * slot]!
      if ((bits & bit) !== 0) {
        const at = column[2 * slot + 1]! + countBits(bits & (bit - 1))
        found.push({
          output: this.#outputs[slot]!,
          map,
          start: unboxed(offsets[at]!),
          end: unboxed(offsets[at + 1]!),
        })
      } else if (i === maps.length - 1) found.push({ output: this.#outputs[slot]!, map, start: 0, end: 0 })
    }
    return found
  }
}

export interface IndexedBucket<Output> {
  output: Output
  map: number
  start: number
  end: number
}

const NO_SLOTS = new Int32Array(0)

function withCapacity<List extends Int32Array | Float64Array>(
  list: List,
  length: number,
  Kind: new (length: number) => List,
): List {
  if (length <= list.length) return list
  const longer = new Kind(Math.ceil(1.5 * length))
  longer.set(list)
  return longer
}

/** V8 would allocate a box for each number that comes from a Float64Array. */
function unboxed(offset: number): number {
  return offset < 2 ** 30 ? offset | 0 : offset
}

function countBits(word: number): number {
  const pairs = word - ((word >>> 1) & 0x5555_5555)
  const nibbles = (pairs & 0x3333_3333) + ((pairs >>> 2) & 0x3333_3333)
  return Math.imul((nibbles + (nibbles >>> 4)) & 0x0f0f_0f0f, 0x0101_0101) >>> 24
}
