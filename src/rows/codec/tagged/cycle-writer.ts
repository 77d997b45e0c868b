import { cyclicParts } from './cyclic-parts.ts'

/** Tells which objects of a cyclic row the encoder writes again, and which it only names. */
export class CycleWriter {
  readonly #parts: ReadonlyMap<object, number>
  /** How many objects were begun so far. The reader counts the same. */
  #begun = 0
  /**
   * For each object that is being written: the part of the graph that it lies in, and the numbers of the objects of
   * that part.
   */
  readonly #scopes: { part: number | undefined; numbers: Map<object, number> }[] = []

  constructor(row: object) {
    this.#parts = cyclicParts(row)
  }

  /**
   * Gives the number of an object that was written within the same turn through its part; else the object begins now.
   * An object that is reached from outside of its part is written anew, because whether two outsiders share it is not
   * the same in each attempt.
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
