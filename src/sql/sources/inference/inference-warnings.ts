import { nameOf, shown } from './type-mismatch.ts'
import { literal } from '../../duckdb/sql-text.ts'
import type { InferredColumn } from './inferred-column.ts'

/** A warning lists at most this number of columns, and counts the rest. */
const NAMED_MAX = 8

/** Collects warnings about columns, and merges those with the same text. */
export class InferenceWarnings {
  readonly #byText = new Map<string, { path: string; examples: Map<string, string> }>()

  /**
   * @param text The problem and its remedy, worded for any number of columns. `{'name':` is replaced with the first
   * column's name.
   */
  add(inferred: InferredColumn, example: string, text: string): void {
    const warning = this.#byText.get(text) ?? {
      path: inferred.sample.path,
      examples: new Map<string, string>(),
    }
    if (!warning.examples.has(nameOf(inferred))) warning.examples.set(nameOf(inferred), example)
    this.#byText.set(text, warning)
  }

  messages(): string[] {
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
