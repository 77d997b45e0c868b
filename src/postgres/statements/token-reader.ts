import { TokenCursor } from '../../sql/parser/text/token-cursor.ts'
import { argumentsAt, isSign, type Token } from '../../sql/parser/text/tokens.ts'
import type { Dialect } from '../config.ts'
import { failure } from '../errors.ts'

const ESCAPES: Readonly<Record<string, string>> = { b: '\b', t: '\t', n: '\n', f: '\f', r: '\r' }
/** PostgreSQL's own limit is 63 bytes. */
const NAME_CHARS_MAX = 256

/** Reads one statement with PostgreSQL's names and literals. Its methods throw syntax errors. */
export class TokenReader extends TokenCursor {
  /** The client's whole text. */
  readonly text: string
  readonly dialect: Dialect

  constructor(text: string, tokens: readonly Token[], dialect: Dialect) {
    super(tokens)
    this.text = text
    this.dialect = dialect
  }

  /** Consumes and returns the first of these phrases, such as `with hold`, that comes next. */
  acceptAny<Phrase extends string>(...phrases: Phrase[]): Phrase | undefined {
    return phrases.find(phrase => this.accept(...phrase.split(' ')))
  }

  take(): Token {
    if (this.next === undefined) throw this.unexpected()
    return this.tokens[this.at++]!
  }

  name(): string {
    if (!isIdentifier(this.next) || this.next!.value.length > NAME_CHARS_MAX) throw this.unexpected()
    return this.take().value
  }

  /** A string, a word or a number with its sign. */
  constant(): string {
    const sign = this.acceptAny('-', '+') ?? ''
    if (this.next?.kind !== 'text') return sign + this.name() + (this.accept('.') ? `.${this.name()}` : '')
    const { value, start } = this.take()
    if (this.text[start] === "'") return value
    if (this.text[start] === '$' || /\\[\dxu]/i.test(value))
      throw failure('notSupported', 'write this string in plain single quotes')
    return value.slice(2, -1).replaceAll(/[\\']([^])/g, (_, char: string) => ESCAPES[char] ?? char)
  }

  /** The tokens between the parentheses that come next, if any do. */
  parenthesized(): Token[] | undefined {
    if (!isSign(this.next, '(')) return undefined
    const { close } = argumentsAt(this.tokens, this.at)
    const inner = this.tokens.slice(this.at + 1, close)
    if (inner.length === 0) throw this.unexpected()
    this.at = close
    this.expect(')')
    return inner
  }

  /** PostgreSQL does not say what it expected. */
  protected expected(): Error {
    return this.unexpected()
  }

  unexpected(): Error {
    const place = this.next === undefined ? 'at end of input' : `at or near "${this.next.value.slice(0, 60)}"`
    return failure('syntaxError', `syntax error ${place}`)
  }
}

export function isIdentifier(token: Token | undefined): boolean {
  return token?.kind === 'word' || token?.kind === 'name'
}
