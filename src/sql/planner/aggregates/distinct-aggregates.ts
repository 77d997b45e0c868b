import { constant } from '../../parser/nodes.ts'
import type { Expression } from '../../parser/tree.ts'
import { groupingOf } from './grouping-sets.ts'

/**
 * DISTINCT aggregates that ignore NULL. Each argument gets a grouping set of its own, in which the other arguments are NULL. Dealt
 * out by all their columns, equal values of a group meet in one task, which can then count them.
 *
 *   SELECT k, count(DISTINCT a), count(DISTINCT b) FILTER (c), sum(n) FROM t GROUP BY k
 *
 *   first:  SELECT k, a, b, CASE WHEN grouping(a) = 0 THEN sum(n) END AS n
 *           FROM (SELECT k, a, CASE WHEN c THEN b END AS b, n FROM t) GROUP BY GROUPING SETS ((k, a), (k, b))
 *   second: SELECT k, count(DISTINCT a), count(DISTINCT b), sum(n) FROM first GROUP BY k
 */

/** The argument of such an aggregate, which is NULL where its FILTER fails. */
export function distinctValue({ children = [], filter }: Expression): Expression {
  return filter ? onlyIf(filter, children[0]!) : children[0]!
}

/** Each set has all rows, so other aggregates count in one of them. */
export function inSetOf(argument: string, partial: Expression): Expression {
  const isInSet = {
    class: 'COMPARISON',
    type: 'COMPARE_EQUAL',
    alias: '',
    left: groupingOf([argument]),
    right: constant(0),
  }
  return { ...onlyIf(isInSet, { ...partial, alias: '' }), alias: partial.alias }
}

/** No exchange carries the argument of `count(DISTINCT (a, b))`, whose fields have no names. */
export function withFieldNames(aggregate: Expression): Expression {
  const [value] = aggregate.children ?? []
  if (aggregate.function_name !== 'count' || value?.function_name !== 'row') return aggregate
  const fields = value.children!.map((field, at) => ({ ...field, alias: `v${at}` }))
  return { ...aggregate, children: [{ ...value, function_name: 'struct_pack', children: fields }] }
}

function onlyIf(condition: Expression, value: Expression): Expression {
  const nothing = { type: { id: 'NULL', type_info: null }, is_null: true }
  return {
    class: 'CASE',
    type: 'CASE_EXPR',
    alias: '',
    case_checks: [{ when_expr: condition, then_expr: value }],
    else_expr: { class: 'CONSTANT', type: 'VALUE_CONSTANT', alias: '', value: nothing },
  }
}
