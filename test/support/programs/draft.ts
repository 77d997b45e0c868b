import { createHash } from 'node:crypto'

/** The state of the program generator: seeded random choices, and the declarations of the current section ("scene"). */
export class Draft {
  readonly #seed: string
  #draws = 0
  #names = 0
  #declarations: string[] = []

  constructor(seed: string) {
    this.#seed = seed
  }

  /** Both bounds are included. */
  int(low: number, high: number): number {
    const hash = createHash('sha256')
      .update(`${this.#seed}/${this.#draws++}`)
      .digest()
    return low + (hash.readUInt32BE() % (high - low + 1))
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.int(0, choices.length - 1)]!
  }

  times<T>(low: number, high: number, make: () => T): T[] {
    return Array.from({ length: this.int(low, high) }, make)
  }

  /** Replaces `$` in all texts by one new suffix, and `#` by small numbers. Declares the first text and returns the others. */
  declare(...texts: readonly string[]): string[] {
    const suffix = String(++this.#names)
    const [declaration = '', ...uses] = texts.map(text =>
      text.replaceAll('$', suffix).replaceAll('#', () => String(this.int(2, 9))),
    )
    if (declaration !== '') this.#declarations.push(declaration)
    return uses
  }

  /** Returns the scene's declarations. Suffixes restart, so that scenes have distinct variables with the same name. */
  endScene(): string {
    this.#names = 0
    return this.#declarations.splice(0).join('\n')
  }
}
