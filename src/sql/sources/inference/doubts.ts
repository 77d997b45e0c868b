import { nameOf, shown } from './misfits.ts'
import { literal } from '../../duckdb/sql-text.ts'
import type { Guess } from './guess.ts'

/** A warning names so many columns, and counts the others. */
const NAMED_MAX = 8

/** Collects warnings about columns. Columns with the same doubt share one. */
export class Doubts {
  readonly #byText = new Map<string, { path: string; examples: Map<string, string> }>()

  /** @param text What is in doubt and what settles it, worded for one column or several. `{'name':` gets the name of the first. */
  add(guess: Guess, example: string, text: string): void {
    const doubt = this.#byText.get(text) ?? { path: guess.sample.path, examples: new Map<string, string>() }
    if (!doubt.examples.has(nameOf(guess))) doubt.examples.set(nameOf(guess), example)
    this.#byText.set(text, doubt)
  }

  warnings(): string[] {
    return Array.from(this.#byText, ([text, { path, examples }]) => {
      const named = [...examples]
        .slice(0, NAMED_MAX)
        .map(([name, example]) => `"${name}" (${shown(example)})`)
      const more = examples.size > NAMED_MAX ? ` and ${examples.size - NAMED_MAX} more` : ''
      const [first = ''] = examples.keys()
      const advice = text.replaceAll("{'name':", () => `{${literal(first)}:`)
      return `${path}: column${examples.size > 1 ? 's' : ''} ${named.join(', ')}${more}: ${advice}`
    })
  }
}
