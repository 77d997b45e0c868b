/** Elements as one lazy iterator for each slice of a loop. Each must be read to its end before the next. */
export type Slices = Iterable<Iterator<unknown>>

const NO_SLICE: Iterator<unknown> = [].values()

/**
 * The iterator over the elements of a partition that functions of mapPartitions get. Each element is computed when the
 * function asks for it, as in a chain of plain iterators.
 */
export class RowIterator extends Iterator<unknown, undefined, unknown> {
  readonly #slices: Iterator<Iterator<unknown>>
  #slice = NO_SLICE
  #last: IteratorYieldResult<unknown> | undefined

  constructor(slices: Slices) {
    super()
    this.#slices = slices[Symbol.iterator]()
  }

  override next(): IteratorResult<unknown, undefined> {
    for (;;) {
      const row = this.#slice.next()
      if (row.done !== true) return (this.#last = row)
      const slice = this.#slices.next()
      if (slice.done === true) break
      this.#slice = slice.value
    }
    if (this.#slice !== NO_SLICE) this.#last = undefined
    return { done: true, value: undefined }
  }

  /** The element being processed, for errors. Undefined at the end, when an error could concern any element. */
  get current(): { element: unknown } | undefined {
    return this.#last && { element: this.#last.value }
  }

  /** Called by a loop that exits early. */
  override return(): IteratorResult<unknown, undefined> {
    this.#slice.return?.()
    this.#slice = NO_SLICE
    this.#slices.return?.()
    return { done: true, value: undefined }
  }
}
