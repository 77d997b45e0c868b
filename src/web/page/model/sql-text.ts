import { folded, identifier } from '../../../sql/duckdb/sql-text.ts'
import { isSign, isWord, tokensOf, type Token } from '../../../sql/parser/text/tokens.ts'
import type { ListedTable } from '../../../queries/stored-tables.ts'

/** What the editor knows of SQL text. It uses the mesh's own tokenizer, so both agree on quotes and comments. */

/** Words that DuckDB does not accept as bare names. */
export const RESERVED =
  `all analyse analyze and anti any array as asc asof asymmetric at authorization binary both by case cast check
  collate collation column concurrently constraint create cross default deferrable desc describe distinct do else end except false
  fetch for foreign freeze from full glob group having ilike in initially inner intersect into is isnull join lambda lateral leading
  left like limit natural not notnull null offset on only or order outer overlaps pivot pivot_longer pivot_wider placing positional
  primary qualify references returning right select semi show similar some summarize symmetric table tablesample then to trailing
  true union unique unpack unpivot using variadic verbose when where window with`.split(/\s+/)

export interface Suggestion {
  label: string
  /** The text to insert. */
  apply: string
  detail: string
  /** Higher comes first. */
  boost: number
}

export function sqlName(name: string): string {
  return /^[a-z_]\w*$/i.test(name) && !RESERVED.includes(folded(name)) ? name : identifier(name)
}

/** The statement whose rows a script returns. */
export function lastStatement(script: string): string {
  const tokens = tokensOf(script)
  const end = tokens.findLast(token => !isSign(token, ';'))?.end ?? 0
  return script.slice(tokens.findLast(token => isSign(token, ';') && token.end <= end)?.end ?? 0, end).trim()
}

const WRITES =
  'alter copy create delete drop insert merge optimize reorg restore truncate update vacuum'.split(' ')

/** Whether a script has a statement that changes tables or files. One may also follow a WITH clause. */
export function mayWrite(script: string): boolean {
  return tokensOf(script).some(
    (token, at, all) => (at === 0 || isSign(all[at - 1], ';', ')')) && isWord(token, ...WRITES),
  )
}

/** The token that an error points at. At the end of the text it is the last one. */
export function faultRange(script: string, position: number): { from: number; to: number } | undefined {
  const tokens = tokensOf(script)
  const token = tokens.find(({ end }) => end > position) ?? tokens.at(-1)
  return token && { from: token.start, to: token.end }
}

/** A clicked name with the spaces that keep it apart from its neighbours, and a comma if it continues a list of columns. */
export function insertion(before: string, text: string, after: string, isColumn: boolean): string {
  const last = tokensOf(before).at(-1)
  const isKeyword = isWord(last, ...RESERVED, 'between', 'set') && !isWord(last, 'asc', 'desc', 'end')
  const followsValue = last !== undefined && (last.kind === 'sign' ? isSign(last, ')', ']') : !isKeyword)
  const lead = isColumn && followsValue ? ', ' : /[^\s(.]$/.test(before) ? ' ' : ''
  return lead + text + (/^[^\s),;]/.test(after) ? ' ' : '')
}

/** For a name that begins at `from`: after `t.` the columns of `t`, otherwise tables and the columns of the statement's tables. */
export function suggestions(script: string, from: number, tables: readonly ListedTable[]): Suggestion[] {
  const all = tokensOf(script)
  const start = all.findLast(token => isSign(token, ';') && token.end <= from)?.end ?? 0
  const end = all.find(token => isSign(token, ';') && token.start >= from)?.start ?? script.length
  const tokens = all.filter(token => token.start >= start && token.end <= end)
  const [previous, qualifier] = tokens.filter(token => token.end <= from).reverse()
  const byName = new Map(tables.map(table => [table.name, table]))
  const inScope = new Map<string | undefined, ListedTable>()
  for (const [at, token] of tokens.entries()) {
    const table = byName.get(nameOf(token) ?? '')
    if (table === undefined) continue
    const alias = nameOf(tokens[at + (isWord(tokens[at + 1], 'as') ? 2 : 1)])
    inScope.set(table.name, table).set(alias ?? table.name, table)
  }
  if (isSign(previous, '.')) return columnsOf([inScope.get(nameOf(qualifier)) ?? []].flat())
  const names = tables.map(({ name, type }) => suggestion(name, type, 1))
  if (isWord(previous, 'from', 'join', 'into', 'table', 'view')) return names
  return [...columnsOf(inScope.size > 0 ? [...inScope.values()] : tables), ...names]
}

function nameOf(token: Token | undefined): string | undefined {
  return token?.kind === 'word' || token?.kind === 'name' ? folded(token.value) : undefined
}

function columnsOf(tables: readonly ListedTable[]): Suggestion[] {
  const types = new Map(
    tables.flatMap(({ columns }) => columns.map(({ name, type }) => [name, type] as const)),
  )
  return Array.from(types, ([name, type]) => suggestion(name, type, 2))
}

function suggestion(label: string, detail: string, boost: number): Suggestion {
  return { label, apply: sqlName(label), detail, boost }
}
