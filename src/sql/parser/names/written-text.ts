import { tokensOf, type Token } from '../text/tokens.ts'
import type { Expression } from '../tree.ts'

/** The tokens of a query, to look up what its tree does not say: `[1]` and `list_value(1)` are the same call. */
export class WrittenText {
  readonly tokens: readonly Token[]
  /** The index of the token at each offset. DuckDB counts in bytes. */
  readonly #indexes = new Map<number | undefined, number>()

  constructor(sql: string) {
    this.tokens = tokensOf(sql)
    let bytes = 0
    for (const [index, { start }] of this.tokens.entries()) {
      bytes += Buffer.byteLength(sql.slice(this.tokens[index - 1]?.start ?? 0, start))
      this.#indexes.set(bytes, index)
    }
  }

  /** The index of an expression's keyword, operator or first token. Undefined if the parser has made it up. */
  indexOf(expression: Expression): number | undefined {
    return this.#indexes.get(expression.query_location)
  }

  /** The token at `indexOf`, or one at some distance from it. */
  tokenOf(expression: Expression, distance = 0): Token | undefined {
    const index = this.indexOf(expression)
    return index === undefined ? undefined : this.tokens[index + distance]
  }
}
