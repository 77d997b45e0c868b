/**
 * Keeps what was compiled in this thread, by stage and branch or by recipe. Compiling for each task would cost more
 * than small tasks themselves.
 */
export class StageCode {
  readonly #made = new Map<string, unknown>()
  readonly #countMax: number

  /** @param countMax At this bound it forgets all. */
  constructor(countMax: number) {
    this.#countMax = countMax
  }

  /** Gives what `make` returned the first time that this key was asked for. */
  once<T>(key: string, make: () => T): T {
    const known = this.#made.get(key)
    if (known !== undefined) return known as T
    if (this.#made.size >= this.#countMax) this.#made.clear()
    const made = make()
    this.#made.set(key, made)
    return made
  }
}
