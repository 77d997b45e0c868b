import { cyclicParts } from './cyclic-parts.ts'

/** Decides which objects of a cyclic row are written in full, and which as back-references. */
export class CycleWriter {
  readonly #parts: ReadonlyMap<object, number>
  /** The number of objects started so far. The decoder counts in the same way. */
  #begun = 0
  /** For each object being written: its strongly connected component, and the ids assigned within that component. */
  readonly #scopes: { part: number | undefined; numbers: Map<object, number> }[] = []

  constructor(row: object) {
    this.#parts = cyclicParts(row)
  }

  /**
   * Returns the id of an object already written during this visit to its component; otherwise starts it. An object
   * reached from outside its component is written again, because such sharing may differ between attempts.
   */
  enter(value: object): number | undefined {
    const part = this.#parts.get(value)
    const outer = this.#scopes.at(-1)
    const scope =
      part !== undefined && outer?.part === part ? outer : { part, numbers: new Map<object, number>() }
    const known = scope.numbers.get(value)
    if (known !== undefined) return known
    scope.numbers.set(value, this.#begun)
    this.#begun += 1
    this.#scopes.push(scope)
    return undefined
  }

  leave(): void {
    this.#scopes.pop()
  }
}
