/**
 * Separates aggregation from the windows above it, so that each is partitioned by its own keys.
 *
 *   SELECT a, b, rank() OVER (PARTITION BY a ORDER BY sum(x)) FROM t GROUP BY a, b
 *
 *   SELECT g0, g1, rank() OVER (PARTITION BY g0 ORDER BY g2)
 *   FROM (SELECT a AS g0, b AS g1, sum(x) AS g2 FROM t GROUP BY a, b)
 */
import { isConstant } from '../../planner/aggregates/grouping.ts'
import { windowsOf } from '../../parser/functions.ts'
import { constant, select } from '../../parser/nodes.ts'
import { rewritten, type Expression } from '../../parser/tree.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'
import { fenced, named, qualified } from '../trees.ts'
import { hasLargeInput } from './window-analysis.ts'
import { resolveSelect } from '../resolve-select.ts'

export const windowOverGroups: OptimizerRule = {
  name: 'window-over-groups',
  stage: 'select',
  async apply(given, context) {
    const { catalog, functions } = context
    if (windowsOf(given).length === 0 || !functions.isGrouped(given) || !hasLargeInput(context))
      return undefined
    const { query, meaningOf } = await resolveSelect(given, context)
    if (query.group_expressions.length === 0) return undefined
    const keys = new Set(query.group_expressions.filter(key => !isConstant(key)).map(meaningOf))
    const alias = catalog.freshName('j')
    const passed = new Map<string, Expression>()
    // Only keys and aggregates move inside: a cast must not fail for a group that QUALIFY drops.
    const outer = rewritten(
      { items: query.select_list, qualify: query.qualify, modifiers: query.modifiers },
      each => {
        const meaning = meaningOf(each)
        if (!keys.has(meaning) && !functions.isAggregate(each) && each.type !== 'GROUPING_FUNCTION')
          return each.class === 'LAMBDA' ? each : undefined
        const item = passed.get(meaning) ?? named(each, catalog.freshName('g'))
        passed.set(meaning, item)
        return qualified(alias, item.alias)
      },
    )
    // An aggregate left in a lambda would now aggregate the groups.
    if (functions.aggregatesIn(outer).length > 0) return undefined
    const items = passed.size > 0 ? [...passed.values()] : [named(constant(1), '__group')]
    const groups = { ...query, select_list: items, qualify: null, modifiers: [] }
    return {
      ...select(outer.items, fenced(groups, alias)),
      qualify: outer.qualify,
      modifiers: outer.modifiers,
    }
  },
}
