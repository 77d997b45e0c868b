import { below, pick, seededRandom, shuffled, type Random } from '../../../src/base/random.ts'

/** Seeded random choices for the query generators. */
export class Dice {
  readonly #random: Random

  constructor(seed: number) {
    this.#random = seededRandom(seed)
  }

  chance(share: number): boolean {
    return this.#random.next() < share
  }

  /** A random integer. Both bounds are inclusive. */
  between(low: number, high: number): number {
    return low + below(this.#random, high - low + 1)
  }

  one<T>(...items: readonly T[]): T {
    return pick(this.#random, items)!
  }

  /** Calls one of the grammar rules at random. */
  rule<T>(...rules: readonly (() => T)[]): T {
    return this.one(...rules)()
  }

  maybe(share: number, rule: () => string): string {
    return this.chance(share) ? rule() : ''
  }

  several<T>(low: number, high: number, rule: (at: number) => T): T[] {
    return Array.from({ length: this.between(low, high) }, (_, at) => rule(at))
  }

  shuffled<T>(items: readonly T[]): T[] {
    return shuffled(this.#random, items)
  }
}
