/**
 * Common conjunct extraction: factors a join key out of a disjunction, as TPC-H query 19 needs.
 *
 * Before:
 *   FROM orders o, users u WHERE (o.user_id = u.id AND u.is_new) OR (o.user_id = u.id AND o.total > 100)
 * After:
 *   FROM orders o, users u WHERE o.user_id = u.id AND (u.is_new OR o.total > 100)
 *
 * The distributive law also holds in three-valued logic. DuckDB does the same, but only within a task.
 */
import { conjuncts, operation, signature } from '../../parser/nodes.ts'
import { queriesIn, replaceNode, type Expression, type ExpressionOf } from '../../parser/tree.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'
import { conjunction } from '../trees.ts'
import { conjunctsOf, disjuncts, isJoinEquality } from './disjunctions.ts'

export const keyOutOfOr: OptimizerRule = {
  name: 'key-out-of-or',
  stage: 'select',
  async apply(query, context) {
    const changes = queriesIn(query)
      .flatMap(each => (each.type === 'SELECT_NODE' ? conjunctsOf(each) : []))
      .flatMap(condition => {
        const made = factored(condition)
        return made === undefined ? [] : [{ condition, made }]
      })
    if (changes.length === 0) return undefined
    const { occurrences, graph } = context.analysis
    const large = occurrences.filter(context.isLarge)
    // Only two large tables need a key to be co-partitioned.
    if (large.length < 2) return undefined
    // If they have join keys already, the equality is probably a low-cardinality filter, and a poor key.
    if (large.every(each => graph.isKeyed(each))) return undefined
    for (const { condition, made } of changes) replaceNode(condition, made)
    return query
  },
}

/** Undefined unless the condition is an OR whose branches share an equality. */
function factored(condition: Expression): Expression | undefined {
  const branches = disjuncts(condition).map(conjuncts)
  const keys = (branches[0] ?? [])
    .filter(each => each.class === 'COMPARISON')
    .filter(isJoinEquality)
    .filter(key => branches.every(branch => branch.some(each => isSameEquality(each, key))))
  if (keys.length === 0) return undefined
  const rests = branches.flatMap(
    branch => conjunction(branch.filter(each => !keys.some(key => isSameEquality(each, key)))) ?? [],
  )
  // Absorption: a branch that consists only of the keys makes the others redundant.
  return conjunction(rests.length < branches.length ? keys : [...keys, operation('CONJUNCTION_OR', rests)])!
}

function isSameEquality(condition: Expression, key: ExpressionOf<'COMPARISON'>): boolean {
  const turned = { ...key, left: key.right, right: key.left }
  return [key, turned].some(each => signature(each) === signature(condition))
}
