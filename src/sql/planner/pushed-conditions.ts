import { addCount } from '../../base/maps.ts'
import { folded } from '../duckdb/sql-text.ts'
import { calledName, itemName, nameParts } from '../parser/nodes.ts'
import { ownExpressions, subqueriesIn, type Expression, type From, type Query } from '../parser/tree.ts'
import { fence } from './subqueries/inner-queries.ts'

/**
 * DuckDB pushes a condition into a subquery by replacing each column with its expression. So subqueries that mention a
 * column twice, as in `CASE WHEN x = 1 THEN 2 ELSE x END AS x`, each double the condition.
 * A fence, OFFSET 0, stops that:
 *
 *   FROM (SELECT CASE … END AS x FROM (SELECT CASE … END AS x FROM (… twenty more …))) WHERE x = 5
 *
 *   FROM (SELECT CASE … END AS x FROM (… (SELECT CASE … END AS x FROM (…) OFFSET 0) …)) WHERE x = 5
 */

/** How often the conditions that reach a query mention each of its columns, by folded name. */
type Mentions = Map<string, number>

/** A fence stops all other conditions too, so only a query that DuckDB would optimize for minutes gets any. */
const MENTIONS_MAX = { unfenced: 1_000_000, betweenFences: 250 } as const

const ARITHMETIC = new Set(['+', '-', '*'])

/** Adds fences to a tree whose conditions would grow exponentially. Its CTEs must have unique names. */
export function fenceGrowingConditions(tree: Query): void {
  if (queriesToFence(tree, MENTIONS_MAX.unfenced).length === 0) return
  for (const query of queriesToFence(tree, MENTIONS_MAX.betweenFences)) query.modifiers.push(fence())
}

/** Follows the conditions from the outside in. It goes by names alone, so its counts are estimates. */
function queriesToFence(tree: Query, mentionsMax: number): Query[] {
  const fenced: Query[] = []
  const ofCtes = new Map<string, Mentions>()

  function visitQuery(query: Query, reaching: Mentions): void {
    const isBarrier = query.type === 'RECURSIVE_CTE_NODE' || query.modifiers.some(each => 'limit' in each)
    const needsFence = !isBarrier && reaching.values().some(count => count > mentionsMax)
    if (needsFence) fenced.push(query)
    const pushed: Mentions = isBarrier || needsFence ? new Map() : reaching
    if (query.type === 'SELECT_NODE') {
      const below = throughItems(query.select_list, pushed)
      addMentions(below, [query.where_clause, query.having, query.qualify], 1)
      visitFrom(query.from_table, below)
      for (const { subquery } of subqueriesIn(Object.values(query))) visitQuery(subquery.node, new Map())
    } else {
      for (const side of [query.left, query.right]) visitQuery(side, pushed)
    }
    // All readers of a CTE come after it.
    for (const { key, value } of query.cte_map.map.toReversed())
      visitQuery(value.query.node, ofCtes.get(key) ?? new Map())
  }

  function visitFrom(from: From, reaching: Mentions): void {
    if (from.type === 'SUBQUERY') visitQuery(from.subquery.node, reaching)
    if (from.type === 'BASE_TABLE') {
      const ofTable = ofCtes.getOrInsertComputed(from.table_name, () => new Map<string, number>())
      // A CTE with several readers is computed once, so their mentions do not add up.
      for (const [name, count] of reaching) ofTable.set(name, Math.max(count, ofTable.get(name) ?? 0))
    }
    if (from.type === 'JOIN') {
      const below = new Map(reaching)
      addMentions(below, from.condition, 1)
      for (const side of [from.left, from.right]) visitFrom(side, below)
    }
  }

  visitQuery(tree, new Map())
  return fenced
}

/** The mentions of a SELECT's input, once its columns are replaced by their expressions. */
function throughItems(items: readonly Expression[], pushed: Mentions): Mentions {
  const stars = items.filter(item => item.class === 'STAR')
  const columns = [
    ...items.map(value => ({ key: itemName(value), value })),
    ...stars.flatMap(star => star.replace_list),
  ]
  const below: Mentions = new Map(stars.length > 0 ? pushed : [])
  for (const { key } of columns) below.delete(folded(key))
  for (const { key, value } of columns) {
    const copies = pushed.get(folded(key))
    if (copies !== undefined && !mayFail(value)) addMentions(below, value, copies)
  }
  return below
}

/** DuckDB pushes no further what may raise an error, such as arithmetic. */
function mayFail(item: Expression): boolean {
  return ownExpressions(item).some(part => ARITHMETIC.has(calledName(part)))
}

function addMentions(mentions: Mentions, tree: unknown, copies: number): void {
  for (const part of ownExpressions(tree)) {
    const name = nameParts(part).at(-1)
    if (name !== undefined) addCount(mentions, folded(name), copies)
  }
}
