import { folded, literal } from '../../duckdb/sql-text.ts'
import type { Binder } from '../binding/binder.ts'
import { clockInTransaction, clockText } from '../clocks.ts'
import {
  argumentsOf,
  bareName,
  calledName,
  constant,
  derivedTable,
  itemName,
  select,
  signature,
  star,
} from '../nodes.ts'
import {
  expressionsIn,
  ownExpressions,
  queriesIn,
  replaceNode,
  subqueriesIn,
  type Expression,
  type Query,
} from '../tree.ts'

/** A bare SUMMARIZE can take no LIMIT, so it becomes a derived table. */
export function wrapSummarize(query: Query): void {
  const from = query.type === 'SELECT_NODE' ? query.from_table : undefined
  if (from?.type === 'SHOW_REF' && from.show_type === 'SUMMARY')
    replaceNode(query, select([star()], derivedTable({ ...query })))
}

/** Keeps the names that references give, which the planner may replace: `SELECT current_date` and `struct_pack(a)`. */
export function pinColumnNames(query: Query): void {
  for (const item of queriesIn(query).flatMap(node => (node.type === 'SELECT_NODE' ? node.select_list : [])))
    if (clockText(item) !== undefined) item.alias = itemName(item)
  for (const call of expressionsIn(query)) {
    if (calledName(call) === 'struct_pack')
      for (const field of argumentsOf(call)) field.alias = itemName(field)
  }
}

/**
 * Each reference to a table gets a name of its own, after which two copies of a subquery are no longer equal.
 *
 *   SELECT (SELECT …) … GROUP BY (SELECT …)  →  SELECT (SELECT …) … GROUP BY 1
 */
export function pinSubqueryKeys(query: Query): void {
  for (const node of queriesIn(query)) {
    if (node.type !== 'SELECT_NODE' || node.group_sets.length > 1) continue
    for (const key of node.group_expressions) {
      if (subqueriesIn(key).length === 0) continue
      const items = node.select_list
      const at = items.findIndex(item => signature({ ...item, alias: '' }) === signature(key))
      const followsStar = ownExpressions(items.slice(0, at)).some(each => each.class === 'STAR')
      if (at >= 0 && !followsStar) replaceNode(key, constant(at + 1))
    }
  }
}

/** An item without an alias is named after its text. This keeps that name for the items with a part that will change. */
export async function pinChangingNames(
  query: Query,
  changing: ReadonlySet<Expression>,
  binder: Binder,
): Promise<void> {
  for (const item of query.type === 'SELECT_NODE' ? query.select_list : []) {
    const parts = ownExpressions(item)
    if (item.alias || !parts.some(each => changing.has(each)) || parts.some(each => each.class === 'STAR'))
      continue
    item.alias = await binder.printExpression(item)
  }
}

/**
 * Folds `now()` and the like into constants, so that all tasks agree.
 * @param columns Folded names of table columns.
 * @param pinned The values and types that earlier queries of the statement have read. New ones are added.
 * @param startMs The start of the transaction, if there is one.
 */
export async function pinCurrentTime(
  query: Query,
  columns: ReadonlySet<string>,
  binder: Binder,
  pinned: Map<string, [string, string]>,
  startMs: number | undefined,
): Promise<void> {
  const all = expressionsIn(query)
  const aliases = new Set(all.filter(each => each.alias !== bareName(each)).map(({ alias }) => folded(alias)))
  const clocks = all.filter(each => {
    const text = clockText(each)
    return text !== undefined && (each.class === 'FUNCTION' || !(columns.has(text) || aliases.has(text)))
  })
  if (clocks.length === 0) return
  const items = clocks
    .map(clock => (startMs === undefined ? clockText(clock) : clockInTransaction(clock, startMs)))
    .map(sql => `[(${sql})::VARCHAR, typeof(${sql})]`)
  const [read] = await binder.database.rows<[string, string][]>(`SELECT ${items.join(', ')}`)
  for (const [index, clock] of clocks.entries()) {
    const text = clockText(clock)!
    if (!pinned.has(text)) pinned.set(text, read![index]!)
    const [value, type] = pinned.get(text)!
    replaceNode(clock, { ...(await binder.expression(`${literal(value)}::${type}`)), alias: clock.alias })
  }
}
