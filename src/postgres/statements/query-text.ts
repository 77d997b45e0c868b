import { argumentsAt, isSign, isWord, type Token } from '../../sql/parser/text/tokens.ts'
import { DATABASES, type Dialect } from '../config.ts'
import { failure } from '../errors.ts'
import type { QueryText } from '../request.ts'
import { clientLiterals, type Replacement } from './client-literals.ts'
import { isIdentifier } from './token-reader.ts'

/** Decides where a query runs. It reads tokens, because DuckDB cannot parse some catalog queries. */

const ROW_WRITES = ['insert', 'update', 'delete', 'merge']
const WRITES = [
  ...ROW_WRITES,
  ...'create alter drop truncate grant revoke comment vacuum analyze optimize reorg restore'.split(' '),
  ...'refresh reindex cluster import lock listen notify call do checkpoint'.split(' '),
]
const CATALOG_SCHEMAS = ['pg_catalog', 'information_schema']
const CATALOG_FUNCTION =
  /^(?:pg_\w+|has_\w+_privilege|to_reg\w+|table_to_xml\w*|\w+_description|current_(?:database|schemas?|setting)|format_type|set_config|version)$/
const CATALOG_WORD =
  /^(?:reg(?:class|type|proc|namespace)|(?:current|session)_user|current_(?:schema|catalog|role))$/
const AFTER_FROM = 'select where group having window qualify order limit values'.split(' ')

/** @throws PostgresError for a statement that writes */
export function queryText(text: string, tokens: readonly Token[], dialect: Dialect): QueryText {
  refuseWrites(tokens)
  const tables = tablePositions(tokens)
  const isForCatalog = tokens.some((token, at) => {
    const next = tokens[at + 1]
    if (!isIdentifier(token)) return false
    // The translation knows the ordinary functions, types and operators of that schema.
    if (isSign(next, '.') && dialect === 'postgres' && token.value === 'pg_catalog')
      return tokens[at + 2]?.value.startsWith('pg_') === true
    if (isSign(next, '.')) return CATALOG_SCHEMAS.includes(token.value)
    if (isSign(next, '(')) return CATALOG_FUNCTION.test(token.value)
    return tables.has(at)
      ? token.value.startsWith('pg_')
      : token.kind === 'word' && CATALOG_WORD.test(token.value)
  })
  const isQuery = isWord(tokens[0], 'select', 'with', 'table', 'values') || isSign(tokens[0], '(')
  if (isForCatalog && !isQuery) throw failure('notSupported', 'a query of the catalog begins with SELECT')
  const { start } = tokens[0]!
  let sql = ''
  let copied = start
  for (const each of isForCatalog || dialect === 'postgres' ? [] : replacements(tokens, tables)) {
    // Spaces preserve the positions of errors.
    sql += text.slice(copied, each.start) + each.text.padEnd(each.end - each.start)
    copied = each.end
  }
  sql += text.slice(copied, tokens.at(-1)!.end)
  return { route: isForCatalog ? 'catalog' : 'mesh', dialect, sql, offset: characters(text.slice(0, start)) }
}

/** The names that may be stored tables in a query of PostgreSQL's dialect. Some are those of WITH queries. */
export function possibleTables(tokens: readonly Token[]): string[] {
  const names = new Set<string>()
  for (let at of tablePositions(tokens)) {
    while (isSign(tokens[at + 1], '.')) at += 2
    const isKeyword = isWord(tokens[at], 'select', 'with', 'table', 'lateral', 'only')
    if (isIdentifier(tokens[at]) && !isKeyword && !isSign(tokens[at + 1], '(')) names.add(tokens[at]!.value)
  }
  return [...names]
}

export function characters(text: string): number {
  return text.replaceAll(/[\udc00-\udfff]/g, '').length
}

export function readOnlyError(command: string): Error {
  return failure(
    'readOnly',
    `cannot execute ${command.toUpperCase()} in a read-only transaction: Shoal's PostgreSQL listener only reads`,
  )
}

/** This only chooses the error. Neither a query process nor the catalog would run a write that it misses. */
function refuseWrites(tokens: readonly Token[]): void {
  const first = isWord(tokens[0], 'explain') ? tokens[isWord(tokens[1], 'analyze') ? 2 : 1] : tokens[0]
  if (isWord(first, ...WRITES)) throw readOnlyError(first!.value)
  for (const [at, token] of tokens.entries()) {
    const before = tokens[at - 1]
    const next = tokens[at + 1]
    const isInWith = isWord(first, 'with') && isSign(before, '(', ')') && isIdentifier(next)
    if (isInWith && isWord(token, ...ROW_WRITES)) throw readOnlyError(token.value)
    if (isWord(token, 'for') && isWord(next, 'update', 'share'))
      throw readOnlyError(`select for ${next!.value}`)
    // UNPIVOT has INTO NAME.
    if (isWord(token, 'into') && !isWord(before, 'as') && !isWord(next, 'name'))
      throw readOnlyError('select into')
  }
}

function replacements(tokens: readonly Token[], tables: ReadonlySet<number>): Replacement[] {
  const prefixes = schemaPrefixes(tokens, tables).map(({ start, end }) => ({ start, end, text: '' }))
  return [...prefixes, ...clientLiterals(tokens)].toSorted((a, b) => a.start - b.start)
}

/** The indexes of the tokens at which the name of a table may begin. */
function tablePositions(tokens: readonly Token[]): Set<number> {
  const positions = new Set<number>()
  /** For each open parenthesis, the kind of clause that it is in. The FROM of `extract(day FROM x)` is in a call. */
  const clauses: ('from' | 'call' | 'other')[] = ['other']
  for (const [at, token] of tokens.entries()) {
    const before = tokens[at - 1]
    const depth = clauses.length - 1
    // After a name and a dot, even a keyword is a name.
    if (isIdentifier(token) && isSign(before, '.') && /^\D/.test(tokens[at - 2]?.value ?? '')) continue
    if (isWord(token, 'only') && positions.has(at)) positions.add(at + 1)
    else if (isSign(token, '(', '[', '{')) {
      if (positions.has(at)) positions.add(at + 1)
      if (isWord(before, 'extract', 'substring', 'trim', 'overlay')) clauses.push('call')
      else clauses.push(positions.has(at) ? 'from' : 'other')
    } else if (isSign(token, ')', ']', '}')) clauses.length = Math.max(1, depth)
    else if (isWord(token, ...AFTER_FROM)) clauses[depth] = 'other'
    else if (isWord(token, 'from') && clauses[depth] !== 'call' && !isWord(before, 'distinct')) {
      clauses[depth] = 'from'
      positions.add(at + 1)
    } else if (isWord(token, 'join', 'table', 'describe', 'summarize', 'pivot', 'unpivot'))
      positions.add(at + 1)
    else if (isSign(token, ',') && clauses[depth] === 'from') positions.add(at + 1)
  }
  return positions
}

/** The tokens of each `public.` or `shoal.public.` before a table. Elsewhere, `public` may be a column or an alias. */
function schemaPrefixes(tokens: readonly Token[], tables: ReadonlySet<number>): Token[] {
  const isQualifier = (at: number, name: string): boolean =>
    isIdentifier(tokens[at]) && tokens[at]!.value === name && isSign(tokens[at + 1], '.')
  const prefixes = [...tokens.keys()]
    .filter(at => isQualifier(at, 'public') && isIdentifier(tokens[at + 2]))
    .map(at => ({ first: isQualifier(at - 2, DATABASES.shoal) ? at - 2 : at, name: at + 2 }))
  if (prefixes.length === 0) return []
  const tableNames = new Set(Array.from(tables, at => tokens[at]?.value))
  const cteEnds = cteEndsOf(tokens)
  for (const { name } of prefixes.filter(({ first }) => tables.has(first))) {
    const { value } = tokens[name]!
    tableNames.add(value)
    if (name > (cteEnds.get(value.toLowerCase()) ?? Infinity))
      throw failure(
        'notSupported',
        `the WITH query ${value} hides the table public.${value}: give it another name`,
      )
  }
  return prefixes.flatMap(({ first, name }) => {
    const isOfColumn =
      isSign(tokens[name + 1], '.') && !isSign(tokens[first - 1], '.') && tableNames.has(tokens[name]!.value)
    return tables.has(first) || isOfColumn ? tokens.slice(first, name) : []
  })
}

/** For each name that a WITH defines, the index after which it is visible. */
function cteEndsOf(tokens: readonly Token[]): Map<string, number> {
  const ends = new Map<string, number>()
  const isRecursive = tokens.some(token => isWord(token, 'recursive'))
  for (const [at, token] of tokens.entries()) {
    const name = token.value.toLowerCase()
    if (ends.has(name) || !(isWord(tokens[at - 1], 'with', 'recursive') || isSign(tokens[at - 1], ',')))
      continue
    let next = isSign(tokens[at + 1], '(') ? argumentsAt(tokens, at + 1).close + 1 : at + 1
    if (!isWord(tokens[next], 'as')) continue
    while (isWord(tokens[next], 'as', 'not', 'materialized')) next++
    if (isSign(tokens[next], '(')) ends.set(name, isRecursive ? next : argumentsAt(tokens, next).close)
  }
  return ends
}
