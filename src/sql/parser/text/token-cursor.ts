import { isSign, isWord, type Token } from './tokens.ts'

/** A position in the tokens of a statement. Each dialect adds its names, literals and errors. */
export abstract class TokenCursor {
  readonly tokens: readonly Token[]
  /** The index of the next token. */
  protected at = 0

  constructor(tokens: readonly Token[]) {
    this.tokens = tokens
  }

  get next(): Token | undefined {
    return this.tokens[this.at]
  }

  get rest(): readonly Token[] {
    return this.tokens.slice(this.at)
  }

  skip(count = 1): Token[] {
    return this.tokens.slice(this.at, (this.at += count))
  }

  /** Whether these keywords and signs come next. */
  peek(...parts: string[]): boolean {
    return parts.every((part, index) => {
      const token = this.tokens[this.at + index]
      return isWord(token, part) || isSign(token, part)
    })
  }

  /** Consumes these keywords and signs if they come next. */
  accept(...parts: string[]): boolean {
    if (!this.peek(...parts)) return false
    this.at += parts.length
    return true
  }

  expect(...parts: string[]): void {
    if (!this.accept(...parts)) throw this.expected(parts.join(' ').toUpperCase())
  }

  /** Consumes all remaining tokens, of which there must be one. */
  query(): Token[] {
    if (this.next === undefined) throw this.expected('a query')
    return this.skip(this.tokens.length - this.at)
  }

  end(): void {
    if (this.next !== undefined) throw this.expected('the end of the statement')
  }

  /** The syntax error at the next token. */
  protected abstract expected(what: string): Error
}
