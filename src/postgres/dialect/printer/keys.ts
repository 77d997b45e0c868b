import { isDeepStrictEqual } from 'node:util'
import { refuse } from '../refusal.ts'
import { checkKey, groupable } from '../rules/comparisons.ts'
import { hasOwnOrdering, orderingOf } from '../rules/times/comparable.ts'
import type { Node, NodeOf } from '../tree/nodes.ts'
import { cast, Value } from '../values/value.ts'
import { collatedKey, collationOf } from './collated.ts'
import { clause, print, type Scope, type SortKey } from './scope.ts'

/** The keys of GROUP BY, ORDER BY, DISTINCT and PARTITION BY. They refer to the entries of a target list. */

type Targets = readonly NodeOf<'TARGETENTRY'>[]
type KeyClause = NodeOf<'SORTGROUPCLAUSE'>

export function targetIndex(reference: number, targets: Targets): number {
  return targets.findIndex(({ ressortgroupref }) => ressortgroupref === reference)
}

export function keySql(value: Value, use: 'sorting' | 'grouping'): string {
  checkKey(value.shape, use)
  if (use === 'sorting' && hasOwnOrdering(value)) return orderingOf(value).sql
  // A bare number would be a position.
  return value.isConstant ? cast(value, value.shape) : value.sql
}

/**
 * A key of GROUP BY, without the facts that refer to the ungrouped columns in it.
 * @param keys All of the query, in the order of its `groupClause`.
 */
function groupedValue(keys: readonly Node[], index: number, scope: Scope): Value {
  return scope.groupKeys.getOrInsertComputed(keys[index]!, () => {
    const value = groupable(print(keys[index]!, scope))
    let sql = keySql(value, 'grouping')
    // A grouping set can have one of two equal keys, but DuckDB tells keys apart only by their text.
    const earlier = keysApartFrom(index, scope).filter(at => at < index)
    const taken = new Set(earlier.map(at => groupedValue(keys, at, scope).sql))
    while (taken.has(sql)) sql = `coalesce(${sql}, NULL)`
    return new Value(sql, value.shape)
  })
}

/** A key of GROUP BY within another expression. Which of two equal keys that means depends on PostgreSQL's plan. */
export function keyReference(keys: readonly Node[], index: number, scope: Scope): Value {
  if (keysApartFrom(index, scope).some(at => isDeepStrictEqual(keys[at], keys[index])))
    refuse(
      'computing with an expression that is two keys of different grouping sets',
      'give it two names in a subquery, and group by those',
    )
  return groupedValue(keys, index, scope)
}

/** The indexes of the keys that some grouping set may have without this key, or lack although it has this key. */
function keysApartFrom(index: number, { query: { groupingSets, groupClause } }: Scope): number[] {
  const referencesOf = ({ content }: NodeOf<'GROUPINGSET'>): number[] =>
    content.filter(each => typeof each === 'number')
  const listsIn = (item: Node | number): number[][] =>
    typeof item !== 'number' && item.node === 'GROUPINGSET'
      ? [referencesOf(item), ...item.content.flatMap(listsIn)]
      : []
  // The keys outside ROLLUP, CUBE and GROUPING SETS are in all sets.
  const lists = [
    groupingSets.flatMap(referencesOf),
    ...groupingSets.flatMap(({ content }) => content.flatMap(listsIn)),
  ]
  const has = (list: number[], at: number): boolean => list.includes(groupClause[at]!.tleSortGroupRef)
  return [...groupClause.keys()].filter(at => lists.some(list => has(list, at) !== has(list, index)))
}

/** In the tree, each of several equal keys of GROUP BY refers to the first. Only its entry says which one it is. */
export function targetValue(target: NodeOf<'TARGETENTRY'>, scope: Scope): Value {
  const { groupingSets, groupClause, targetList, rtable } = scope.query
  const index = groupClause.findIndex(key => key.tleSortGroupRef === target.ressortgroupref)
  if (groupingSets.length === 0 || index === -1 || !targetList.includes(target))
    return print(target.expr, scope)
  const keys = rtable.flatMap(({ groupexprs }) => groupexprs)
  return groupedValue(keys, index, scope)
}

export function groupKey(reference: number, scope: Scope): string {
  const { targetList } = scope.query
  return keySql(targetValue(targetList[targetIndex(reference, targetList)]!, scope), 'grouping')
}

export function directionOf({ reverse_sort, nulls_first }: KeyClause): string {
  return `${reverse_sort ? 'DESC' : 'ASC'} NULLS ${nulls_first ? 'FIRST' : 'LAST'}`
}

export function sortKeys(keys: readonly KeyClause[], targets: Targets, scope: Scope): SortKey[] {
  return keys.map(key => {
    const target = targets[targetIndex(key.tleSortGroupRef, targets)]!
    const value = targetValue(target, scope)
    const sorted = collatedKey(value, collationOf(target.expr), scope) ?? value
    return { sql: keySql(sorted, 'sorting'), direction: directionOf(key) }
  })
}

export function orderBy(keys: readonly SortKey[]): string {
  return clause(
    'ORDER BY',
    keys.map(({ sql, direction }) => `${sql} ${direction}`),
  )
}

/**
 * PostgreSQL reads the rows of a sorted subquery or a function in their order. SQL does not promise that, but ORMs and
 * dashboards rely on it.
 */
export function inputOrder({ ranges }: Scope): SortKey[] {
  return [...ranges.values()].flatMap(({ order }) => order)
}

/** The order that the query's rows keep from its first input. */
export function inheritedOrder(scope: Scope): SortKey[] {
  const { hasAggs, havingQual, groupClause, groupingSets } = scope.query
  const isGrouped = hasAggs || havingQual !== undefined || groupClause.length + groupingSets.length > 0
  const [first] = scope.ranges.values()
  return isGrouped || first?.order.length === 0 ? [] : inputOrder(scope)
}
