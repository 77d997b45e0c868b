/** The table is cleared when it reaches this size. */
const VALUES_MAX = 4_096

/** Shares one object among equal plain values: most files have one of a few shapes. */
export class Interner<Value extends object> {
  readonly #known = new Map<string, Value>()

  of(value: Value): Value {
    const key = JSON.stringify(value)
    const known = this.#known.get(key)
    if (known !== undefined) return known
    if (this.#known.size >= VALUES_MAX) this.#known.clear()
    this.#known.set(key, Object.freeze(value))
    return value
  }
}
