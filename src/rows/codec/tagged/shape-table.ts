interface Shape {
  names: readonly string[]
  number: number
}

/** Interns the key lists of a batch's records, numbered in order of first appearance. */
export class ShapeTable {
  /** By joined keys, which rarely collide. */
  readonly #shapes = new Map<string, Shape[]>()
  #size = 0

  get size(): number {
    return this.#size
  }

  find(names: readonly string[]): number | undefined {
    return this.#shapes.get(names.join())?.find(shape => isSame(shape.names, names))?.number
  }

  add(names: readonly string[]): number {
    const key = names.join()
    const shape = { names, number: this.#size++ }
    const alike = this.#shapes.get(key)
    if (alike === undefined) this.#shapes.set(key, [shape])
    else alike.push(shape)
    return shape.number
  }

  /** Rolls back to the first `size` shapes. */
  truncate(size: number): void {
    for (const [key, alike] of this.#shapes) {
      this.#shapes.set(
        key,
        alike.filter(shape => shape.number < size),
      )
    }
    this.#size = size
  }
}

export function isSame(names: readonly string[], others: readonly string[]): boolean {
  if (names.length !== others.length) return false
  for (let i = 0; i < names.length; i++) if (names[i] !== others[i]) return false
  return true
}
