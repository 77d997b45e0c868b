/**
 * A null-aware semi or anti join (mark join), for IN and NOT IN over a large subquery where NULL and false differ.
 *
 * Before:
 *   SELECT … FROM users WHERE id NOT IN (SELECT user_id FROM events)
 * After:
 *   SELECT … FROM users WHERE NOT CASE
 *     WHEN EXISTS (FROM s WHERE y = id) THEN true
 *     WHEN (SELECT max(CASE WHEN y IS NULL THEN 2 ELSE 1 END) FROM s) + (id IS NULL)::INTEGER > 1 THEN NULL
 *     ELSE false END
 *
 * s(y) is the subquery's result. EXISTS can be co-partitioned, but alone it would break three-valued logic: NOT IN is
 * never true if s contains a NULL. The scalar subquery runs once, and reports whether s is empty or has a NULL.
 * Row values are left alone: `(1, NULL)` may equal `(1, 2)`, which is in another partition, but not `(3, 2)`.
 */
import { isScalar, type DataType } from '../../../rows/types/data-type.ts'
import { comparedType, typeOf } from '../../planner/keys/key-types.ts'
import { termOf, type Scope } from '../../planner/scope.ts'
import { conjuncts, fieldsOf } from '../../parser/nodes.ts'
import {
  queriesIn,
  replaceNode,
  subqueriesIn,
  type Expression,
  type ExpressionOf,
} from '../../parser/tree.ts'
import { ifDistributable } from '../../parser/not-distributable.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { expressionOf, named } from '../trees.ts'
import { estimatePartitioning, readBy } from './partitioning-estimate.ts'

/** `=` and IN treat NULLs inside nested types differently. */
function isNested(type: DataType): boolean {
  return !isScalar(type) || type.kind === 'variant'
}

export const inAsExists: OptimizerRule = {
  name: 'in-as-exists',
  stage: 'select',
  async apply(query, context) {
    const tests = queriesIn(query).flatMap(holder =>
      holder.type === 'SELECT_NODE'
        ? subqueriesIn([holder.where_clause, holder.select_list])
            .filter(each => each.subquery_type === 'ANY' && each.comparison_type === 'COMPARE_EQUAL')
            // As a conjunct of WHERE, NULL counts as false, and the planner takes the IN as a join key by itself.
            .filter(each => !conjuncts(holder.where_clause).includes(each))
            .map(test => ({ holder, test }))
        : [],
    )
    const estimate = tests.length === 0 ? undefined : await estimatePartitioning(context.analysis, context)
    let hasChanged = false
    for (const { holder, test } of tests) {
      const [result] = readBy(test.subquery, estimate?.broadcast ?? [])
      // Only a subquery that has run, and whose large result would be broadcast, gains from a key.
      if (result === undefined || !context.catalog.results.has(result.name)) continue
      const made = await ifDistributable(() => asExists(test, context.analysis.scopeOf(holder), context))
      if (made === undefined) continue
      replaceNode(test, named(made, test.alias))
      hasChanged = true
    }
    return hasChanged ? query : undefined
  },
}

async function asExists(
  { child, subquery }: ExpressionOf<'SUBQUERY'>,
  scope: Scope,
  { binder, catalog, functions }: SelectRuleContext,
): Promise<Expression | undefined> {
  const [column, other] = await binder.describe(subquery.node)
  const [operand] = fieldsOf(child!)
  const comparesRows = other !== undefined || operand !== child
  if (comparesRows) return undefined
  // An aggregate has no value before the join, so no table can be partitioned by it.
  if (functions.aggregatesIn(operand).length > 0) return undefined
  const term = termOf(operand, scope)
  // EXISTS has a join key only if the operand comes from one table, and the type of the comparison is certain.
  const type = term && (await comparedType(await typeOf(term, binder), column!.type, binder))
  if (type === undefined) return undefined
  if (isNested(type)) return undefined
  const value = catalog.freshName('y')
  const from = `FROM result ${catalog.freshName('s')}(${value})`
  return await expressionOf(
    binder,
    `CASE WHEN EXISTS (SELECT 1 ${from} WHERE ${value} = operand) THEN true
      WHEN (SELECT max(CASE WHEN ${value} IS NULL THEN 2 ELSE 1 END) ${from}) + (operand IS NULL)::INTEGER > 1 THEN NULL
      ELSE false END`,
    { result: subquery.node, operand },
  )
}
