import { TextColumnBuilder, type TextColumn } from './text-column.ts'
import type { TextPairs } from './text-pairs.ts'

/** A reusable buffer of text pairs. The views that it returns are valid until `clear`. */
export class TextSlices {
  readonly #newline: boolean
  count = 0
  readonly #keys: TextColumnBuilder | undefined
  readonly #values = new TextColumnBuilder()

  /** @param options.newline Each value ends with a newline, and keys are left out. */
  constructor({ newline = false } = {}) {
    this.#newline = newline
    this.#keys = newline ? undefined : new TextColumnBuilder()
  }

  get sizeBytes(): number {
    return this.#values.length + (this.#keys?.length ?? 0)
  }

  get capacityBytes(): number {
    return this.#values.bytes.length + (this.#keys?.bytes.length ?? 0)
  }

  append({ keys, values }: TextPairs, row: number): void {
    const isFirst = row === 0
    this.#keys?.add(this.count, keys.view, isFirst ? 0 : keys.ends[row - 1]!, keys.ends[row]!)
    this.#values.add(this.count, values.view, isFirst ? 0 : values.ends[row - 1]!, values.ends[row]!)
    if (this.#newline) this.#values.newline(this.count)
    this.count++
  }

  /** Appends scattered rows of several batches, faster than `append`. For `names` see `prefetchTexts`. */
  gather(keys: readonly TextColumn[], values: readonly TextColumn[], names: Uint32Array): void {
    this.#keys?.gather(this.count, keys, names, false)
    this.#values.gather(this.count, values, names, this.#newline)
    this.count += names.length
  }

  /**
   * @param bytes Unless empty, holds the value in [start, end).
   * @returns False, with nothing appended, if the key or value is not ASCII.
   */
  appendText(key: string, value: string, bytes: DataView, start: number, end: number): boolean {
    const values = this.#values
    const { length } = values
    if (bytes.byteLength > 0) values.add(this.count, bytes, start, end)
    else if (!values.addText(this.count, value)) return false
    if (this.#keys?.addText(this.count, key) === false) {
      values.length = length
      return false
    }
    this.count++
    return true
  }

  /** The pairs so far, valid until `clear`. */
  pairs(): TextPairs {
    const { count, sizeBytes } = this
    return { count, keys: this.#keys ?? this.#values, values: this.#values, sizeBytes }
  }

  /** The values so far, valid until `clear`. */
  text(): Uint8Array {
    return this.#values.bytes.subarray(0, this.#values.length)
  }

  clear(): void {
    this.count = 0
    this.#keys?.clear()
    this.#values.clear()
  }
}
