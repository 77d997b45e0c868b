import { folded, identifier } from '../../duckdb/sql-text.ts'
import { tokensOf } from '../../parser/text/tokens.ts'
import type { Assignment } from './assignments.ts'

/** A row change as SQL texts, and the queries that check it. They read the table under a pinned name. */

export const TARGET = '__target'
export const SOURCE = '__source'
/** The column of the table with each row's file. */
export const FILE = '__shoal_file'
/** The column with each row's number in its file. */
export const ROW = '__shoal_row'

/** A WHEN clause of MERGE. A row takes the first one of its side whose guard holds. */
export interface Clause {
  /** It is for pairs of rows that match, or for the rows of one side that have no match. */
  side: 'matched' | 'source' | 'target'
  guard: string
  /** The conditions of the DO NOTHING clauses between the previous clause of its side and this one. */
  unless?: readonly string[]
  action: 'delete' | Assignment[]
}

/** UPDATE, DELETE or MERGE. All texts are SQL. */
export interface RowChange {
  /** A WITH clause, or empty. */
  prefix: string
  alias: string
  /** Without it, there is exactly one clause. Only a MERGE has a `sourceAlias`. */
  join?: { from: string; on: string; sourceAlias?: string }
  clauses: Clause[]
  /** It is known that the conditions of `conditionsQuery` give the same answers each time, so several queries may have them. */
  isRepeatable?: boolean
}

export function conditionsOf({ guard, unless = [] }: Clause): string[] {
  return [...unless, guard]
}

export function assignmentsOf({ action }: Clause): Assignment[] {
  return action === 'delete' ? [] : action
}

export function expressionsOf({ join, clauses }: RowChange): Record<'conditions' | 'values', string[]> {
  return {
    conditions: [...(join === undefined ? [] : [join.on]), ...clauses.flatMap(conditionsOf)],
    values: clauses.flatMap(assignmentsOf).map(({ value }) => value),
  }
}

/** The folded words and quoted names of expressions, among which are their columns. */
export function namesIn(expressions: readonly string[]): Set<string> {
  return new Set(
    expressions
      .flatMap(sql => tokensOf(sql))
      .flatMap(({ kind, value }) => (kind === 'text' ? [] : folded(value))),
  )
}

/** Only for binding. A WHERE clause finds ambiguous names, and rejects aggregates and windows. */
export function checkQuery(change: RowChange): string {
  const { prefix, alias, join, clauses } = change
  const selects = clauses.map(clause => {
    const values = assignmentsOf(clause).map(({ value }) => `(${value}) IS NULL`)
    return [`SELECT 1 ${rowsOf(change, clause.side)}`, ...conditionsOf(clause), ...values].join(' AND ')
  })
  // In a subquery, an ambiguous name of the join's condition would silently mean the inner table.
  const pairs = join === undefined ? '' : `FROM ${TARGET} AS ${alias}, ${join.from} WHERE ${join.on}`
  return `${prefix} ${[`SELECT 1 ${pairs}`, ...selects].join(' UNION ALL ')}`
}

/** Only for binding: the condition of a change without a join, or else all conditions on pairs of rows. */
export function conditionsQuery(change: RowChange): string {
  const side = change.join === undefined ? 'target' : 'matched'
  const conditions = change.clauses.filter(clause => clause.side === side).flatMap(conditionsOf)
  return [`SELECT 1 ${rowsOf(change, side)}`, ...conditions].join(' AND ')
}

/** Only for binding: the columns of what the table is joined with, which may refer to the table. */
export function joinedQuery({ prefix, alias, join }: RowChange, targetNames: readonly string[]): string {
  const own = [...targetNames, FILE].map(name => `${alias}.${identifier(name)}`)
  return `${prefix} SELECT * EXCLUDE (${own.join(', ')}) FROM ${TARGET} AS ${alias}, ${join!.from}`
}

/** Gives a row if the table has one that the condition selects, or that matches the source. */
export function readQuery({ prefix, alias, join, clauses }: RowChange): string {
  const rows = join === undefined ? `WHERE ${clauses[0]!.guard}` : `, ${join.from} WHERE ${join.on}`
  return `${prefix} SELECT 1 FROM ${TARGET} AS ${alias} ${rows} LIMIT 1`
}

/** The FROM and WHERE clauses for the rows of one side. They evaluate the join's condition. */
export function rowsOf({ alias, join }: RowChange, side: Clause['side']): string {
  const target = `${TARGET} AS ${alias}`
  if (join === undefined) return `FROM ${target} WHERE true`
  if (side === 'matched') return `FROM ${target}, ${join.from} WHERE ${join.on}`
  const [own, other] = side === 'target' ? [target, join.from] : [join.from, target]
  return `FROM ${own} WHERE NOT EXISTS (FROM ${other} WHERE ${join.on})`
}
