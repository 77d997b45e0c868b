/**
 * Moves the grouping, windows, sort or LIMIT below udf calls into a derived table, and leaves the rest to `spread-calls`.
 *
 * Before:
 *   SELECT f(x) FROM t ORDER BY y LIMIT 100
 * After:
 *   SELECT f(x) FROM (SELECT x FROM t ORDER BY y LIMIT 100)
 */
import { resultsOf, windowsOf } from '../../parser/functions.ts'
import { positionOf, select } from '../../parser/nodes.ts'
import { copied, ownExpressions, rewritten, type Expression, type Select } from '../../parser/tree.ts'
import { isConstant } from '../../planner/aggregates/grouping.ts'
import type { OptimizerRule, RuleContext } from '../optimizer-rule.ts'
import { overGroups, resolveSelect, type ResolvedSelect } from '../resolve-select.ts'
import { stageSubtree } from '../staging.ts'
import { fenced, named } from '../trees.ts'
import { computeFirst } from '../windows/window-analysis.ts'

export const callsLast: OptimizerRule = {
  name: 'calls-last',
  stage: 'costly',
  async apply(given, context) {
    const { binder, functions } = context
    if (given.type !== 'SELECT_NODE' || !binder.callsUdf(resultsOf(given))) return undefined
    // `spread-calls` takes a SELECT that only filters and projects as it is.
    if (functions.isLinear(given)) return undefined
    const resolved = await resolveSelect(given, context)
    if (functions.isGrouped(given)) return afterGroups(resolved, context)
    if (windowsOf(given).length > 0) return await afterWindows(resolved, context)
    return await afterModifiers(copied(resolved.query), context)
  },
}

/** `SELECT f(sum(x)) FROM t` becomes `SELECT f(g) FROM (SELECT sum(x) AS g FROM t)`. @throws NotDistributable */
function afterGroups(resolved: ResolvedSelect, context: RuleContext): Select | undefined {
  const { query } = resolved
  const alias = context.catalog.freshName('j')
  const passed = new Map<string, Expression>()
  const { select_list: items, having, qualify, modifiers } = query
  const outer = overGroups({ items, having, qualify, modifiers }, resolved, { alias, passed }, context)
  // The groups would have no column.
  if (passed.size === 0) return undefined
  // All calls are in keys or in the arguments of aggregates, which `calls-first` moves.
  if (!context.binder.callsUdf(outer)) return undefined
  const groups = { ...query, select_list: [...passed.values()], having: null, qualify: null, modifiers: [] }
  return {
    ...select(outer.items, fenced(groups, alias)),
    where_clause: outer.having,
    qualify: outer.qualify,
    modifiers: outer.modifiers,
  }
}

/** `SELECT f(sum(x) OVER ()) FROM t` becomes `SELECT f(q) FROM (SELECT sum(x) OVER () AS q FROM t)`. @throws NotDistributable */
async function afterWindows(
  { query, meaningOf }: ResolvedSelect,
  context: RuleContext,
): Promise<Select | undefined> {
  const outer = copied(query)
  await computeFirst({ query: outer, meaningOf }, windowsOf(outer), context)
  // Calls inside the windows are left to `calls-first`.
  return context.binder.callsUdf(resultsOf(outer))
    ? { ...outer, where_clause: outer.qualify, qualify: null }
    : undefined
}

/** Moves ORDER BY, DISTINCT ON and LIMIT below the select list. @throws NotDistributable */
async function afterModifiers(query: Select, context: RuleContext): Promise<Select | undefined> {
  const { select_list: items, modifiers } = query
  // They apply to the unnested rows, which the derived table would not have.
  if (ownExpressions(items).some(each => context.functions.isUnnesting(each))) return undefined
  const terms: Expression[] = []
  for (const modifier of modifiers) {
    if (modifier.type === 'ORDER_MODIFIER') terms.push(...modifier.orders.map(each => each.expression))
    if (modifier.type !== 'DISTINCT_MODIFIER') continue
    // A plain DISTINCT compares the results of the calls.
    if (modifier.distinct_on_targets.length === 0) return undefined
    terms.push(...modifier.distinct_on_targets)
  }
  const values = new Map(terms.map(term => [term, named(copied(items[positionOf(term) ?? -1] ?? term), '')]))
  // A constant could be read as a position in the derived table. ORDER BY ALL, which needs every item, counts as one.
  if (values.values().some(isConstant)) return undefined
  // The sort or the DISTINCT ON needs a call for every row.
  if (values.values().some(each => context.binder.callsUdf(each))) return undefined
  if (!context.binder.callsUdf(items)) return undefined
  const outer: Select = { ...query, modifiers: [] }
  const inner = await stageSubtree(outer, outer.from_table, context)
  // A condition that has stayed outside would apply after the LIMIT.
  if (outer.where_clause !== null) return undefined
  inner.modifiers = rewritten(modifiers, each => values.get(each))
  return { ...outer, from_table: fenced(inner, outer.from_table.alias) }
}
