/**
 * Separates aggregation from the windows above it, so that each is partitioned by its own keys.
 *
 * Before:
 *   SELECT a, b, rank() OVER (PARTITION BY a ORDER BY sum(x)) FROM t GROUP BY a, b
 * After:
 *   SELECT g0, g1, rank() OVER (PARTITION BY g0 ORDER BY g2)
 *   FROM (SELECT a AS g0, b AS g1, sum(x) AS g2 FROM t GROUP BY a, b)
 */
import { windowsOf } from '../../parser/functions.ts'
import { constant, select } from '../../parser/nodes.ts'
import type { Expression } from '../../parser/tree.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'
import { fenced, named } from '../trees.ts'
import { hasLargeInput } from './window-analysis.ts'
import { overGroups, resolveSelect } from '../resolve-select.ts'

export const windowOverGroups: OptimizerRule = {
  name: 'window-over-groups',
  stage: 'select',
  async apply(given, context) {
    const { catalog, functions } = context
    if (windowsOf(given).length === 0 || !functions.isGrouped(given) || !hasLargeInput(context))
      return undefined
    const resolved = await resolveSelect(given, context)
    const { query } = resolved
    // Without keys there is one group, and nothing to partition.
    if (query.group_expressions.length === 0) return undefined
    const alias = catalog.freshName('j')
    const passed = new Map<string, Expression>()
    const clauses = { items: query.select_list, qualify: query.qualify, modifiers: query.modifiers }
    const outer = overGroups(clauses, resolved, { alias, passed }, context)
    const items = passed.size > 0 ? [...passed.values()] : [named(constant(1), '__group')]
    const groups = { ...query, select_list: items, qualify: null, modifiers: [] }
    return {
      ...select(outer.items, fenced(groups, alias)),
      qualify: outer.qualify,
      modifiers: outer.modifiers,
    }
  },
}
