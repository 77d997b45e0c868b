import type { Field } from '../../delta/log/schema.ts'
import type { Updates } from '../../delta/write/table-layout.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import { isSign, tokensOf } from '../../parser/text/tokens.ts'
import type { TableColumn } from '../../sources/table-source.ts'
import type { Assignment } from './assignments.ts'
import { assignmentsOf, FILE, ROW, type Clause, type RowChange } from './change-queries.ts'
import {
  asSource,
  bitOf,
  choose,
  clausesOf,
  MATCHES,
  needsMatches,
  SELECTED,
  UNMATCHED,
  unmatchedSources,
  wordsIn,
} from './decision-queries.ts'

/** The queries that write what has been decided. They join on the stored decisions, by each row's file and number. */

/** Some of the table's files with rows to change. */
export const TOUCHED = '__touched'

/** The columns of a MERGE's source, and those of the table. */
export interface Sides {
  source: readonly TableColumn[]
  target: readonly Field[]
}

/** The number of rows in each file. */
export const COUNTS_QUERY = `SELECT ${FILE} AS file, count(*) AS rows FROM ${TOUCHED} GROUP BY 1`

/** The stored decisions that may change rows of the table. */
export function decisionsOf(change: RowChange): (typeof MATCHES | typeof SELECTED)[] {
  const hasMatched = clausesOf(change, 'matched').length > 0
  const hasUnmatched = clausesOf(change, 'target').length > 0
  if (!needsMatches(change)) return hasMatched || hasUnmatched ? [SELECTED] : []
  return [...(hasMatched ? ([MATCHES] as const) : []), ...(hasUnmatched ? ([SELECTED] as const) : [])]
}

/** All changed rows, with one row for each word: `__shoal_in`, `__word` and `__bits`. */
function changedWords(change: RowChange): string {
  const tables = decisionsOf(change)
  if (change.clauses.length === 1 && tables[0] === SELECTED) return SELECTED
  const parts = tables.map(wordsIn).join(' UNION ALL ')
  return `(SELECT __shoal_in, __word, bit_or(__bits) AS __bits FROM (${parts}) GROUP BY 1, 2)`
}

/** The changed words of each file in the JSON array `$files`, by its index there. */
export function vectorsQuery(change: RowChange): string {
  return `SELECT position, list({'word': __word::INTEGER, 'bits': __bits}) AS words FROM ${changedWords(change)}
    JOIN (SELECT unnest(paths) AS __shoal_in, unnest(range(len(paths))) AS position FROM (SELECT from_json($files, '["VARCHAR"]') AS paths))
    USING (__shoal_in) GROUP BY position`
}

/**
 * The rows of the touched files, with `__is_changed`. A scalar subquery keeps their order, whereas an outer join moves some
 * within each batch. But DuckDB would copy all rows for that subquery if a deletion vector filters them.
 */
function flaggedRows(change: RowChange, hasVectors: boolean): string {
  const { alias, join, clauses, isRepeatable } = change
  if (join === undefined && isRepeatable)
    return `(SELECT *, 0 AS __own_word, CASE WHEN ${clauses[0]!.guard} THEN true ELSE false END AS __is_changed FROM ${TOUCHED} AS ${alias})`
  const rows = `(SELECT *, ${ROW} >> 6 AS __own_word FROM ${TOUCHED}) AS __rows`
  const words = `${changedWords(change)} AS __words`
  const isOwn = `__words.__shoal_in = __rows.${FILE} AND __words.__word = __rows.__own_word`
  const [bits, from] = hasVectors
    ? ['__words.__bits', `${rows} LEFT JOIN ${words} ON ${isOwn}`]
    : [`(SELECT __words.__bits FROM ${words} WHERE ${isOwn})`, rows]
  return `(SELECT __rows.*, coalesce(${bits} & ${bitOf(ROW)} > 0, false) AS __is_changed FROM ${from})`
}

/**
 * The rows that remain of the touched files. New values are columns of their own, so that no UNION converts them.
 * Without `withUpdated`, it leaves out the updated rows.
 */
export function rewriteQuery(
  change: RowChange,
  sides: Sides,
  { withUpdated, hasVectors }: Record<'withUpdated' | 'hasVectors', boolean>,
): Updates & { sql: string } {
  const { prefix, alias, join, clauses } = change
  const updates = clauses.flatMap((each, clause) =>
    withUpdated && each.side !== 'source' ? assignmentsOf(each).map(update => ({ ...update, clause })) : [],
  )
  const old = `SELECT ${alias}.* EXCLUDE (${FILE}, ${ROW})`
  const flagged = `SELECT ${alias}.* EXCLUDE (${FILE}, ${ROW}, __own_word, __is_changed)`
  const from = `FROM ${flaggedRows(change, hasVectors)} AS ${alias}`
  if (join === undefined && updates.length > 0) {
    const items = ['0', ...updates.map(({ value }) => value)].map(
      (value, at) => `CASE WHEN ${alias}.__is_changed THEN (${value}) END AS __value${at}`,
    )
    return { updates, sql: `${prefix} ${flagged}, ${items.join(', ')} ${from}` }
  }
  const selects = [`${flagged}, NULL::INTEGER AS __clause ${from} WHERE __is_changed = false`]
  for (const [index, clause] of clauses.entries()) {
    const items = updates.flatMap((each, at) =>
      each.clause === index ? `(${each.value}) AS __value${at}` : [],
    )
    if (items.length > 0)
      selects.push(`${old}, ${index} AS __clause, ${items.join(', ')} ${updatedRows(change, sides, clause)}`)
  }
  return { updates, sql: `${updates.length > 0 ? prefix : ''} ${selects.join(' UNION ALL BY NAME ')}` }
}

/** The FROM and WHERE clauses for the rows of the touched files that a clause updates. */
function updatedRows(change: RowChange, { source, target }: Sides, clause: Clause): string {
  const { alias, join, clauses } = change
  const index = clauses.indexOf(clause)
  if (clause.side === 'target')
    return `FROM ${TOUCHED} AS ${alias} JOIN ${SELECTED} AS __words ON __words.__shoal_in = ${alias}.${FILE} AND __words.__word = ${alias}.${ROW} >> 6
      WHERE __words.__shoal_clause = ${index} AND __words.__bits & ${bitOf(`${alias}.${ROW}`)} <> 0`
  const pair = join!.sourceAlias!
  return `FROM ${TOUCHED} AS ${alias} JOIN ${asSource(MATCHES, change, source, target)} ON ${pair}.__shoal_in = ${alias}.${FILE} AND ${pair}.__shoal_at = ${alias}.${ROW}
    WHERE ${pair}.__shoal_clause = ${index}`
}

/**
 * The new versions of the rows that a clause updates in the touched files.
 * @param values One for each column of the table.
 * @param hasAllFiles No other file has an updated row.
 */
export function updatedQuery(
  change: RowChange,
  sides: Sides,
  clause: Clause,
  values: readonly Assignment[],
  hasAllFiles: boolean,
): string {
  const pair = change.join?.sourceAlias
  if (!hasAllFiles || clause.side === 'target' || !values.every(({ value }) => isColumnOf(pair!, value)))
    return selectValues(change, values, updatedRows(change, sides, clause))
  // The pairs have all that is needed, as with SET *, so the table is not read again.
  const rows = `FROM ${MATCHES} AS ${pair} WHERE __shoal_clause = ${change.clauses.indexOf(clause)}`
  return selectValues(change, values, rows)
}

function isColumnOf(alias: string, value: string): boolean {
  const [table, dot, _column, more] = tokensOf(value)
  const isQualified = table !== undefined && isSign(dot, '.') && more === undefined
  return isQualified && [identifier(table.value), table.value].map(folded).includes(folded(alias))
}

/** The rows that a clause inserts. The only such clause decides as it writes, because no other query needs its answers. */
export function insertedQuery(change: RowChange, clause: Clause, source: readonly TableColumn[]): string {
  const rows =
    clausesOf(change, 'source').length === 1
      ? `${unmatchedSources(change, source)} AND ${choose(change, 'source').filter}`
      : `FROM ${asSource(UNMATCHED, change, source)} WHERE __shoal_clause = ${change.clauses.indexOf(clause)}`
  return selectValues(change, assignmentsOf(clause), rows)
}

function selectValues({ prefix }: RowChange, values: readonly Assignment[], rows: string): string {
  const items = values.map(({ value }, at) => `(${value}) AS __value${at}`)
  return `${prefix} SELECT ${items.join(', ')} ${rows}`
}
