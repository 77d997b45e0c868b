import { folded } from '../../duckdb/sql-text.ts'
import { isDynamicSql } from '../../parser/functions.ts'
import { isCall, isOrderByAll, nameParts } from '../../parser/nodes.ts'
import {
  expressionsIn,
  fromsIn,
  ownExpressions,
  queriesIn,
  type Expression,
  type ExpressionOf,
  type From,
  type Query,
  type Select,
} from '../../parser/tree.ts'

/** What DuckDB calls a derived table without an alias. */
const UNNAMED_SUBQUERY = /^unnamed_subquery\d*$/

/**
 * The tables and inner queries whose columns a query may use without naming them: by position, through a star that
 * reaches the result, or as a row. The columns of all others are used only where their names appear.
 */
export class WholeRows {
  readonly #found = new Set<From | Query>()
  readonly #ctes: Query['cte_map']['map']

  constructor(root: Query) {
    const queries = queriesIn(root)
    const froms = fromsIn(root)
    const expressions = expressionsIn(root)
    this.#ctes = queries.flatMap(query => query.cte_map.map)
    const readByName = new Set([
      ...froms.flatMap(from => (from.type === 'SUBQUERY' ? [from.subquery.node] : [])),
      ...this.#ctes.flatMap(({ value }) => (value.aliases.length === 0 ? [value.query.node] : [])),
      ...expressions.flatMap(each =>
        each.class === 'SUBQUERY' && each.subquery_type === 'EXISTS' ? [each.subquery.node] : [],
      ),
    ])
    for (const query of queries) {
      if (!readByName.has(query)) this.#addQuery(query)
      if (query.type !== 'SELECT_NODE') continue
      if (comparesUnnamedItems(query)) this.#addQuery(query)
      if (hasUnnamedInputs(query)) this.#addFrom(query.from_table)
    }
    const isDynamic = expressions.some(isDynamicSql)
    const rowNames = new Set(expressions.flatMap(possibleRowNames))
    for (const from of froms)
      if (isDynamic || hidesNames(from) || rowNames.has(rowNameOf(from))) this.#addFrom(from)
  }

  has(node: From | Query): boolean {
    return this.#found.has(node)
  }

  #addQuery(query: Query): void {
    this.#found.add(query)
    if (query.type === 'SELECT_NODE' && query.select_list.some(item => item.class === 'STAR'))
      this.#addFrom(query.from_table)
  }

  #addFrom(from: From): void {
    if (this.#found.has(from)) return
    this.#found.add(from)
    if (from.type === 'JOIN') for (const side of [from.left, from.right]) this.#addFrom(side)
    if (from.type === 'PIVOT') this.#addFrom(from.source)
    if (from.type === 'SUBQUERY') this.#addQuery(from.subquery.node)
    if (from.type !== 'BASE_TABLE') return
    for (const { key, value } of this.#ctes)
      if (folded(key) === folded(from.table_name)) this.#addQuery(value.query.node)
  }
}

/** DISTINCT, and grouping or sorting by ALL or by a position. */
function comparesUnnamedItems(query: Select): boolean {
  const keys = [...query.group_expressions]
  for (const modifier of query.modifiers) {
    if (modifier.type === 'ORDER_MODIFIER') keys.push(...modifier.orders.map(order => order.expression))
    if (modifier.type !== 'DISTINCT_MODIFIER') continue
    if (modifier.distinct_on_targets.length === 0) return true
    keys.push(...modifier.distinct_on_targets)
  }
  const hasName = (key: Expression): boolean => ownExpressions(key).some(each => each.class === 'COLUMN_REF')
  return query.aggregate_handling !== 'STANDARD_HANDLING' || !keys.every(hasName)
}

/** `#1`, and any star that does more than pass columns on under their names. */
function hasUnnamedInputs(query: Select): boolean {
  const keepsNames = (star: ExpressionOf<'STAR'>): boolean =>
    query.select_list.includes(star) && !star.columns && !star.alias && star.rename_list.length === 0
  // ORDER BY ALL is a star, too, but over the result.
  const modifiers = query.modifiers.filter(
    each => each.type !== 'ORDER_MODIFIER' || !isOrderByAll(each.orders),
  )
  return ownExpressions(Object.values({ ...query, modifiers })).some(
    each => each.class === 'POSITIONAL_REFERENCE' || (each.class === 'STAR' && !keepsNames(each)),
  )
}

function hidesNames(from: From): boolean {
  if (from.type === 'JOIN') return from.ref_type === 'NATURAL'
  if (from.type === 'BASE_TABLE' || from.type === 'SUBQUERY') return from.column_name_alias.length > 0
  return from.type === 'PIVOT'
}

/** `t` may be a row in `SELECT t` and in `t.to_json()`. */
function possibleRowNames(expression: Expression): string[] {
  const name = isCall(expression) ? expression.schema : nameParts(expression).at(-1)
  return name ? [folded(name), folded(name).replace(UNNAMED_SUBQUERY, '')] : []
}

function rowNameOf(from: From): string {
  return folded(from.alias || (from.type === 'BASE_TABLE' ? from.table_name : ''))
}
