import type { ShoalError } from '../../base/errors.ts'
import type { SqlValue } from '../duckdb/parameters.ts'
import { sqlInvalid, sqlRefused } from '../duckdb/sql-errors.ts'
import { folded } from '../duckdb/sql-text.ts'
import { edited, located, type Edit, type EditedText } from '../parser/text/source-text.ts'
import { checkLists, parameterNames } from '../parser/statement.ts'
import { isSign, isWord, tokensOf, type Token } from '../parser/text/tokens.ts'

export type Tokens = readonly Token[]

/** The text of one or more statements, with the values of its parameters. */
export class Script {
  readonly text: string
  readonly values: ReadonlyMap<string, SqlValue>
  /** The tokens of each statement; none is empty. */
  readonly statements: Token[][]
  readonly #parameters: ReadonlyMap<Token, string>

  /** @throws SQL_INVALID */
  constructor(text: string, values: ReadonlyMap<string, SqlValue>) {
    if (text.includes('\0'))
      throw sqlInvalid(
        'the query has a NUL character in it: remove it from names, and pass a text with one as a value',
      )
    const tokens = tokensOf(text)
    checkLists(tokens)
    const statements: Token[][] = [[]]
    for (const token of tokens) {
      if (isSign(token, ';')) statements.push([])
      else statements.at(-1)!.push(token)
    }
    this.text = text
    this.values = values
    this.statements = statements.filter(({ length }) => length > 0)
    if (this.statements.length === 0) throw sqlInvalid('the query is empty')
    this.#parameters = parameterNames(tokens, values)
  }

  /** The text of some tokens. Each `?` becomes `$n`, because it is counted over the whole script. */
  excerpt(tokens: Tokens, edits: readonly Edit[] = []): EditedText {
    const numbered = tokens
      .filter(token => token.kind === 'parameter' && token.value.startsWith('?'))
      .map(token => replacing([token], ` $${this.#parameters.get(token)} `))
    return edited(this.text, [...numbered, ...edits], tokens[0]!.start, tokens.at(-1)!.end)
  }

  /** The values that a query names. */
  valuesIn(sql: string): Map<string, SqlValue> {
    const names = new Set(
      tokensOf(sql).flatMap(({ kind, value }) => (kind === 'parameter' ? [folded(value.slice(1))] : [])),
    )
    return new Map(this.values.entries().filter(([name]) => names.has(name)))
  }

  /** Undefined unless the token is a parameter. */
  boundTo(token: Token): SqlValue | undefined {
    const name = this.#parameters.get(token)
    return name === undefined ? undefined : this.values.get(name)
  }

  /** The string value of a word, quoted identifier, literal or string parameter. Words keep their case. */
  stringOf(token: Token): string | undefined {
    const source = this.text.slice(token.start, token.end)
    if (token.kind === 'parameter') {
      const value = this.boundTo(token)
      return typeof value === 'string' ? value : undefined
    }
    if (token.kind !== 'text')
      return token.kind === 'word' ? source : token.kind === 'name' ? token.value : undefined
    if (source.startsWith('$')) return source.replace(/^(\$[^$]*\$)([^]*)\1$/, '$2')
    if (source.startsWith("'")) return token.value
    return unescaped(source.slice(2, -1))
  }

  /** Like `stringOf`, but also formats number and boolean parameters. */
  settingOf(token: Token): string | undefined {
    const value = this.boundTo(token)
    const isPlain = typeof value === 'number' || typeof value === 'bigint' || typeof value === 'boolean'
    return isPlain ? String(value) : this.stringOf(token)
  }

  invalid(position: number, reason: string): ShoalError {
    return located(sqlInvalid(reason), this.text, position)
  }

  refused(position: number, reason: string): ShoalError {
    return located(sqlRefused(reason), this.text, position)
  }
}

const ESCAPES = new Map([
  ['b', '\b'],
  ['f', '\f'],
  ['n', '\n'],
  ['r', '\r'],
  ['t', '\t'],
])

/** The text of `E'…'`. Its hexadecimal and octal escapes are bytes of UTF-8. */
function unescaped(text: string): string {
  const bytes = Buffer.from(text)
    .toString('latin1')
    .replaceAll(/''|\\(x[\da-fA-F]{1,2}|[0-7]{1,3}|[^])/g, (_, escaped: string = "'") => {
      if (/^x./.test(escaped)) return String.fromCharCode(Number.parseInt(escaped.slice(1), 16))
      if (/^[0-7]/.test(escaped)) return String.fromCharCode(Number.parseInt(escaped, 8))
      return ESCAPES.get(escaped) ?? escaped
    })
  return Buffer.from(bytes, 'latin1').toString()
}

export function replacing(tokens: Tokens, text: string): Edit {
  return { start: tokens[0]!.start, end: tokens.at(-1)!.end, text }
}

/** The edits that put text around some tokens. */
export function wrapping(tokens: Tokens, before: string, after: string): Edit[] {
  const { start, end } = replacing(tokens, '')
  return [
    { start, end: start, text: before },
    { start: end, end, text: after },
  ]
}

/** Generated SQL, whose errors are all reported at `position`. */
export function generated(sql: string, position: number): EditedText {
  return { sql, origin: () => position }
}

/** The indexes of the tokens outside brackets and CASE … END, including the outermost delimiters. */
export function outermost(tokens: Tokens): number[] {
  const indexes: number[] = []
  const open: boolean[] = []
  for (const [index, token] of tokens.entries()) {
    const isKeyword = !isSign(tokens[index - 1], '.') && !isWord(tokens[index - 1], 'as')
    if (isSign(token, ')', ']', '}')) open.length = Math.max(0, open.lastIndexOf(false))
    else if (isKeyword && isWord(token, 'end') && open.at(-1) === true) open.pop()
    if (open.length === 0) indexes.push(index)
    if (isSign(token, '(', '[', '{')) open.push(false)
    else if (isKeyword && isWord(token, 'case')) open.push(true)
  }
  return indexes
}

/** The index of the first keyword outside of brackets that is one of `words`, or the length. */
export function indexOfWord(tokens: Tokens, ...words: string[]): number {
  const isMeant = (index: number): boolean =>
    isWord(tokens[index], ...words) &&
    !isSign(tokens[index - 1], '.') &&
    // IS [NOT] DISTINCT FROM
    !(isWord(tokens[index], 'from') && isWord(tokens[index - 1], 'distinct'))
  return outermost(tokens).find(isMeant) ?? tokens.length
}

/** The parts between commas. A comma may end the list. */
export function itemsOf(tokens: Tokens): Tokens[] {
  const commas = outermost(tokens).filter(index => isSign(tokens[index], ','))
  const items = [-1, ...commas].map((comma, index) => tokens.slice(comma + 1, commas[index]))
  return items.at(-1)!.length === 0 ? items.slice(0, -1) : items
}
