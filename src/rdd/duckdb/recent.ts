/** Remembers the values that were used last, up to a weight of them all. */
export class Recent<Value> {
  /** Insertion order is recency of use. */
  readonly #entries = new Map<string, { value: Value; weight: number }>()
  readonly #weightMax: number
  #weight = 0

  constructor(weightMax: number) {
    this.#weightMax = weightMax
  }

  /** The value that is known by this key, or else the one that `make` gives. */
  async of(
    key: string,
    make: () => Promise<Value>,
    weigh: (value: Value) => number = () => 1,
  ): Promise<Value> {
    const known = this.#entries.get(key)
    const value = known === undefined ? await make() : known.value
    const weight = known?.weight ?? weigh(value)
    this.#forget(key)
    this.#entries.set(key, { value, weight })
    this.#weight += weight
    for (const oldest of this.#entries.keys()) {
      if (this.#weight <= this.#weightMax) break
      this.#forget(oldest)
    }
    return value
  }

  #forget(key: string): void {
    this.#weight -= this.#entries.get(key)?.weight ?? 0
    this.#entries.delete(key)
  }
}
