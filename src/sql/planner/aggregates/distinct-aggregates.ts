import { constant } from '../../parser/nodes.ts'
import type { Expression } from '../../parser/tree.ts'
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
export function distinctValue({ children = [], filter }: Expression): Expression {
  return filter ? onlyIf(filter, children[0]!) : children[0]!
}

/** Every grouping set sees all rows, so non-distinct aggregates are restricted to one set. */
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

/** Names the fields in `count(DISTINCT (a, b))`, because an unnamed struct cannot be shuffled. */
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
