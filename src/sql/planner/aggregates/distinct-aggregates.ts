import { argumentsOf, caseWhen, constant, equality, nullLiteral, withArguments } from '../../parser/nodes.ts'
import type { Expression, FunctionCall } from '../../parser/tree.ts'
import { groupingOf } from './grouping-sets.ts'

/**
 * Expands DISTINCT aggregates that ignore NULL: each argument gets its own grouping set, in which the others are NULL.
 * Hashing on all columns then sends equal values of a group to one task, which can count them.
 *
 *   SELECT k, count(DISTINCT a), count(DISTINCT b) FILTER (c), sum(n) FROM t GROUP BY k
 *
 *   first:  SELECT k, a, b, CASE WHEN grouping(a) = 0 THEN sum(n) END AS n
 *           FROM (SELECT k, a, CASE WHEN c THEN b END AS b, n FROM t) GROUP BY GROUPING SETS ((k, a), (k, b))
 *   second: SELECT k, count(DISTINCT a), count(DISTINCT b), sum(n) FROM first GROUP BY k
 */

/** The argument of such an aggregate, which is NULL where its FILTER fails. */
export function distinctValue(aggregate: FunctionCall): Expression {
  const value = argumentsOf(aggregate)[0]!
  return aggregate.filter ? caseWhen(aggregate.filter, value, nullLiteral()) : value
}

/** Every grouping set sees all rows, so non-distinct aggregates are restricted to one set. */
export function inSetOf(argument: string, partial: Expression): Expression {
  const isInSet = equality(groupingOf([argument]), constant(0))
  return { ...caseWhen(isInSet, { ...partial, alias: '' }, nullLiteral()), alias: partial.alias }
}

/** Names the fields in `count(DISTINCT (a, b))`, because an unnamed struct cannot be shuffled. */
export function withFieldNames(aggregate: FunctionCall): FunctionCall {
  const [value] = argumentsOf(aggregate)
  if (aggregate.function_name !== 'count' || value?.class !== 'FUNCTION' || value.function_name !== 'row')
    return aggregate
  const fields = argumentsOf(value).map((field, at) => ({ ...field, alias: `v${at}` }))
  return withArguments(aggregate, [withArguments({ ...value, function_name: 'struct_pack' }, fields)])
}
