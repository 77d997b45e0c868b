import { folded } from '../duckdb/sql-text.ts'
import { QueryAnalysis } from '../planner/query-analysis.ts'
import { Grouping, isConstant } from '../planner/aggregates/grouping.ts'
import { bareName, constant, isOrderByAll, nameParts, positionOf, signature } from '../parser/nodes.ts'
import { ownExpressions, rewritten, type Expression, type Modifier, type Select } from '../parser/tree.ts'
import { NotDistributable } from '../parser/not-distributable.ts'
import { withoutStars } from './from-columns.ts'
import type { RuleContext } from './optimizer-rule.ts'
import { named, qualified } from './trees.ts'
import { outputPosition } from '../planner/result-modifiers.ts'

export interface ResolvedSelect {
  query: Select
  /** Equal for expressions that differ only in how they name their columns. */
  meaningOf: (expression: Expression) => string
  /** An item or a window used the alias of an item. */
  usedAliases: boolean
}

/**
 * Resolves stars, GROUP BY ALL and select aliases, so that each expression can move to another SELECT. The items lose
 * their aliases, so an unresolved reference fails to bind instead of being captured by another column.
 *
 * Before:
 *   SELECT month(ts) AS m, sum(n) AS total FROM t GROUP BY ALL HAVING total > 9 ORDER BY m
 * After:
 *   SELECT month(ts), sum(n) FROM t GROUP BY month(ts) HAVING sum(n) > 9 ORDER BY 1
 *
 * @throws NotDistributable
 */
export async function resolveSelect(given: Select, context: RuleContext): Promise<ResolvedSelect> {
  const { columns, functions } = context
  const query = await withoutStars(given, context)
  const analysis = new QueryAnalysis(query, context)
  if (query.select_list.length !== columns.length) throw new NotDistributable('an item has several columns')
  if (analysis.hasOuterAggregate) throw new NotDistributable('a subquery may aggregate the rows around it')
  const grouping = await Grouping.of(query, analysis.rows, context)
  const inKeys = new Set(ownExpressions(grouping.keys).flatMap(nameParts).map(folded))
  const isGrouped = functions.isGrouped(query)

  // Outside aggregates, an ungrouped name must be an alias: `sum(a) AS a … HAVING a > 1`.
  const resolved = <Tree>(tree: Tree): Tree =>
    rewritten(grouping.withoutAliases(tree), each => {
      if (!isGrouped || functions.isAggregate(each) || each.class === 'LAMBDA') return each
      const item = inKeys.has(folded(bareName(each) ?? '')) ? undefined : grouping.aliased(each)
      return item && grouping.withoutAliases(item)
    })

  const resolvedTerm = (term: Expression): Expression => {
    const position = outputPosition(term, columns)
    return position === undefined ? resolved(term) : constant(position + 1)
  }
  const resolvedModifier = (modifier: Modifier): Modifier => {
    if (modifier.type === 'DISTINCT_MODIFIER')
      return { ...modifier, distinct_on_targets: modifier.distinct_on_targets.map(resolvedTerm) }
    if (modifier.type !== 'ORDER_MODIFIER' || isOrderByAll(modifier.orders)) return modifier
    return {
      ...modifier,
      orders: modifier.orders.map(each => ({ ...each, expression: resolvedTerm(each.expression) })),
    }
  }

  const windows = ownExpressions([query.qualify, query.modifiers]).filter(each => each.class === 'WINDOW')
  const users = [query.select_list, windows]
  return {
    query: {
      ...query,
      ...explicitGroups(grouping),
      select_list: resolved(query.select_list).map((item, at) => named(item, `__item${at}`)),
      where_clause: grouping.withoutAliases(query.where_clause),
      having: resolved(query.having),
      qualify: resolved(query.qualify),
      modifiers: query.modifiers.map(resolvedModifier),
    },
    meaningOf: expression => grouping.meaningOf(expression),
    usedAliases: signature(grouping.withoutAliases(users)) !== signature(users),
  }
}

/** @throws NotDistributable */
function explicitGroups(
  grouping: Grouping,
): Pick<Select, 'group_expressions' | 'group_sets' | 'aggregate_handling'> {
  const { sets } = grouping
  const all = grouping.keys.map(key => named(key, ''))
  const keys = [...new Map(all.map(key => [grouping.meaningOf(key), key])).values()]
  if (sets.length > 1) {
    // The sets name their keys by position.
    if (keys.length < all.length) throw new NotDistributable('its grouping sets have a key twice')
    // It is NULL in the sets that lack it, which a copy of the constant above the groups would not be.
    if (keys.some(isConstant)) throw new NotDistributable('a key of its grouping sets is constant')
  } else if (keys.some(key => positionOf(key) !== undefined))
    throw new NotDistributable('a constant key would be read as the position of an item')
  return {
    group_expressions: keys,
    group_sets: sets.length === 1 ? [[...keys.keys()]] : sets,
    aggregate_handling: 'STANDARD_HANDLING',
  }
}

/**
 * Restates clauses of a grouped SELECT over its groups, which become the derived table `alias`. Only keys and
 * aggregates move into that table: a cast must not fail for a group that HAVING or QUALIFY drops. So
 * `k + sum(n)` becomes `alias.g0 + alias.g1`, and the table gets the items `k AS g0, sum(n) AS g1`.
 * @param passed Receives the table's items, keyed by `meaningOf`.
 * @throws NotDistributable
 */
export function overGroups<Tree>(
  clauses: Tree,
  { query, meaningOf }: ResolvedSelect,
  { alias, passed }: { alias: string; passed: Map<string, Expression> },
  { catalog, functions }: RuleContext,
): Tree {
  const keys = new Set(query.group_expressions.filter(key => !isConstant(key)).map(meaningOf))
  const restated = rewritten(clauses, each => {
    const meaning = meaningOf(each)
    if (!keys.has(meaning) && !functions.isAggregate(each) && each.type !== 'GROUPING_FUNCTION')
      return each.class === 'LAMBDA' ? each : undefined
    const item = passed.get(meaning) ?? named(each, catalog.freshName('g'))
    passed.set(meaning, item)
    return qualified(alias, item.alias)
  })
  if (functions.aggregatesIn(restated).length > 0)
    throw new NotDistributable('an aggregate in a lambda would aggregate the groups instead of their rows')
  return restated
}
