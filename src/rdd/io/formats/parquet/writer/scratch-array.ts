/** A longer array is not kept, so that one huge row group does not hold its memory for the life of the thread. */
const RETAINED_LENGTH_MAX = 2 ** 18

/**
 * Lends the same memory to one column chunk after the other. A new array of this size costs page faults, and counts
 * towards a major garbage collection.
 */
export class ScratchArray {
  #array = new Uint32Array()

  /** Its content is arbitrary, and valid until the next call. */
  take(length: number): Uint32Array {
    if (length > RETAINED_LENGTH_MAX) return new Uint32Array(length)
    if (length > this.#array.length) this.#array = new Uint32Array(length)
    return this.#array.subarray(0, length)
  }
}
