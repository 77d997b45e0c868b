/**
 * OR expansion for disjunctive correlation: gives each EXISTS an equi-join key by which it can be partitioned.
 *
 * Before:
 *   FROM leads l WHERE EXISTS (FROM users u WHERE u.mail = l.mail OR u.phone = l.phone)
 * After:
 *   FROM leads l WHERE EXISTS (FROM users u WHERE u.mail = l.mail) OR EXISTS (FROM users u WHERE u.phone = l.phone)
 */
import { conjuncts, constant, operation, select } from '../../parser/nodes.ts'
import { replaceNode, subqueriesIn, tablesIn, type Expression, type Select } from '../../parser/tree.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { conjunction, named } from '../trees.ts'
import { BRANCHES_MAX, disjuncts, isJoinEquality } from './disjunctions.ts'

export const existsOverOr: OptimizerRule = {
  name: 'exists-over-or',
  stage: 'select',
  async apply(query, context) {
    for (const test of subqueriesIn([query.where_clause, query.select_list])) {
      const inner = test.subquery_type === 'EXISTS' ? test.subquery.node : undefined
      if (inner?.type !== 'SELECT_NODE') continue
      // HAVING, QUALIFY or OFFSET would see the rows of one branch instead of all.
      if (!context.functions.isLinear(inner)) continue
      const branches = await branchesOf(inner, context)
      if (branches === undefined) continue
      const tests = branches.map(node => ({ ...test, alias: '', subquery: { node } }))
      replaceNode(test, named(operation('CONJUNCTION_OR', tests), test.alias))
      return query
    }
    return undefined
  },
}

/**
 * One subquery for each operand of an OR. Undefined where that saves no broadcast: if the subquery is small, has a key
 * already, or would lack one in some branch.
 */
async function branchesOf(inner: Select, context: SelectRuleContext): Promise<Select[] | undefined> {
  const conditions = conjuncts(inner.where_clause)
  const candidates = conditions.filter(
    each => disjuncts(each).length > 0 && disjuncts(each).length <= BRANCHES_MAX,
  )
  if (candidates.length === 0) return undefined
  const tables = tablesIn(inner.from_table)
  const isLarge = context.analysis.occurrences.some(
    each => tables.includes(each.table) && context.isLarge(each),
  )
  if (!isLarge) return undefined
  const isCorrelated = async (condition: Expression): Promise<boolean> =>
    !(await context.binder.binds({ ...select([constant(1)], inner.from_table), where_clause: condition }))
  const hasKey = async (some: Expression[]): Promise<boolean> =>
    (await Promise.all(some.filter(isJoinEquality).map(isCorrelated))).includes(true)
  if (await hasKey(conditions)) return undefined
  for (const candidate of candidates) {
    const branches = disjuncts(candidate)
    if ((await Promise.all(branches.map(branch => hasKey(conjuncts(branch))))).includes(false)) continue
    return branches.map(branch => ({
      ...inner,
      where_clause: conjunction(conditions.map(each => (each === candidate ? branch : each))),
    }))
  }
  return undefined
}
