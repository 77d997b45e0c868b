import { parameterText } from '../../duckdb/parameters.ts'
import { sqlInvalid, sqlRefused } from '../../duckdb/sql-errors.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import type { Scan } from '../../plan/fragment.ts'
import type { Binder } from './binder.ts'
import { Functions } from './functions.ts'
import { argumentsAt, isSign, tokensOf, type Token } from './tokens.ts'
import { isFrom, nodesIn, type Query } from './tree.ts'

/** A call such as `read_csv('/a.csv', header = true)`. Its arguments are SQL. */
export interface ReaderCall {
  name: string
  format: Scan['format'] | 'xlsx'
  paths: string
  options: Map<string, string>
}

/** A user's query that has been found to be one, and to read nothing but tables. */
export interface Statement {
  /** The user's text, with variables for parameters and names for calls of readers. */
  sql: string
  /** DuckDB has none for a PIVOT whose data decide its columns. */
  tree: Query | undefined
  readers: Map<string, ReaderCall>
}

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
])
/** Table functions that read nothing but their arguments. */
const PURE = new Set(['range', 'generate_series', 'unnest', 'repeat', 'repeat_row', 'json_each', 'json_tree'])
const QUERY_STARTS = new Set(['select', 'from', 'with', 'pivot', 'pivot_wider', 'unpivot', '('])
const QUERY_CHARS_MAX = 1_000_000

const TO_SAVE = 'to store a result, use saveAsParquet(path) or `shoal sql --out PATH`'
const INSTEAD = new Map([
  ['explain', 'use explain() or `shoal sql --explain`'],
  ['create', `registerTable(name, mesh.sql(…)) gives a query a name; ${TO_SAVE}`],
  ['set', 'the option timeZone is the only setting'],
  ['install', 'extensions are never loaded'],
  ['load', 'extensions are never loaded'],
])

/** @param values Of the parameters, by name. @throws SQL_INVALID, SQL_REFUSED */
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
    throw sqlInvalid('the query has a NUL character in it: pass such a text as a value')
  const tokens = tokensOf(text)
  while (isSign(tokens.at(-1), ';')) tokens.pop()
  const [first] = tokens
  if (first === undefined) throw sqlInvalid('the query is empty')
  const hasTree = (await binder.parse(text)) !== undefined
  if (tokens.some(token => isSign(token, ';')))
    throw sqlRefused('Shoal runs one query at a time, and this text has several statements')
  const isPivot =
    QUERY_STARTS.has(first.value) &&
    tokens.some(({ kind, value }) => kind === 'word' && value.startsWith('pivot'))
  if (!hasTree && !isPivot)
    throw sqlRefused(
      `Shoal runs queries, not ${first.value.toUpperCase()}: ${INSTEAD.get(first.value) ?? TO_SAVE}`,
    )
  const { sql, readers } = withNamedReaders(withVariables(text, tokens, values))
  const tree = await binder.parse(sql)
  await checkCalls(sql, tree, binder)
  return { sql, tree, readers }
}

function withVariables(text: string, tokens: readonly Token[], values: ReadonlyMap<string, unknown>): string {
  const unused = new Set(values.keys())
  let sql = ''
  let at = 0
  let counted = 0
  for (const { value, start, end } of tokens.filter(({ kind }) => kind === 'parameter')) {
    const name = folded(value.slice(1)) || String(counted + 1)
    counted = Math.max(counted, Number(name) || 0)
    if (!values.has(name))
      throw sqlInvalid(`the parameter $${name} has no value: pass it in { values }, or with --value`)
    unused.delete(name)
    sql += `${text.slice(at, start)} ${parameterText(name, values.get(name))}`
    at = end
  }
  const [left] = unused
  if (left !== undefined)
    throw sqlInvalid(`there is a value for $${left}, but the query has no such parameter`)
  return sql + text.slice(at, tokens.at(-1)!.end)
}

function withNamedReaders(text: string): Pick<Statement, 'sql' | 'readers'> {
  const tokens = tokensOf(text)
  const textOf = (some: readonly Token[]): string => text.slice(some[0]!.start, some.at(-1)!.end)
  const readers = new Map<string, ReaderCall>()
  let sql = ''
  let at = 0
  for (const [index, { kind, value: name, start }] of tokens.entries()) {
    const format =
      kind === 'word' && start >= at && isSign(tokens[index + 1], '(') ? READERS.get(name) : undefined
    if (format === undefined) continue
    const { items, close } = argumentsAt(tokens, index + 1)
    const [paths, ...named] = items
    if (paths === undefined || !named.every(item => isSign(item[1], '=', ':=', '=>')))
      throw sqlInvalid(
        `${name}() takes a path or a list of paths, and then options such as union_by_name = true`,
      )
    if (items.flat().some(token => token.kind === 'word' && ['select', 'from'].includes(token.value)))
      throw sqlInvalid(`the arguments of ${name}() are constants or parameters, not queries`)
    const options = new Map(named.map(item => [folded(item[0]!.value), textOf(item.slice(2))]))
    const key = `${name}(…)${readers.size === 0 ? '' : readers.size + 1}`
    readers.set(key, { name, format, paths: textOf(paths), options })
    sql += text.slice(at, start) + identifier(key)
    at = tokens[close]!.end
  }
  return { sql: sql + text.slice(at), readers }
}

async function checkCalls(sql: string, tree: Query | undefined, { database }: Binder): Promise<void> {
  const tokens = tokensOf(sql)
  const called = tokens.filter((_, index) => isSign(tokens[index + 1], '(')).map(({ value }) => folded(value))
  const suspects: string[] = called.filter(name => name === 'current_setting')
  if (tree === undefined) {
    const { tableFunctions } = await Functions.of(database)
    suspects.push(...called.filter(name => tableFunctions.has(name)))
  }
  for (const from of nodesIn(tree, isFrom)) {
    if (from.type === 'TABLE_FUNCTION') suspects.push(from.function.function_name ?? '')
    if (from.type === 'SHOW_REF' && from.query === null)
      throw sqlRefused(
        'Shoal has no catalog to show: mesh.tables() lists the registered names, and `shoal fs ls` the files',
      )
  }
  const refused = suspects.find(name => !PURE.has(name))
  if (refused === undefined) return
  throw sqlRefused(
    `${refused}() is not available: a query reads the mesh, and nothing of the machine that runs it. ` +
      `The table functions are read_parquet, read_csv, read_json, read_xlsx, ${[...PURE].join(', ')}`,
  )
}
