import type { DecodedArray } from 'hyparquet'
import { copyDate } from '../../../../../base/values/date-remainder.ts'
import { RunDecoder, viewOf } from './packed-integers.ts'
import { freeBuffer } from './page-memory.ts'
import { checkEnd, valueReader, widthOf, type LeafType, type ValueReader } from './page-values.ts'

/** A larger dictionary of byte arrays is decoded for each use, so that it is never in memory twice. */
const DECODED_BYTES_MAX = 4 << 20
/** The overhead of a decoded entry that is no number. */
const ENTRY_BYTES = 24

/** The dictionary of a column chunk. */
export class Dictionary {
  readonly heldBytes: number
  readonly #page: Uint8Array
  readonly #length: number
  readonly #leaf: LeafType
  /** Entry i is bytes [offsets[i], offsets[i + 1]) of the page. Undefined if all have one width. */
  readonly #offsets: Uint32Array | undefined
  readonly #decoded: DecodedArray | undefined
  readonly #hasObjects: boolean

  /** @param page The dictionary frees it. */
  constructor(page: Uint8Array, length: number, leaf: LeafType) {
    this.#page = page
    this.#length = length
    this.#leaf = leaf
    this.#offsets = leaf.type === 'BYTE_ARRAY' ? offsetsOf(page, length) : undefined
    const isDecoded = this.#offsets === undefined || page.length <= DECODED_BYTES_MAX
    const decoded = isDecoded ? plainValues(page, length, leaf) : undefined
    this.#decoded = decoded
    this.#hasObjects = Array.isArray(decoded) && decoded.some(value => typeof value === 'object')
    this.heldBytes =
      page.length + (this.#offsets?.byteLength ?? 0) + (Array.isArray(decoded) ? ENTRY_BYTES * length : 0)
    if (isDecoded) freeBuffer(page)
  }

  /** @param bytes A data page without its levels: the bit width of its indexes, and their runs. */
  reader(bytes: Uint8Array, entries: number): ValueReader {
    checkEnd(bytes, 1)
    const runs = new RunDecoder(bytes.subarray(1), bytes[0]!, entries)
    let unused = new Uint32Array()
    return (count, bytesMax) => {
      if (unused.length === 0) unused = runs.read(new Uint32Array(count))
      const { length, sizeBytes } = this.#measure(unused.subarray(0, count), bytesMax)
      const values = this.#lookUp(unused.subarray(0, length), sizeBytes)
      unused = unused.subarray(length)
      return { values, bytes: sizeBytes }
    }
  }

  free(): void {
    freeBuffer(this.#page)
    if (ArrayBuffer.isView(this.#decoded)) freeBuffer(this.#decoded)
  }

  /** Each use of an entry counts, because later operators copy it. */
  #measure(indexes: Uint32Array, bytesMax: number): { length: number; sizeBytes: number } {
    const offsets = this.#offsets
    const width = offsets === undefined ? widthOf(this.#leaf) : 0
    let length = 0
    let sizeBytes = 0
    for (; length < indexes.length && sizeBytes < bytesMax; length++) {
      const index = indexes[length]!
      if (index >= this.#length) throw new Error('a value is not in its dictionary')
      sizeBytes += offsets === undefined ? width : offsets[index + 1]! - offsets[index]!
    }
    return { length, sizeBytes }
  }

  #lookUp(indexes: Uint32Array, sizeBytes: number): DecodedArray {
    const decoded = this.#decoded
    if (decoded === undefined) return this.#decode(indexes, sizeBytes)
    const values = new Array<unknown>(indexes.length)
    for (let at = 0; at < indexes.length; at++) values[at] = decoded[indexes[at]!]
    return this.#hasObjects ? values.map(copyOf) : values
  }

  #decode(indexes: Uint32Array, sizeBytes: number): DecodedArray {
    const offsets = this.#offsets!
    const plain = Buffer.allocUnsafeSlow(sizeBytes)
    let at = 0
    for (const index of indexes) {
      const entry = this.#page.subarray(offsets[index], offsets[index + 1])
      plain.set(entry, at)
      at += entry.length
    }
    const values = plainValues(plain, indexes.length, this.#leaf)
    freeBuffer(plain)
    return values
  }
}

function plainValues(bytes: Uint8Array, count: number, leaf: LeafType): DecodedArray {
  return valueReader(bytes, 'PLAIN', count, leaf)(count, Infinity).values
}

function offsetsOf(page: Uint8Array, length: number): Uint32Array {
  checkEnd(page, 4 * length)
  const view = viewOf(page)
  const offsets = new Uint32Array(length + 1)
  for (let index = 1, end = 0; index <= length; index++) {
    end += 4 + view.getUint32(end, true)
    checkEnd(page, end)
    offsets[index] = end
  }
  return offsets
}

/** Rows must not share the objects of a dictionary, because a function may change them. */
function copyOf(value: unknown): unknown {
  if (value instanceof Date) return copyDate(value)
  if (value instanceof Uint8Array) return new Uint8Array(value)
  return typeof value === 'object' ? structuredClone(value) : value
}
