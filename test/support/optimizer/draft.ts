import { below, seededRandom, shuffled, type Random } from '../../../src/base/random.ts'

/** A production of the grammar, and its relative frequency. A weight of 0 or false excludes it. */
export type Choice<T> = readonly [weight: number | false, produce: () => T]

/** A program under construction: its lines, and the random choices that follow from its seed. */
export class Draft {
  /** One statement each, so that a failing program can be reduced line by line. */
  readonly lines: string[] = []
  /** Statements that change a captured variable, to be placed between actions. */
  readonly reassignments: string[] = []
  /** Scales the weights of constructs that an analysis is likely to get wrong or to give up on. */
  readonly oddness: number
  /** Scales the weights of side effects and random values. */
  readonly impurity: number
  /** Whether an operator has multiplied the number of rows. One is enough to keep programs small. */
  hasProduct = false
  readonly #random: Random
  readonly #declared = new Set<string>()
  #names = 0

  constructor(seed: number) {
    this.#random = seededRandom(seed)
    this.oddness = this.pick([0, 0, 0.3, 1, 2])
    this.impurity = this.pick([0, 0, 0, 0.5, 2])
  }

  chance(probability: number): boolean {
    return this.#random.next() < probability
  }

  /** An integer from `min` to `max`, inclusive. */
  integer(min: number, max: number): number {
    return min + below(this.#random, max - min + 1)
  }

  pick<T>(items: readonly T[]): T {
    return items[below(this.#random, items.length)]!
  }

  /** Between `min` and `max` of the items, in random order. */
  some<T>(items: readonly T[], min: number, max: number): T[] {
    return shuffled(this.#random, items).slice(0, this.integer(min, max))
  }

  times<T>(min: number, max: number, produce: (index: number) => T): T[] {
    return Array.from({ length: this.integer(min, max) }, (_, index) => produce(index))
  }

  choose<T>(...choices: Choice<T>[]): T {
    let rest = this.#random.next() * choices.reduce((sum, [weight]) => sum + Number(weight), 0)
    const [, produce] = choices.find(([weight]) => (rest -= Number(weight)) < 0)!
    return produce()
  }

  name(prefix: string): string {
    return `${prefix}${++this.#names}`
  }

  /** Declares a variable of the program, and returns its name. */
  declare(prefix: string, initializer: string, keyword = 'const'): string {
    const name = this.name(prefix)
    this.lines.push(`${keyword} ${name} = ${initializer}`)
    return name
  }

  /** Declares a variable that all functions of the program share, unless it exists. */
  shared(name: string, initializer: string, keyword = 'const'): string {
    if (!this.#declared.has(name)) this.lines.push(`${keyword} ${name} = ${initializer}`)
    this.#declared.add(name)
    return name
  }
}
