/**
 * Skew handling for grouped quantiles: separates the heavy hitters from the many small groups.
 *
 * Before:
 *   SELECT k, median(x) FROM t GROUP BY k
 * After:
 *   SELECT k, median(x) FROM t WHERE hash(k) IN (…) GROUP BY k
 *   UNION ALL SELECT k, median(x) FROM t WHERE hash(k) NOT IN (…) GROUP BY k
 *
 * exact-quantiles.ts then handles the first branch, and the second is hash-partitioned.
 */
import type { Sample } from '../../planner/sampled-ranges.ts'
import { windowsOf } from '../../parser/functions.ts'
import { calledName, conjuncts, isOrderByAll, positionOf } from '../../parser/nodes.ts'
import { copied, ownExpressions, type Modifier, type Select } from '../../parser/tree.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'
import { conjunction, expressionOf, unionAll } from '../trees.ts'
import { GROUPS_MAX, isDecomposableExceptQuantiles, hasFewGroups, skewOfGroups } from './exact-quantiles.ts'
import { resolveSelect } from '../resolve-select.ts'
import { forTry } from '../../parser/rewrites/for-try.ts'

export const frequentGroups: OptimizerRule = {
  name: 'frequent-groups',
  stage: 'select',
  async apply(given, context) {
    const { binder } = context
    const mayBeOwnOutput = ownExpressions(given.where_clause).some(each => calledName(each) === 'hash')
    if (mayBeOwnOutput) return undefined
    // A window would see the groups of only one branch.
    if (windowsOf(given).length > 0) return undefined
    if (!isDecomposableExceptQuantiles(given, context)) return undefined
    const { query } = await resolveSelect(given, context)
    const { group_expressions: keys, modifiers } = query
    if (keys.length === 0) return undefined
    // They move to the UNION ALL, which has only the output columns.
    if (!modifiers.every(usesOnlyOutputColumns)) return undefined
    const sample = await skewOfGroups(keys, context)
    // Without a frequent group, a shuffle by hash is even.
    if (sample === undefined) return undefined
    // `exact-quantiles` takes that many groups without a split.
    if (hasFewGroups(sample)) return undefined
    const hashes = frequentOf(sample).map(hash => `${hash}::UBIGINT`)
    // The condition may be evaluated on rows that the query drops, where a key expression could fail.
    const tried = await Promise.all(
      keys.map(key => expressionOf(binder, 'TRY(group_key)', { group_key: forTry(key, binder) })),
    )
    const side = async (operator: string): Promise<Select> => {
      const test = await expressionOf(binder, `hash(group_keys) ${operator} (${hashes.join(', ')})`, {
        group_keys: tried,
      })
      const where = conjunction([...conjuncts(query.where_clause), test])
      return copied({ ...query, where_clause: where, modifiers: [] })
    }
    return { ...unionAll(await side('IN'), await side('NOT IN')), modifiers }
  },
}

/** The hashes of the groups with more than 1 / `GROUPS_MAX` of the sample. Always includes the largest. */
function frequentOf({ sampled }: Sample): string[] {
  return [...Map.groupBy(sampled, each => each.group)]
    .sort(([, a], [, b]) => b.length - a.length)
    .filter(([, some], at) => at === 0 || some.length > sampled.length / GROUPS_MAX)
    .map(([hash]) => hash)
}

function usesOnlyOutputColumns(modifier: Modifier): boolean {
  if (modifier.type === 'DISTINCT_MODIFIER')
    return modifier.distinct_on_targets.every(each => positionOf(each) !== undefined)
  if (modifier.type !== 'ORDER_MODIFIER' || isOrderByAll(modifier.orders)) return true
  return modifier.orders.every(each => positionOf(each.expression) !== undefined)
}
