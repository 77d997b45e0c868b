import type { ShoalError } from '../../base/errors.ts'
import { folded } from '../duckdb/sql-text.ts'
import { TokenCursor } from '../parser/text/token-cursor.ts'
import { isSign } from '../parser/text/tokens.ts'
import { itemsOf, type Script, type Tokens } from './script.ts'

/** As for DuckDB's expressions. Parsers recurse over parentheses. */
const DEPTH_MAX = 1_000

/**
 * A token cursor for the non-query parts of statements, for which DuckDB has no tree. Its methods throw SQL_INVALID.
 */
export class Cursor extends TokenCursor {
  readonly script: Script
  /** The offset of the cursor's first token in the script. */
  readonly start: number

  /** @param start For a part without tokens. */
  constructor(script: Script, tokens: Tokens, start = 0) {
    super(tokens)
    this.script = script
    this.start = tokens[0]?.start ?? start
  }

  get position(): number {
    return this.next?.start ?? this.tokens.at(-1)?.end ?? this.start
  }

  over(tokens: Tokens): Cursor {
    return new Cursor(this.script, tokens, this.position)
  }

  /** A word, a quoted name or a string. */
  name(what: string): string {
    const { next } = this
    const name = next === undefined || next.kind === 'parameter' ? undefined : this.script.stringOf(next)
    if (name === undefined || name === '') throw this.expected(what)
    this.at++
    return name
  }

  /** Digits, or a parameter with such a value. */
  wholeNumber(what: string): number {
    const text = this.next && this.script.settingOf(this.next)
    if (text === undefined || !/^\d{1,15}$/.test(text)) throw this.expected(what)
    this.at++
    return Number(text)
  }

  /** The tokens between the parentheses that come next, if any do. */
  parenthesized(): Tokens | undefined {
    if (!isSign(this.next, '(')) return undefined
    for (let index = this.at, depth = 0; index < this.tokens.length; index++) {
      if (isSign(this.tokens[index], '(') && ++depth > DEPTH_MAX)
        throw this.script.invalid(
          this.position,
          `parentheses are nested deeper than the limit of ${DEPTH_MAX}`,
        )
      if (isSign(this.tokens[index], ')') && --depth === 0) return this.skip(index + 1 - this.at).slice(1, -1)
    }
    throw this.script.invalid(this.position, 'this parenthesis is not closed')
  }

  /** `(a, b)`, if it comes next. */
  columnNames(): string[] | undefined {
    const { position } = this
    const inner = this.parenthesized()
    if (inner === undefined) return undefined
    const names = itemsOf(inner).map(item => {
      const part = this.over(item)
      const name = part.name('the name of a column')
      if (part.next !== undefined) throw part.expected('a comma or a closing parenthesis')
      return name
    })
    this.checkColumns(position, names)
    return names
  }

  checkColumns(position: number, names: readonly string[]): void {
    if (names.length === 0) throw this.script.invalid(position, 'the list of columns is empty')
    const keys = names.map(folded)
    const twice = names.find((_, index) => keys.indexOf(keys[index]!) !== index)
    if (twice !== undefined) throw this.script.invalid(position, `the column "${twice}" is named twice`)
  }

  expected(what: string): ShoalError {
    return this.script.invalid(this.position, `syntax error: expected ${what}`)
  }

  refused(reason: string): ShoalError {
    return this.script.refused(this.position, reason)
  }
}
