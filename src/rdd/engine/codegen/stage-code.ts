/**
 * Caches compiled code by stage and branch, or by signature. Compiling for each task would cost more than a small task.
 */
export class StageCode {
  readonly #made = new Map<string, unknown>()
  readonly #countMax: number

  /** @param countMax The cache is cleared when it reaches this size. */
  constructor(countMax: number) {
    this.#countMax = countMax
  }

  /** Returns the cached value, calling `make` on a miss. */
  once<T>(key: string, make: () => T): T {
    const known = this.#made.get(key)
    if (known !== undefined) return known as T
    if (this.#made.size >= this.#countMax) this.#made.clear()
    const made = make()
    this.#made.set(key, made)
    return made
  }
}
