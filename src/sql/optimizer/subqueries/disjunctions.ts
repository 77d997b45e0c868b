import { isConstant } from '../../planner/aggregates/grouping.ts'
import { argumentsOf, conjuncts } from '../../parser/nodes.ts'
import { ownExpressions, type Expression, type Select } from '../../parser/tree.ts'
import { joinsOf } from '../from-columns.ts'

/** An OR with more operands is not expanded, since each costs a join of its own. */
export const BRANCHES_MAX = 8

/** Empty unless the condition is an OR. */
export function disjuncts(condition: Expression): Expression[] {
  return condition.type === 'CONJUNCTION_OR' ? argumentsOf(condition) : []
}

/** An equality that may join two tables. */
export function isJoinEquality(condition: Expression): boolean {
  return (
    condition.type === 'COMPARE_EQUAL' &&
    !isConstant(condition.left) &&
    !isConstant(condition.right) &&
    !ownExpressions(condition).some(each => each.class === 'SUBQUERY')
  )
}

/** The conjuncts of WHERE and of each ON, except in ASOF joins, whose equalities are more than filters. */
export function conjunctsOf({ where_clause: where, from_table: from }: Select): Expression[] {
  const joins = joinsOf(from).filter(join => join.ref_type !== 'ASOF')
  return [where, ...joins.map(join => join.condition)].flatMap(conjuncts)
}
