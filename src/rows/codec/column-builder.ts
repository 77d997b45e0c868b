import { TextColumnBuilder, textsOf, type TextColumn } from './text/text-column.ts'

/** Fewer values stay in a plain array: typed arrays cost more than the few rows of a bucket in a wide shuffle. */
const ROWS_MIN = 16
/** Longer strings are copied faster natively than in a loop. */
const SHORT_TEXT_UNITS = 24
const NO_NUMBERS = new Float64Array(0)

/** The values of a column, in the form that they were gathered in. */
export type ColumnValues = readonly unknown[] | Float64Array | TextColumn

/**
 * A column of a batch that is being filled. Numbers and short ASCII texts go into typed arrays, so that the
 * garbage collector never sees them. The first value of another kind turns the column into a plain array for good.
 */
export class ColumnBuilder {
  #kind: 'none' | 'numbers' | 'texts' | 'any' = 'none'
  #numbers = NO_NUMBERS
  #texts: TextColumnBuilder | undefined
  #values: unknown[] = []

  /** @param row Consecutive, starting at 0 after `clear`. */
  set(row: number, value: unknown): void {
    if (typeof value === 'number' && row < this.#numbers.length) this.#numbers[row] = value
    else if (this.#kind === 'any' || (this.#kind === 'none' && row < ROWS_MIN)) this.#values[row] = value
    else if (typeof value !== 'string' || !this.#takesText(row, value)) this.#adapt(row, value)
  }

  /** A view of the first rows, valid until `clear`. */
  values(count: number): ColumnValues {
    return this.#kind === 'numbers' ? this.#numbers.subarray(0, count) : (this.#texts ?? this.#values)
  }

  /** Releases the values, and retains the capacity. */
  clear(count: number): void {
    this.#texts?.clear()
    if (this.#kind === 'none') this.#values = []
    else this.#values.fill(undefined, 0, count)
  }

  #takesText(row: number, text: string): boolean {
    return this.#texts !== undefined && text.length <= SHORT_TEXT_UNITS && this.#texts.addText(row, text)
  }

  #adapt(row: number, value: unknown): void {
    if (this.#kind === 'none') this.#specialize(row)
    else if (typeof value === 'number' && this.#kind === 'numbers') {
      const numbers = new Float64Array(2 * row)
      numbers.set(this.#numbers)
      this.#numbers = numbers
    } else {
      this.#values = [...asArray(this.values(row), row)]
      this.#numbers = NO_NUMBERS
      this.#texts = undefined
      this.#kind = 'any'
    }
    this.set(row, value)
  }

  /** Moves the values so far into the form that suits the first one. */
  #specialize(count: number): void {
    const values = this.#values
    const [first] = values
    this.#kind = typeof first === 'number' ? 'numbers' : typeof first === 'string' ? 'texts' : 'any'
    if (this.#kind === 'any') return
    if (this.#kind === 'numbers') this.#numbers = new Float64Array(2 * count)
    else this.#texts = new TextColumnBuilder()
    this.#values = []
    for (let row = 0; row < count; row++) this.set(row, values[row])
  }
}

export function asArray(column: ColumnValues, count: number): readonly unknown[] {
  if (column instanceof Float64Array) return Array.from(column)
  return 'ends' in column ? textsOf(column, count) : column
}
