import { getOrInsert } from '../../../base/index.ts'
import { checkKey } from '../rules/comparisons.ts'
import { hasOwnOrdering, orderingOf } from '../rules/times/comparable.ts'
import type { Node, NodeOf } from '../tree/nodes.ts'
import { cast, Value } from '../values/value.ts'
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
export function groupedValue(keys: readonly Node[], index: number, scope: Scope): Value {
  return getOrInsert(scope.groupKeys, keys[index]!, () => {
    const value = print(keys[index]!, scope)
    let sql = keySql(value, 'grouping')
    // A grouping set can have one of two equal keys, but DuckDB tells keys apart only by their text.
    const earlier = scope.query.groupingSets.length > 0 ? keys.slice(0, index) : []
    const taken = new Set(earlier.map((_, at) => groupedValue(keys, at, scope).sql))
    while (taken.has(sql)) sql = `coalesce(${sql}, NULL)`
    return new Value(sql, value.shape)
  })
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
  return keys.map(key => ({
    sql: keySql(targetValue(targets[targetIndex(key.tleSortGroupRef, targets)]!, scope), 'sorting'),
    direction: directionOf(key),
  }))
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
