/**
 * Moves the grouping, windows, sort or LIMIT below udf calls into a derived table, and leaves the rest to `spread-calls`.
 *
 *   SELECT f(x) FROM t ORDER BY y LIMIT 100
 *
 *   SELECT f(x) FROM (SELECT x FROM t ORDER BY y LIMIT 100)
 */
import { resultsOf, windowsOf } from '../../parser/functions.ts'
import { positionOf, select } from '../../parser/nodes.ts'
import { copied, ownExpressions, rewritten, type Expression, type Select } from '../../parser/tree.ts'
import { isConstant } from '../../planner/aggregates/grouping.ts'
import type { OptimizerRule, RuleContext } from '../optimizer-rule.ts'
import { overGroups, resolveSelect, type ResolvedSelect } from '../resolve-select.ts'
import { stage } from '../staging.ts'
import { fenced, named } from '../trees.ts'
import { computeFirst } from '../windows/window-analysis.ts'

export const callsLast: OptimizerRule = {
  name: 'calls-last',
  stage: 'costly',
  async apply(given, context) {
    const { binder, functions } = context
    if (given.type !== 'SELECT_NODE' || functions.isLinear(given) || !binder.callsUdf(resultsOf(given)))
      return undefined
    const resolved = await resolveSelect(given, context)
    if (functions.isGrouped(given)) return afterGroups(resolved, context)
    if (windowsOf(given).length > 0) return await afterWindows(resolved, context)
    return await afterModifiers(copied(resolved.query), context)
  },
}

function afterGroups(resolved: ResolvedSelect, context: RuleContext): Select | undefined {
  const { query } = resolved
  const alias = context.catalog.freshName('j')
  const passed = new Map<string, Expression>()
  const { select_list: items, having, qualify, modifiers } = query
  const outer = overGroups({ items, having, qualify, modifiers }, resolved, { alias, passed }, context)
  if (passed.size === 0 || !context.binder.callsUdf(outer)) return undefined
  const groups = { ...query, select_list: [...passed.values()], having: null, qualify: null, modifiers: [] }
  return {
    ...select(outer.items, fenced(groups, alias)),
    where_clause: outer.having,
    qualify: outer.qualify,
    modifiers: outer.modifiers,
  }
}

async function afterWindows(
  { query, meaningOf }: ResolvedSelect,
  context: RuleContext,
): Promise<Select | undefined> {
  const outer = copied(query)
  await computeFirst({ query: outer, meaningOf }, windowsOf(outer), context)
  return context.binder.callsUdf(resultsOf(outer))
    ? { ...outer, where_clause: outer.qualify, qualify: null }
    : undefined
}

async function afterModifiers(query: Select, context: RuleContext): Promise<Select | undefined> {
  const { select_list: items, modifiers } = query
  if (ownExpressions(items).some(each => context.functions.isUnnesting(each))) return undefined
  const terms: Expression[] = []
  for (const modifier of modifiers) {
    if (modifier.type === 'ORDER_MODIFIER') terms.push(...modifier.orders.map(each => each.expression))
    if (modifier.type !== 'DISTINCT_MODIFIER') continue
    if (modifier.distinct_on_targets.length === 0) return undefined
    terms.push(...modifier.distinct_on_targets)
  }
  const values = new Map(terms.map(term => [term, named(copied(items[positionOf(term) ?? -1] ?? term), '')]))
  // ORDER BY ALL counts as a constant.
  if (values.values().some(each => isConstant(each) || context.binder.callsUdf(each))) return undefined
  if (!context.binder.callsUdf(items)) return undefined
  const outer: Select = { ...query, modifiers: [] }
  const inner = await stage(outer, outer.from_table, context)
  if (outer.where_clause !== null) return undefined
  inner.modifiers = rewritten(modifiers, each => values.get(each))
  return { ...outer, from_table: fenced(inner, outer.from_table.alias) }
}
