/**
 * OR expansion: replaces a nested-loop join on a disjunction by a union of equi-joins.
 *
 * Before:
 *   SELECT l.id, u.name FROM leads l JOIN users u ON l.mail = u.mail OR l.phone = u.phone
 * After:
 *   SELECT id, name FROM (
 *     SELECT l.id, u.name FROM leads l JOIN users u ON l.mail = u.mail
 *     UNION ALL
 *     SELECT l.id, u.name FROM leads l JOIN users u ON l.phone = u.phone AND (l.mail = u.mail) IS NOT TRUE)
 *
 * To avoid duplicates, each branch excludes the earlier conditions. It uses IS NOT TRUE, because NOT would lose NULLs.
 */
import { sidesOf } from '../../planner/query-analysis.ts'
import { overOneTable } from '../../planner/scope.ts'
import { caseWhen, conjuncts, trueLiteral, typed } from '../../parser/nodes.ts'
import {
  copied,
  ownExpressions,
  tablesIn,
  type BaseTable,
  type Expression,
  type From,
  type Query,
  type Select,
} from '../../parser/tree.ts'
import { joinsOf } from '../from-columns.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { stageSubtree } from '../staging.ts'
import { conjunction, unionAll } from '../trees.ts'
import { BRANCHES_MAX, conjunctsOf, disjuncts, isJoinEquality } from './disjunctions.ts'

export const joinOverOr: OptimizerRule = {
  name: 'join-over-or',
  stage: 'select',
  async apply(query, context) {
    const conditions = [...conjuncts(query.where_clause), ...filtersOf(query.from_table)]
    const split = conditions.find(each => isWorthSplitting(each, query, context))
    if (split === undefined) return undefined
    await stageSubtree(query, query.from_table, context)
    const staged = query.from_table.type === 'SUBQUERY' ? query.from_table.subquery : undefined
    // A condition that uses an alias of the select list has stayed outside.
    if (staged?.node.type !== 'SELECT_NODE' || !conjunctsOf(staged.node).includes(split)) return undefined
    const rows = { ...staged.node, modifiers: [] }
    staged.node = disjuncts(split)
      .map((branch, at, all): Query => {
        const condition = conjunction([branch, ...all.slice(0, at).map(isNotTrue)])!
        return copied(rows, node => (node === split ? condition : undefined))
      })
      .reduce(unionAll)
    return query
  },
}

/** Whether the condition is an OR whose branches all give a key to two large tables that have none. */
function isWorthSplitting(condition: Expression, query: Select, context: SelectRuleContext): boolean {
  const branches = disjuncts(condition)
  if (branches.length === 0 || branches.length > BRANCHES_MAX) return false
  // Each later branch would repeat the subquery, to exclude its rows.
  if (ownExpressions(condition).some(each => each.class === 'SUBQUERY')) return false
  const isJoinedBy = (conditions: Expression[], pair: BaseTable[]): boolean =>
    largePairs(conditions, context).some(other => other.every(table => pair.includes(table)))
  const isJoinedAlready = (pair: BaseTable[]): boolean =>
    isJoinedBy(conjunctsOf(query), pair) || isJoinedByName(query.from_table, pair)
  return largePairs(conjuncts(branches[0]!), context).some(
    pair =>
      lacksKey(pair, context) &&
      branches.every(branch => isJoinedBy(conjuncts(branch), pair)) &&
      !isJoinedAlready(pair),
  )
}

/** The conditions of inner joins, except those on the null-supplying side of an outer join. */
function filtersOf(from: From): Expression[] {
  if (from.type !== 'JOIN') return []
  const isInner = from.join_type === 'INNER' && from.ref_type === 'REGULAR'
  return [
    ...(isInner ? conjuncts(from.condition) : []),
    ...sidesOf(from).linear.flatMap(side => filtersOf(from[side])),
  ]
}

/** The large tables that these conditions join by an equality. */
function largePairs(conditions: readonly Expression[], context: SelectRuleContext): BaseTable[][] {
  const comparisons = conditions.filter(each => each.class === 'COMPARISON')
  return comparisons.filter(isJoinEquality).flatMap(({ left, right }) => {
    const [a, b] = [left, right].map(side => overOneTable(side, context.analysis.rows)?.occurrence)
    return a && b && a !== b && context.isLarge(a) && context.isLarge(b) ? [[a.table, b.table]] : []
  })
}

/** If both tables have other join keys, the condition is better left as a residual filter. */
function lacksKey(pair: readonly BaseTable[], { analysis }: SelectRuleContext): boolean {
  return analysis.occurrences.some(each => pair.includes(each.table) && !analysis.graph.isKeyed(each))
}

/** Whether USING or NATURAL may join the two tables. */
function isJoinedByName(from: From, pair: readonly BaseTable[]): boolean {
  return joinsOf(from).some(
    join =>
      (join.using_columns.length > 0 || join.ref_type === 'NATURAL') &&
      [join.left, join.right].every(side => tablesIn(side).some(table => pair.includes(table))),
  )
}

/** In CASE, unlike IS NOT TRUE, the left operand of an AND still guards a cast in the right one. */
function isNotTrue(condition: Expression): Expression {
  return caseWhen(condition, typed('f', 'BOOLEAN'), trueLiteral())
}
