import { containsKind } from '../../../rows/types/data-type.ts'
import { folded, identifier, literal } from '../../duckdb/sql-text.ts'
import { isSign, isWord, tokensOf, type Token } from '../../parser/text/tokens.ts'
import type { TableColumn } from '../../sources/table-source.ts'
import {
  assignmentsOf,
  conditionsOf,
  expressionsOf,
  FILE,
  namesIn,
  ROW,
  rowsOf,
  SOURCE,
  TARGET,
  type Clause,
  type RowChange,
} from './change-queries.ts'

/**
 * The queries that decide what happens to each row. Unless a change is repeatable, each of its conditions is evaluated in
 * only one place, because it may answer differently each time. The results are stored as the tables below. In all of
 * them, `__shoal_clause` is the index of the clause that a row takes, or NULL.
 */

/** The pairs that match: `__shoal_in`, `__shoal_at`, `__shoal_clause`, and what the new values need of the source. */
export const MATCHES = '__matches'
/** Rows of the table that need nothing of the source: `__shoal_in`, `__shoal_clause`, and as `__bits` those of a `__word` of 64. */
export const SELECTED = '__selected'
/** The rows of the source without a match: `__shoal_clause`, and what the new values need of them. */
export const UNMATCHED = '__unmatched'

const SHOWN_KEY_CHARACTERS_MAX = 80

interface Named {
  name: string
}

/** The bit of a row in its word. The first row has the highest. */
export function bitOf(row: string): string {
  return `(${1n << 63n}::UBIGINT >> (${row} & 63)::UBIGINT)`
}

export function clausesOf({ clauses }: RowChange, wanted: Clause['side']): Clause[] {
  return clauses.filter(({ side }) => side === wanted)
}

export function updatesMatches(change: RowChange): boolean {
  return clausesOf(change, 'matched').some(({ action }) => action !== 'delete')
}

/** Whether the clauses of all sides read the stored pairs, so that they agree on which rows have a match. */
function sharesMatches({ clauses, isRepeatable }: RowChange): boolean {
  return !isRepeatable && new Set(clauses.map(({ side }) => side)).size > 1
}

export function needsMatches(change: RowChange): boolean {
  return updatesMatches(change) || sharesMatches(change)
}

/**
 * Whether a MERGE should rather join again than store all its pairs. They may be as many as the product of both sides,
 * unless each changes its row, which only one may do.
 */
export function prefersJoins(change: RowChange): boolean {
  if (change.join?.sourceAlias === undefined || !needsMatches(change)) return false
  const matched = clausesOf(change, 'matched')
  const changesAll =
    matched.some(({ guard }) => guard === 'true') && matched.every(({ unless = [] }) => unless.length === 0)
  return !(updatesMatches(change) && changesAll)
}

/** The index of the clause that a row of this side takes, or NULL. */
function choiceOf({ clauses }: RowChange, wanted: Clause['side']): string {
  const cases = clauses.flatMap(({ side, guard, unless = [] }, index) =>
    side === wanted ? [...unless.map(each => `WHEN ${each} THEN NULL`), `WHEN ${guard} THEN ${index}`] : [],
  )
  return cases.length === 0 ? 'NULL::INTEGER' : `CASE ${cases.join(' ')} END`
}

/** Chooses the clauses of one side, in a query that needs only the rows that take one. A filter lets it skip files. */
export function choose(change: RowChange, side: Clause['side']): { filter: string; clause: string } {
  const [first, second] = clausesOf(change, side)
  if (first !== undefined && second === undefined)
    return { filter: anyApplies(change, side), clause: String(change.clauses.indexOf(first)) }
  const mayAskTwice = side === 'matched' && change.isRepeatable
  return { filter: mayAskTwice ? anyApplies(change, side) : 'true', clause: choiceOf(change, side) }
}

function anyApplies(change: RowChange, side: Clause['side']): string {
  const [only, other] = clausesOf(change, side).flatMap(conditionsOf)
  return only !== undefined && other === undefined ? only : `${choiceOf(change, side)} IS NOT NULL`
}

/** Whether the expressions may read a row of a MERGE's source as one value, as in `to_json(s)`. */
function mayReadRow(expressions: readonly string[], { join }: RowChange, columns: readonly Named[]): boolean {
  const isAlias = (name: string): boolean => folded(identifier(name)) === folded(join!.sourceAlias!)
  const tokens = expressions.flatMap(sql => tokensOf(sql))
  const isNamedAlone = tokens.some(
    ({ kind, value }, at) =>
      kind !== 'text' && isAlias(value) && !isSign(tokens[at - 1], '.') && !isSign(tokens[at + 1], '.'),
  )
  return isNamedAlone && !columns.some(({ name }) => isAlias(name))
}

/** The quoted names of the source's columns on which the expressions may depend. */
function columnsIn(expressions: readonly string[], change: RowChange, source: readonly Named[]): string[] {
  const names = namesIn(expressions)
  const read = mayReadRow(expressions, change, source)
    ? source
    : source.filter(({ name }) => names.has(folded(name)))
  return read.map(({ name }) => identifier(name))
}

/**
 * The quoted names of the source's columns whose equal values the conditions may tell apart: `1 month` and `30 days`, `a` and `A` under
 * a collation, or 0.0 and -0.0. For floats, which are common as keys, that takes a function, a cast or an operator such as `||`.
 */
function ambiguousIn(
  conditions: readonly string[],
  change: RowChange,
  source: readonly TableColumn[],
): string[] {
  const computes = (token: Token, at: number, all: readonly Token[]): boolean =>
    isSign(token, ':', '|', '/', '*', '^') ||
    (isSign(all[at + 1], '(') && token.kind !== 'sign' && !isWord(token, 'and', 'or', 'not', 'in'))
  const seesSigns = conditions.some(sql => tokensOf(sql).some(computes))
  const ambiguous = source
    .filter(
      ({ type, collation }) =>
        collation !== undefined ||
        containsKind(type, 'interval') ||
        (seesSigns && containsKind(type, 'float')),
    )
    .map(({ name }) => identifier(name))
  return columnsIn(conditions, change, source).filter(column => ambiguous.includes(column))
}

/** The quoted names of the source's columns that the new values of one side may read. */
function inputsOf(change: RowChange, side: Clause['side'], source: readonly Named[]): string[] {
  return columnsIn(valuesOf(change, side), change, source)
}

/**
 * `MATCHES` or `UNMATCHED` under the source's alias. If the new values may read the source's row as one value, a column
 * of that name has it. It is not stored, because a struct cannot be shuffled with a HUGEINT or an INTERVAL in it.
 * @param target The table's columns, if the values see them.
 */
export function asSource(
  table: typeof MATCHES | typeof UNMATCHED,
  change: RowChange,
  source: readonly Named[],
  target: readonly Named[] = [],
): string {
  const alias = change.join!.sourceAlias!
  const values = valuesOf(change, table === MATCHES ? 'matched' : 'source')
  if (!mayReadRow(values, change, [...source, ...target])) return `${table} AS ${alias}`
  const fields = source.map(({ name }) => identifier(name))
  return `(SELECT *, struct_pack(${fields.join(', ')}) AS ${alias} FROM ${table}) AS ${alias}`
}

function valuesOf(change: RowChange, side: Clause['side']): string[] {
  return expressionsOf({ ...change, clauses: clausesOf(change, side) }).values
}

/** Gives `MATCHES` for a MERGE. */
export function matchesQuery(change: RowChange, source: readonly TableColumn[]): string {
  const { prefix, alias } = change
  const { on, sourceAlias } = change.join!
  const matched = clausesOf(change, 'matched')
  const keys =
    sharesMatches(change) && clausesOf(change, 'source').length > 0 ? columnsIn([on], change, source) : []
  const others = inputsOf(change, 'matched', source).filter(column => !keys.includes(column))
  // A pair that takes no clause still keeps both of its rows from the clauses of the other sides.
  const { filter, clause } = sharesMatches(change)
    ? { filter: 'true', clause: choiceOf(change, 'matched') }
    : choose(change, 'matched')
  const items = [
    `${alias}.${FILE} AS __shoal_in, ${alias}.${ROW} AS __shoal_at, ${clause} AS __shoal_clause`,
    ...[...keys, ...others].map(column => `${sourceAlias}.${column}`),
  ]
  const from = updatesMatches(change) ? SOURCE : distinctSource(change, source)
  const pairs = `SELECT ${items.join(', ')} FROM ${TARGET} AS ${alias}, ${from} AS ${sourceAlias} WHERE ${on} AND ${filter}`
  if (others.length === 0 || filter !== 'true' || matched[0]!.guard === 'true') return `${prefix} ${pairs}`
  // A source that repeats the whole table, to change few rows, is not stored again.
  const needed = others.map(column => `CASE WHEN __shoal_clause IS NOT NULL THEN ${column} END AS ${column}`)
  return `${prefix} SELECT ${['__shoal_in, __shoal_at, __shoal_clause', ...keys, ...needed].join(', ')} FROM (${pairs})`
}

/** Only an update makes several matches an error. Other keys may repeat on both sides, which would multiply the pairs. */
function distinctSource(change: RowChange, source: readonly TableColumn[]): string {
  const conditions = [change.join!.on, ...clausesOf(change, 'matched').flatMap(conditionsOf)]
  const columns = columnsIn(conditions, change, source)
  if (ambiguousIn(conditions, change, source).length > 0) return SOURCE
  return `(SELECT DISTINCT ${columns.join(', ') || '1 AS __any'} FROM ${SOURCE})`
}

/** The column of `MATCHES` with a new value of an UPDATE with FROM. */
export function valueColumn(index: number): string {
  return `__new${index}`
}

/**
 * Gives `MATCHES` for an UPDATE with FROM. Its tables have several aliases, so the pairs hold the new values themselves.
 * @param conversions Select items that replace some of those.
 */
export function updatesQuery(change: RowChange, conversions: readonly string[] = []): string {
  const { prefix, alias } = change
  const values = valuesOf(change, 'matched').map((value, at) => `(${value}) AS ${valueColumn(at)}`)
  const pairs = `SELECT ${alias}.${FILE} AS __shoal_in, ${alias}.${ROW} AS __shoal_at, 0 AS __shoal_clause, ${values.join(', ')} ${rowsOf(change, 'matched')}`
  return `${prefix} ${conversions.length === 0 ? pairs : `SELECT * REPLACE (${conversions.join(', ')}) FROM (${pairs})`}`
}

/** Gives `SELECTED`: the rows without a match that take a clause, and the matched rows to delete unless `MATCHES` has them. */
export function selectedQuery(change: RowChange): string {
  const { prefix, alias, join } = change
  const place = `${alias}.${FILE} AS __shoal_in, ${alias}.${ROW} AS __shoal_at`
  const { filter, clause } = choose(change, 'target')
  const selects: string[] = []
  // It does not matter which of several matches deletes a row, or by which clause.
  const deletion = change.clauses.findIndex(({ side }) => side === 'matched')
  if (deletion >= 0 && !needsMatches(change))
    selects.push(
      `SELECT ${place}, ${deletion} AS __shoal_clause FROM ${TARGET} AS ${alias} WHERE EXISTS (FROM ${join!.from} WHERE ${join!.on} AND ${anyApplies(change, 'matched')})`,
    )
  if (clausesOf(change, 'target').length > 0)
    selects.push(`SELECT ${place}, ${clause} AS __shoal_clause ${unmatchedTargets(change)} AND ${filter}`)
  const rows = selects.join(' UNION ALL ')
  return `${prefix} SELECT __shoal_in, __shoal_at >> 6 AS __word, __shoal_clause, bit_or(${bitOf('__shoal_at')}) AS __bits FROM (${rows}) GROUP BY 1, 2, 3`
}

function unmatchedTargets(change: RowChange): string {
  const { alias } = change
  if (!sharesMatches(change)) return rowsOf(change, 'target')
  return `FROM ${TARGET} AS ${alias} WHERE NOT EXISTS (${pairsOf(alias)})`
}

/** The pairs of a row of the table. */
function pairsOf(alias: string): string {
  return `SELECT 1 FROM (SELECT __shoal_in, __shoal_at FROM ${MATCHES}) AS __pair WHERE __pair.__shoal_in = ${alias}.${FILE} AND __pair.__shoal_at = ${alias}.${ROW}`
}

/**
 * The FROM and WHERE clauses for the rows of the source that have no match. They have no numbers, so a row counts as
 * matched if a pair has its values in all columns of the join's condition.
 */
export function unmatchedSources(change: RowChange, source: readonly TableColumn[]): string {
  const { from, on, sourceAlias } = change.join!
  const keys = columnsIn([on], change, source)
  // NOT EXISTS asks only once for equal values, so these need an anti join, which asks for each row.
  const ambiguous = ambiguousIn([on], change, source)
  if (!sharesMatches(change)) {
    // An anti join cannot have a correlated subquery.
    const needsJoin = ambiguous.length > 0 && !tokensOf(on).some(token => isWord(token, 'select'))
    if (!needsJoin) return rowsOf(change, 'source')
    return `FROM ${from} ANTI JOIN ${TARGET} AS ${change.alias} ON ${on} WHERE true`
  }
  const exact = (column: string, value = column): string =>
    ambiguous.includes(column) ? `encode(${value}::VARCHAR)` : value
  const items = keys.map((column, at) => `${exact(column)} AS __key${at}`)
  const tests = keys.map(
    (column, at) => `__pair.__key${at} IS NOT DISTINCT FROM ${exact(column, `${sourceAlias}.${column}`)}`,
  )
  const pairs = `(SELECT ${items.join(', ') || '__shoal_at'} FROM ${MATCHES}) AS __pair`
  if (ambiguous.length > 0) return `FROM ${from} ANTI JOIN ${pairs} ON ${tests.join(' AND ')} WHERE true`
  return `FROM ${from} WHERE NOT EXISTS (SELECT 1 FROM ${pairs} WHERE ${tests.join(' AND ') || 'true'})`
}

/** Gives `UNMATCHED`. */
export function unmatchedQuery(change: RowChange, source: readonly TableColumn[]): string {
  const items = [`${choiceOf(change, 'source')} AS __shoal_clause`, ...inputsOf(change, 'source', source)]
  return `${change.prefix} SELECT ${items.join(', ')} ${unmatchedSources(change, source)}`
}

/** The rows of a stored decision that take a clause, in the columns of `SELECTED`. A word may come in several parts. */
export function wordsIn(table: typeof MATCHES | typeof SELECTED): string {
  const word =
    table === SELECTED ? '__word, __bits' : `__shoal_at >> 6 AS __word, ${bitOf('__shoal_at')} AS __bits`
  return `SELECT __shoal_in, __shoal_clause, ${word} FROM ${table} WHERE __shoal_clause IS NOT NULL`
}

/** For each file of a decision: its changed rows, the deleted ones, and how often it names a row beyond the first time. */
export function totalsQuery({ clauses }: RowChange, table: typeof MATCHES | typeof SELECTED): string {
  const deletes = clauses.flatMap((clause, index) => (clause.action === 'delete' ? index : []))
  const isDeleted = deletes.length === 0 ? 'false' : `__shoal_clause IN (${deletes.join(', ')})`
  const words = `SELECT __shoal_in, bit_count(bit_or(__bits)) AS changed, sum(bit_count(__bits))::BIGINT AS named,
    bit_count(bit_or(CASE WHEN ${isDeleted} THEN __bits ELSE 0::UBIGINT END)) AS deleted FROM (${wordsIn(table)}) GROUP BY __shoal_in, __word`
  return `SELECT __shoal_in, sum(changed)::BIGINT AS changed, sum(deleted)::BIGINT AS deleted, sum(named - changed)::BIGINT AS repeated FROM (${words}) GROUP BY __shoal_in`
}

/** One row of the table that several source rows would change: the values of these columns, and its matches. */
export function clashQuery(keys: readonly string[]): string {
  const values = keys.map(name => {
    const text = `left(${TARGET}.${identifier(name)}::VARCHAR, ${SHOWN_KEY_CHARACTERS_MAX})`
    return `${literal(`${name} = `)} || coalesce(${text}, 'NULL')`
  })
  const clash = `SELECT __shoal_in, __shoal_at, count(*) AS __count FROM ${MATCHES} WHERE __shoal_clause IS NOT NULL GROUP BY 1, 2 HAVING count(*) > 1 ORDER BY 1, 2 LIMIT 1`
  return `SELECT concat_ws(', ', ${values.join(', ')}) AS __key, __clash.__count AS __matches FROM ${TARGET}, (${clash}) AS __clash
    WHERE __clash.__shoal_in = ${FILE} AND __clash.__shoal_at = ${ROW}`
}

/** The change with the values of an UPDATE with FROM as `updatesQuery` stores them. */
export function withStoredValues(change: RowChange): RowChange {
  const clauses = change.clauses.map(clause => ({
    ...clause,
    action: assignmentsOf(clause).map(({ column }, at) => ({
      column,
      value: `${MATCHES}.${valueColumn(at)}`,
    })),
  }))
  return { ...change, prefix: '', join: { ...change.join!, sourceAlias: MATCHES }, clauses }
}
