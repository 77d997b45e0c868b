import type { Updates } from '../../delta/write/table-layout.ts'
import { folded, identifier, literal } from '../../duckdb/sql-text.ts'
import { tokensOf } from '../../parser/tokens.ts'
import type { Assignment } from './assignments.ts'

/** The queries that carry out a row change. They read the table, or some of its files, under pinned names. */

export const TARGET = '__target'
export const TOUCHED = '__touched'
export const SOURCE = '__source'
/** The column of both with each row's file. */
export const FILE = '__shoal_file'
/** The column with each row's number in its file. */
export const ROW = '__shoal_row'
/** The result of `touchedQuery` with row numbers. */
export const CHANGED = '__changed'

const SHOWN_KEY_CHARACTERS_MAX = 80

/** A WHEN clause of MERGE. */
export interface Clause {
  /** It is for pairs of rows that match, or for the rows of one side that have no match. */
  side: 'matched' | 'source' | 'target'
  /** True for the rows that it applies to, and that no earlier clause takes. */
  guard: string
  action: 'delete' | Assignment[]
}

/** UPDATE, DELETE or MERGE. All texts are SQL. */
export interface RowChange {
  /** A WITH clause, or empty. */
  prefix: string
  alias: string
  /** Without it, there is exactly one clause. */
  join?: { from: string; on: string }
  clauses: Clause[]
}

/** Only for binding. A WHERE clause finds ambiguous names, and rejects aggregates and windows. */
export function checkQuery(change: RowChange): string {
  const { prefix, alias, join, clauses } = change
  const selects = clauses.map(clause => {
    const values = clause.action === 'delete' ? [] : clause.action.map(({ value }) => `(${value}) IS NULL`)
    return [`SELECT 1 ${rowsFor(change, clause, TARGET)}`, ...values].join(' AND ')
  })
  // In a subquery, an ambiguous name of the join's condition would silently mean the inner table.
  const pairs = join === undefined ? '' : `FROM ${TARGET} AS ${alias}, ${join.from} WHERE ${join.on}`
  return `${prefix} ${[`SELECT 1 ${pairs}`, ...selects].join(' UNION ALL ')}`
}

/** Only for binding: the columns of what the table is joined with, which may refer to the table. */
export function joinedQuery({ prefix, alias, join }: RowChange, targetNames: readonly string[]): string {
  const own = [...targetNames, FILE].map(name => `${alias}.${identifier(name)}`)
  return `${prefix} SELECT * EXCLUDE (${own.join(', ')}) FROM ${TARGET} AS ${alias}, ${join!.from}`
}

/**
 * Each file with rows to update or delete: their number, the deleted ones, and the most matches of one row.
 * @param withRows Gives that for each `word` of 64 rows instead, with the changed ones as `bits`.
 */
export function touchedQuery(change: RowChange, withRows: boolean): string {
  const { prefix } = change
  const rows = changedRows(change, withRows)
  const counts =
    'count(*) AS changed, count(CASE WHEN __deleted THEN 1 END) AS deleted, max(__matches) AS matches'
  if (!withRows) return `${prefix} SELECT ${FILE} AS file, ${counts} FROM (${rows}) GROUP BY ${FILE}`
  const bits = `bit_or(${1n << 63n}::UBIGINT >> (${ROW} & 63)::UBIGINT)`
  return `${prefix} SELECT ${FILE} AS file, ${ROW} >> 6 AS word, ${bits} AS bits, ${counts} FROM (${rows}) GROUP BY 1, 2`
}

/** Each row to change: where it is, whether it is deleted, and how many rows of the source would change it. */
function changedRows(change: RowChange, withRows: boolean): string {
  const { alias, join } = change
  const all = change.clauses.filter(({ side }) => side !== 'source')
  const deletes = all.filter(({ action }) => action === 'delete')
  const place = withRows ? `${alias}.${FILE}, ${alias}.${ROW}` : `${alias}.${FILE}`
  // It does not matter which of several matches deletes a row.
  const mayClash = join && all.some(({ side, action }) => side === 'matched' && action !== 'delete')
  // Rows with numbers can be grouped after a join, which is several times faster than a count in a subquery.
  if (withRows && mayClash && all.every(({ side }) => side === 'matched')) {
    const items = `${place}, bool_or(${guardsOf(deletes, 'matched') || 'false'}) AS __deleted, count(*) AS __matches`
    return `SELECT ${items} FROM ${TARGET} AS ${alias}, ${join.from} WHERE ${join.on} AND (${guardsOf(all, 'matched')}) GROUP BY 1, 2`
  }
  const isDeleted = deletes.length === all.length ? 'true' : appliesTo(change, deletes)
  const matches = mayClash ? `(SELECT count(*) ${matchesOf(change, all)})` : '0'
  return `SELECT ${place}, ${isDeleted} AS __deleted, ${matches} AS __matches FROM ${TARGET} AS ${alias} WHERE ${appliesTo(change, all)}`
}

/** Adds the words up to what `touchedQuery` gives without row numbers. */
export const TOTALS_QUERY = `SELECT file, sum(changed) AS changed, sum(deleted) AS deleted, max(matches) AS matches FROM ${CHANGED} GROUP BY file`

/** The words of each file in the JSON array `$files`, by its index there. */
export const VECTORS_QUERY = `SELECT position, list({'word': word::INTEGER, 'bits': bits}) AS words FROM ${CHANGED}
  JOIN (SELECT unnest(paths) AS file, unnest(range(len(paths))) AS position FROM (SELECT from_json($files, '["VARCHAR"]') AS paths))
  USING (file) GROUP BY position`

/** One row of the table that several source rows would change: the values of these columns, and its matches. */
export function clashQuery(change: RowChange, keys: readonly string[]): string {
  const { prefix, alias, clauses } = change
  const values = keys.map(name => {
    const text = `left(${alias}.${identifier(name)}::VARCHAR, ${SHOWN_KEY_CHARACTERS_MAX})`
    return `${literal(`${name} = `)} || coalesce(${text}, 'NULL')`
  })
  const items = `concat_ws(', ', ${values.join(', ')}) AS __key, (SELECT count(*) ${matchesOf(change, clauses)}) AS __matches`
  return `${prefix} FROM (SELECT ${items} FROM ${TARGET} AS ${alias}) WHERE __matches > 1 LIMIT 1`
}

/** The folded words and quoted names of expressions, among which are their columns. */
export function namesIn(expressions: readonly string[]): Set<string> {
  return new Set(
    expressions
      .flatMap(sql => tokensOf(sql))
      .flatMap(({ kind, value }) => (kind === 'text' ? [] : folded(value))),
  )
}

/** The rows that remain of the touched files. New values are columns of their own, so that no UNION converts them. */
export function rewriteQuery(change: RowChange): Updates & { sql: string } {
  const { prefix, alias, join } = change
  const all = change.clauses.filter(({ side }) => side !== 'source')
  const updates = all.flatMap(({ action }, clause) =>
    action === 'delete' ? [] : action.map(each => ({ ...each, clause })),
  )
  const old = `SELECT ${alias}.* EXCLUDE (${FILE})`
  const from = `FROM ${TOUCHED} AS ${alias}`
  if (join === undefined && updates.length > 0) {
    const items = ['0', ...updates.map(({ value }) => value)].map(
      (value, at) => `CASE WHEN ${all[0]!.guard} THEN (${value}) END AS __value${at}`,
    )
    return { updates, sql: `${prefix} ${old}, ${items.join(', ')} ${from}` }
  }
  const isKept = conditionsOf(change, all).map(each =>
    each.startsWith('EXISTS') ? `NOT ${each}` : `${each} IS NOT TRUE`,
  )
  const selects = [`${old}, NULL::INTEGER AS __clause ${from} WHERE ${isKept.join(' AND ') || 'true'}`]
  for (const [index, clause] of all.entries()) {
    const items = updates.flatMap((each, at) =>
      each.clause === index ? `(${each.value}) AS __value${at}` : [],
    )
    if (items.length > 0)
      selects.push(`${old}, ${index} AS __clause, ${items.join(', ')} ${rowsFor(change, clause, TOUCHED)}`)
  }
  return { updates, sql: `${prefix} ${selects.join(' UNION ALL BY NAME ')}` }
}

/** The rows that a clause inserts, or the new versions of those that it updates in the touched files. */
export function newRowsQuery(change: RowChange, clause: Clause, values: readonly Assignment[]): string {
  const items = values.map(({ value }, at) => `(${value}) AS __value${at}`)
  return `${change.prefix} SELECT ${items.join(', ')} ${rowsFor(change, clause, clause.side === 'source' ? TARGET : TOUCHED)}`
}

/** Gives a row if the table has one that the condition selects, or that matches the source. */
export function readQuery({ prefix, alias, join, clauses }: RowChange): string {
  const rows = join === undefined ? `WHERE ${clauses[0]!.guard}` : `, ${join.from} WHERE ${join.on}`
  return `${prefix} SELECT 1 FROM ${TARGET} AS ${alias} ${rows} LIMIT 1`
}

/** The FROM and WHERE clauses for the rows that a clause applies to. */
function rowsFor(change: RowChange, clause: Clause, table: string): string {
  const { alias, join } = change
  const target = `${table} AS ${alias}`
  if (join === undefined || clause.side === 'target')
    return `FROM ${target} WHERE ${appliesTo(change, [clause])}`
  if (clause.side === 'matched') return `FROM ${target}, ${join.from} WHERE ${join.on} AND ${clause.guard}`
  return `FROM ${join.from} WHERE NOT EXISTS (FROM ${target} WHERE ${join.on}) AND ${clause.guard}`
}

/** True for a row of the table that one of the clauses applies to. */
function appliesTo(change: RowChange, clauses: readonly Clause[]): string {
  return conditionsOf(change, clauses).join(' OR ') || 'false'
}

/** One condition for the matched rows of the table, and one for the others, if these have clauses. */
function conditionsOf(change: RowChange, clauses: readonly Clause[]): string[] {
  const { join } = change
  const isUnmatched = join === undefined ? '' : `NOT EXISTS (FROM ${join.from} WHERE ${join.on}) AND `
  const [matched, unmatched] = [guardsOf(clauses, 'matched'), guardsOf(clauses, 'target')]
  return [
    ...(matched === '' ? [] : [`EXISTS (${matchesOf(change, clauses)})`]),
    ...(unmatched === '' ? [] : [`(${isUnmatched}(${unmatched}))`]),
  ]
}

/** The source rows that change a row of the table. */
function matchesOf({ join }: RowChange, clauses: readonly Clause[]): string {
  return `FROM ${join!.from} WHERE ${join!.on} AND (${guardsOf(clauses, 'matched')})`
}

function guardsOf(clauses: readonly Clause[], wanted: Clause['side']): string {
  return clauses.flatMap(({ side, guard }) => (side === wanted ? `(${guard})` : [])).join(' OR ')
}
