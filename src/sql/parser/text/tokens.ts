import { folded } from '../../duckdb/sql-text.ts'

export interface Token {
  /** `name` is a quoted identifier, `text` a single-quoted or dollar-quoted string, and `sign` punctuation. */
  kind: 'word' | 'name' | 'text' | 'parameter' | 'sign'
  /** A folded word; a name or a plain text without its quotes. */
  value: string
  start: number
  end: number
}

/** DuckDB reads these as spaces, and all other characters beyond ASCII as letters. */
const SPACES = String.raw`\u00a0\u2000-\u200f\u202f\u205f\u2060\u3000\ufeff`
const LETTER = String.raw`[A-Za-z_]|[^\0-\x7f${SPACES}]`

const TOKEN = new RegExp(
  [
    String.raw`(?<blank>[ \t-\r${SPACES}]+|--[^\n\r]*)`,
    String.raw`(?<text>[eE]'(?:[^'\\]|\\[^]|'')*'|(?:'[^']*')+|\$(?<tag>(?:${LETTER})(?:${LETTER}|\d)*|)\$[^]*?\$\k<tag>\$)`,
    String.raw`(?<name>(?:"[^"]*")+)`,
    String.raw`(?<parameter>\$(?:${LETTER}|\d)+|\?\d*)`,
    String.raw`(?<word>(?:${LETTER}|\d)(?:${LETTER}|[\d$])*)`,
    String.raw`/\*|:=|=>|[^]`,
  ].join('|'),
  'uy',
)
const KINDS = ['text', 'name', 'parameter', 'word'] as const

/** A minimal tokenizer that separates code from quotes and comments. Parsing is left to DuckDB. */
export function tokensOf(sql: string): Token[] {
  const tokens: Token[] = []
  for (let start = 0, end = 0; start < sql.length; start = end) {
    TOKEN.lastIndex = start
    const { 0: text, groups = {} } = TOKEN.exec(sql)!
    const skipped = text === '/*' ? commentEnd(sql, start) : undefined
    end = skipped ?? (text === '/*' ? sql.length : start + text.length)
    if (skipped !== undefined || groups['blank'] !== undefined) continue
    const kind = KINDS.find(each => groups[each] !== undefined) ?? 'sign'
    const quote = /^['"]/.exec(text)?.[0]
    const value = quote === undefined ? text : text.slice(1, -1).replaceAll(quote + quote, quote)
    tokens.push({ kind, value: kind === 'word' ? folded(value) : value, start, end })
  }
  return tokens
}

/** Comments nest. One without an end becomes a sign, which no statement accepts. */
function commentEnd(sql: string, start: number): number | undefined {
  const marks = /\/\*|\*\//g
  marks.lastIndex = start
  for (let depth = 0, mark = marks.exec(sql); mark !== null; mark = marks.exec(sql)) {
    depth += mark[0] === '/*' ? 1 : -1
    if (depth === 0) return marks.lastIndex
  }
  return undefined
}

/** The folded names that stand before a parenthesis, which include those of all called functions. */
export function calledIn(sql: string): string[] {
  const tokens = tokensOf(sql)
  return tokens.filter((_, index) => isSign(tokens[index + 1], '(')).map(({ value }) => folded(value))
}

export function isSign(token: Token | undefined, ...signs: string[]): boolean {
  return token?.kind === 'sign' && signs.includes(token.value)
}

export function isWord(token: Token | undefined, ...words: string[]): boolean {
  return token?.kind === 'word' && words.includes(token.value)
}

const SUBQUERY_STARTS =
  'with table values pivot pivot_wider unpivot pivot_longer describe desc summarize show'.split(' ')

/** Whether an expression may contain a subquery. */
export function hasQuery(tokens: readonly Token[]): boolean {
  return tokens.some(
    (token, index) =>
      isWord(token, 'select', 'from') ||
      (isSign(tokens[index - 1], '(') && isWord(token, ...SUBQUERY_STARTS)),
  )
}

/** The tokens of each argument of a call, and where its closing parenthesis is. @param open Index of the opening one. */
export function argumentsAt(tokens: readonly Token[], open: number): { items: Token[][]; close: number } {
  const items: Token[][] = [[]]
  let close = open + 1
  for (let depth = 0; close < tokens.length - 1; close++) {
    const token = tokens[close]!
    if (isSign(token, '(', '[', '{')) depth++
    if (isSign(token, ')', ']', '}') && --depth < 0) break
    if (depth === 0 && isSign(token, ',')) items.push([])
    else items.at(-1)!.push(token)
  }
  return { items: items.filter(({ length }) => length > 0), close }
}
