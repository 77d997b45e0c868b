import { ignoreDuckError } from '../duckdb/sql-errors.ts'
import { folded } from '../duckdb/sql-text.ts'
import type { Binder } from '../parser/binding/binder.ts'
import { windowsOf, type Functions } from '../parser/functions.ts'
import { bareName, conjuncts, isOrderByAll, itemName, positionOf } from '../parser/nodes.ts'
import { ifDistributable } from '../parser/not-distributable.ts'
import { ownExpressions, type Expression, type Order, type Query, type Select } from '../parser/tree.ts'
import type { QueryAnalysis } from '../planner/query-analysis.ts'
import { limitValueOf, sortOrderOf } from '../planner/result-modifiers.ts'
import { isSameOrigin, originOf, type ColumnOrigin, type TableOccurrence } from '../planner/scope.ts'
import type { ScanLimit } from '../planner/skipping/leading-zones.ts'

/** Limit pushdown: finds the LIMIT that counts the rows of a table which satisfy its pushed predicates. */

interface LimitContext {
  analysis: QueryAnalysis
  functions: Functions
  binder: Binder
}

/** A first test, which needs no analysis. */
export function mayLimitScan(query: Query): query is Select {
  return (
    query.type === 'SELECT_NODE' &&
    query.group_sets.length === 0 &&
    query.modifiers.some(({ type }) => type === 'LIMIT_MODIFIER') &&
    query.modifiers.every(({ type }) => type === 'LIMIT_MODIFIER' || type === 'ORDER_MODIFIER')
  )
}

/** @param limited The SELECTs of the query that pass `mayLimitScan`. */
export async function scanLimitOf(
  occurrence: TableOccurrence,
  limited: readonly Select[],
  context: LimitContext,
): Promise<ScanLimit | undefined> {
  const query = limited.find(each => passesRowsOf(occurrence, each, context))
  if (query === undefined) return undefined
  const orders = query.modifiers.flatMap(each => (each.type === 'ORDER_MODIFIER' ? each.orders : []))
  const origin = orders.length > 0 ? firstSortColumn(query, orders, context.analysis) : undefined
  if (orders.length > 0 && origin?.occurrence !== occurrence) return undefined
  // The query itself reports an invalid amount.
  const rows = await ifDistributable(() => rowsOf(query, context).catch(ignoreDuckError))
  const order = origin && { column: origin.column.name, ...sortOrderOf(orders[0]!) }
  return rows === undefined ? undefined : { rows, ...(order && { order }) }
}

/** Whether the SELECT, before its modifiers, has one row for each row that satisfies the table's pushed predicates. */
function passesRowsOf(occurrence: TableOccurrence, query: Query, context: LimitContext): boolean {
  const { analysis, functions, binder } = context
  if (query.type !== 'SELECT_NODE' || analysis.hasOuterAggregate) return false
  const { from_table: from } = query
  const readsTable =
    from.type === 'SUBQUERY'
      ? from.subquery.node.modifiers.length === 0 && passesRowsOf(occurrence, from.subquery.node, context)
      : from === occurrence.table
  if (!readsTable || from.sample !== null || query.sample !== null) return false
  if (functions.isGrouped(query) || windowsOf(query).length > 0) return false
  if (ownExpressions([query.select_list, query.modifiers]).some(each => functions.isUnnesting(each)))
    return false
  return conjuncts(query.where_clause).every(
    each => !binder.callsUdf(each) && occurrence.conditions.some(({ conjunct }) => conjunct === each),
  )
}

/** Undefined unless everything that the first term may refer to is the same column of a table. */
function firstSortColumn(
  query: Select,
  orders: readonly Order[],
  analysis: QueryAnalysis,
): ColumnOrigin | undefined {
  const { select_list: items } = query
  const { expression: term } = orders[0]!
  const scope = analysis.scopeOf(query)
  const position = isOrderByAll(orders) ? 0 : positionOf(term)
  if (position !== undefined)
    return items.slice(0, position).some(hasStar) ? undefined : originOf(items[position], scope)
  const stars = items.filter(hasStar)
  if (!stars.every(star => keepsColumns(star, query))) return undefined
  const meanings = items.filter(item => folded(itemName(item)) === folded(itemName(term)))
  // An output column hides an input column of the same name.
  if (meanings.length === 0 || stars.length > 0 || bareName(term) === undefined) meanings.push(term)
  const origins = meanings.map(each => originOf(each, scope))
  return origins.every(each => isSameOrigin(each, origins[0])) ? origins[0] : undefined
}

function hasStar(item: Expression): boolean {
  return ownExpressions(item).some(each => each.class === 'STAR')
}

/** Whether the item is a star that gives no name another value. */
function keepsColumns(item: Expression, { from_table: from }: Select): boolean {
  if (item.class !== 'STAR' || item.columns || item.alias !== '') return false
  // Any other qualifier is a struct.
  if (item.relation_name !== '' && folded(item.relation_name) !== folded(from.alias)) return false
  return item.replace_list.length === 0 && item.rename_list.length === 0
}

async function rowsOf(
  { modifiers }: Select,
  { functions, binder }: LimitContext,
): Promise<number | undefined> {
  const last = modifiers.at(-1)
  if (last?.type !== 'LIMIT_MODIFIER' || ownExpressions(last).some(each => functions.isVolatile(each)))
    return undefined
  const limit = await limitValueOf(last.limit, binder)
  return limit === undefined ? undefined : Number(limit + ((await limitValueOf(last.offset, binder)) ?? 0n))
}
