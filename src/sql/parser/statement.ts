import { parameterText } from '../duckdb/parameters.ts'
import { sqlInvalid, sqlRefused } from '../duckdb/sql-errors.ts'
import { folded, identifier } from '../duckdb/sql-text.ts'
import type { Scan } from '../../rdd/plan/fragment.ts'
import type { Binder } from './binding/binder.ts'
import { Functions } from './functions.ts'
import {
  edited,
  editedAgain,
  relocated,
  withPosition,
  type Edit,
  type EditedText,
} from './text/source-text.ts'
import { withNamedVersions, type TableVersion } from './table-versions.ts'
import { argumentsAt, calledIn, hasQuery, isSign, isWord, tokensOf, type Token } from './text/tokens.ts'
import { fromsIn, type Query } from './tree.ts'

/** A call such as `read_csv('/a.csv', header = true)`. Its arguments are SQL. */
export interface ReaderCall {
  name: string
  format: Scan['format'] | 'xlsx' | 'delta' | 'changes'
  paths: string
  /** The first and last version of `table_changes`. */
  versions: string[]
  options: Map<string, string>
}

/** A validated user query: a single statement that reads only tables. */
export interface Statement extends EditedText {
  /** As the user wrote it. `sql` has variables for its parameters, and names for readers, versions and SHOW TABLES. */
  text: string
  /** Its computed columns all have aliases. Undefined for a dynamic PIVOT, which DuckDB cannot serialize. */
  tree: Query | undefined
  readers: Map<string, ReaderCall>
  versions: Map<string, TableVersion>
}

/** Placeholder table names for SHOW TABLES, mapped to whether they list columns. */
export const LISTINGS: ReadonlyMap<string, boolean> = new Map([
  ['SHOW(…)', false],
  ['SHOW ALL(…)', true],
])

const READERS = new Map<string, ReaderCall['format']>([
  ['read_parquet', 'parquet'],
  ['parquet_scan', 'parquet'],
  ['read_csv', 'csv'],
  ['read_csv_auto', 'csv'],
  ['read_json', 'json'],
  ['read_json_auto', 'json'],
  ['read_ndjson', 'json'],
  ['read_ndjson_auto', 'json'],
  ['read_xlsx', 'xlsx'],
  ['delta_scan', 'delta'],
  ['table_changes', 'changes'],
])
/** Table functions that read nothing but their arguments. */
const PURE = new Set(['range', 'generate_series', 'unnest', 'repeat', 'repeat_row', 'json_each', 'json_tree'])
const QUERY_STARTS = new Set(['select', 'from', 'with', 'pivot', 'pivot_wider', 'unpivot', '('])
const QUERY_CHARS_MAX = 1_000_000
/** The syntax tree of this many values takes about 1 GB. Parameters are slower, because each task binds them one by one. */
const IN_MAX = { values: 80_000, parameters: 20_000 } as const

const TO_RUN = 'mesh.execute() runs other statements, and saveAsTable() or saveAsParquet() stores a result'

/** @param values Parameter values by name. @throws SQL_INVALID, SQL_REFUSED */
export async function readStatement(
  text: string,
  values: ReadonlyMap<string, unknown>,
  binder: Binder,
): Promise<Statement> {
  if (text.length > QUERY_CHARS_MAX)
    throw sqlRefused(
      `a query has ${QUERY_CHARS_MAX} characters at most, not ${text.length}: pass long lists as values or tables`,
    )
  if (text.includes('\0'))
    throw sqlInvalid(
      'the query has a NUL character in it: remove it from names, and pass a text with one as a value',
    )
  const tokens = tokensOf(text)
  while (isSign(tokens.at(-1), ';')) tokens.pop()
  const [first] = tokens
  if (first === undefined) throw sqlInvalid('the query is empty')
  checkLists(tokens)
  const hasTree = (await binder.parse(text)) !== undefined
  if (tokens.some(token => isSign(token, ';')))
    throw sqlRefused('sql() takes one query, and this text has several statements: use mesh.execute()')
  const isPivot =
    QUERY_STARTS.has(first.value) &&
    tokens.some(({ kind, value }) => kind === 'word' && value.startsWith('pivot'))
  if (!hasTree && !isPivot)
    throw sqlRefused(`a query is expected here, not ${first.value.toUpperCase()}: ${TO_RUN}`)
  const plain = edited(text, [...variables(tokens, values), ...listings(tokens)], 0, tokens.at(-1)!.end)
  const { readers, ...named } = withNamedReaders(plain)
  const { sql, origin, versions } = withNamedVersions(named)
  const tree = await binder.parseNamed(sql).catch((error: unknown) => {
    throw relocated(error, text, origin)
  })
  await checkCalls(text, sql, tree, binder)
  return { text, sql, origin, tree, readers, versions }
}

/** @throws SQL_REFUSED for an IN with too many values */
export function checkLists(tokens: readonly Token[]): void {
  if (tokens.length < IN_MAX.parameters) return
  for (const [index, token] of tokens.entries()) {
    if (!isWord(token, 'in') || !isSign(tokens[index + 1], '(', '[')) continue
    const { items } = argumentsAt(tokens, index + 1)
    const kind = items[0]?.[0]?.kind === 'parameter' ? 'parameters' : 'values'
    if (items.length > IN_MAX[kind] && !hasQuery([tokens[index + 1]!, ...items[0]!]))
      throw sqlRefused(
        `IN lists ${IN_MAX[kind]} ${kind} at most, not ${items.length}: pass them as one array, as in id IN $ids with { values: { ids } }`,
      )
  }
}

/** The name of each parameter; `?` takes the next number. @throws SQL_INVALID for a missing or an unused value */
export function parameterNames(
  tokens: readonly Token[],
  values: ReadonlyMap<string, unknown>,
): Map<Token, string> {
  const names = new Map<Token, string>()
  let counted = 0
  for (const token of tokens.filter(({ kind }) => kind === 'parameter')) {
    const name = folded(token.value.slice(1)) || String(counted + 1)
    counted = Math.max(counted, Number(name) || 0)
    if (!values.has(name))
      throw withPosition(
        sqlInvalid(`the parameter $${name} has no value: pass it in { values }, or with --value`),
        token.start,
      )
    names.set(token, name)
  }
  const used = new Set(names.values())
  const unused = values.keys().find(name => !used.has(name))
  if (unused !== undefined)
    throw sqlInvalid(`there is a value for $${unused}, but the query has no such parameter`)
  return names
}

function variables(tokens: readonly Token[], values: ReadonlyMap<string, unknown>): Edit[] {
  return Array.from(parameterNames(tokens, values), ([{ start, end }, name]) => ({
    start,
    end,
    text: ` ${parameterText(name, values.get(name))}`,
  }))
}

function listings(tokens: readonly Token[]): Edit[] {
  return tokens.flatMap((token, index) => {
    if (!isWord(token, 'show') || (index > 0 && !isSign(tokens[index - 1], '('))) return []
    const isAll = isWord(tokens[index + 1], 'all')
    const [last, next] = tokens.slice(index + (isAll ? 2 : 1))
    if (last === undefined || !isWord(last, 'tables') || (next !== undefined && !isSign(next, ')'))) return []
    const [name] = LISTINGS.entries().find(([, hasColumns]) => hasColumns === isAll)!
    return [{ start: token.start, end: last.end, text: `FROM ${identifier(name)}` }]
  })
}

function withNamedReaders(before: EditedText): EditedText & Pick<Statement, 'readers'> {
  const { sql: text } = before
  const tokens = tokensOf(text)
  const textOf = (some: readonly Token[]): string => text.slice(some[0]!.start, some.at(-1)!.end)
  const isName = (token: Token): boolean => /^[\p{L}_"]/u.test(textOf([token]))
  const readers = new Map<string, ReaderCall>()
  const edits: Edit[] = []
  let at = 0
  for (const [index, { kind, value: name, start }] of tokens.entries()) {
    const format =
      kind === 'word' && start >= at && isSign(tokens[index + 1], '(') ? READERS.get(name) : undefined
    if (format === undefined) continue
    const { items, close } = argumentsAt(tokens, index + 1)
    const [paths, ...rest] = items
    // The name is not reserved: a query or a stored view may give it to a CTE or an alias with a list of columns.
    if (format === 'changes' && paths !== undefined && items.flat().every(isName)) continue
    if (format === 'changes' && (paths ?? []).every(isName))
      throw sqlInvalid(`table_changes() takes a table in single quotes, and versions, as in ('t', 3, 5)`)
    const named = rest.filter(item => isSign(item[1], '=', ':=', '=>'))
    const versions = rest.filter(item => !named.includes(item)).map(textOf)
    if (paths === undefined || (format !== 'changes' && versions.length > 0))
      throw sqlInvalid(
        `${name}() takes a path or a list of paths, and then options such as union_by_name = true`,
      )
    if (hasQuery(items.flat()))
      throw sqlInvalid(`the arguments of ${name}() are constants or parameters, not queries`)
    const options = new Map(named.map(item => [folded(item[0]!.value), textOf(item.slice(2))]))
    const key = `${name}(…)${readers.size === 0 ? '' : readers.size + 1}`
    readers.set(key, { name, format, paths: textOf(paths), versions, options })
    at = tokens[close]!.end
    edits.push({ start, end: at, text: identifier(key) })
  }
  return { ...editedAgain(before, edits), readers }
}

/** @param text Also has the arguments of readers and AT clauses, which `sql` has lost. */
async function checkCalls(text: string, sql: string, tree: Query | undefined, binder: Binder): Promise<void> {
  const suspects: string[] = calledIn(text).filter(name => name === 'current_setting')
  if (tree === undefined) {
    const { tableFunctions } = await Functions.of(binder)
    suspects.push(...calledIn(sql).filter(name => tableFunctions.has(name)))
  }
  for (const from of fromsIn(tree)) {
    if (from.type === 'TABLE_FUNCTION') suspects.push(from.function.function_name ?? '')
    if (from.type === 'SHOW_REF' && from.query === null)
      throw sqlRefused('there are no schemas or databases to show: use SHOW TABLES, or DESCRIBE with a table')
    // Ignoring the clause would silently read the latest version.
    if ('at_clause' in from && from.at_clause !== null)
      throw sqlRefused('this AT clause is not supported: write FROM name AT (VERSION => 3)')
  }
  const refused = suspects.find(name => !PURE.has(name))
  if (refused === undefined) return
  throw sqlRefused(
    `${refused}() is not available: a query reads the mesh, and nothing of the machine that runs it. ` +
      `The table functions are read_parquet, read_csv, read_json, read_xlsx, table_changes, ${[...PURE].join(', ')}`,
  )
}
