/**
 * Distributed selection of exact quantiles, which as holistic aggregates would send all values to one task.
 *
 * Before:
 *   SELECT median(x), count(*) FROM t
 * After:
 *   SELECT (SELECT q0 FROM quantiles), count(*) FROM t
 *
 * rank-selection.ts computes `quantiles`. With a few large groups, it has one row per group for the query to look up.
 */
import { renamed } from '../../duckdb/sql-text.ts'
import { resultOf } from '../../planner/subqueries/inner-queries.ts'
import { formulaOf } from '../../planner/aggregates/merge-formulas.ts'
import { rescan } from '../../planner/planner-context.ts'
import {
  hasSortKey,
  isHeavy,
  isSkewed,
  mayBeSkewed,
  sortKey,
  type Sample,
  type SortTerm,
} from '../../planner/sampled-ranges.ts'
import { overOneTable } from '../../planner/scope.ts'
import { scannedBy } from '../../planner/windows/window-keys.ts'
import type { Step } from '../../planner/steps/step.ts'
import { resultsOf } from '../../parser/functions.ts'
import { select } from '../../parser/nodes.ts'
import { ownExpressions, rewritten, type Expression, type Select } from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { expressionOf, named } from '../trees.ts'
import { hasLargeInput, skewOf } from '../windows/window-analysis.ts'
import { isQuantile, quantileOf, type Quantile } from './quantile-formulas.ts'
import { sampleOfValues, selectQuantiles } from './rank-selection.ts'
import { resolveSelect } from '../resolve-select.ts'

/** Each sampled group adds its own bounds to the SQL. More groups are hash-partitioned instead. */
export const GROUPS_MAX = 64

export const exactQuantiles: OptimizerRule = {
  name: 'exact-quantiles',
  stage: 'select',
  async apply(given, context) {
    const { binder, catalog, functions } = context
    if (!isDecomposableExceptQuantiles(given, context)) return undefined
    const table = scannedBy(given, context.analysis)?.relation
    // The values are read three times. Parquet and earlier results bear that, whereas a join or a text file is written first.
    const isCheapToRead =
      table !== undefined && (table.kind === 'exchange' || table.columnFractions !== undefined)
    const { query, meaningOf } = await resolveSelect(given, context)
    const keys = query.group_expressions
    const quantiles = new Map<Expression, Quantile>()
    for (const call of functions.aggregatesIn(resultsOf(query)).filter(isQuantile))
      quantiles.set(call, await quantileOf(call, query.from_table, binder))
    const group = await groupKeyOf(query, context)
    if (keys.length > 0 && !isCheapToRead) {
      const sample = await skewOfGroups(keys, context)
      // Without a frequent group, a shuffle by hash is even.
      if (sample === undefined) return undefined
      // `frequent-groups` first separates the large groups from the others.
      if (!hasFewGroups(sample)) return undefined
    }

    const byValue = [...Map.groupBy(quantiles, ([, { value }]) => meaningOf(value)).values()]
    const items = [named(group, '__g'), ...byValue.map(([first], at) => named(first![1].value, `__v${at}`))]
    const planned = await context.plan({
      ...select(items, query.from_table),
      where_clause: query.where_clause,
    })
    // A look at a few parts of the table spares the whole sample where no group is frequent.
    if (keys.length > 0 && isCheapToRead && !(await mayBeSkewed(planned, '__g', context))) return undefined
    const source = isCheapToRead
      ? planned
      : rescan(await resultOf(planned, context), 'the values of its quantiles', context, false)
    const lookups = new Map<Expression, Expression>()
    for (const [at, calls] of byValue.entries()) {
      const sample = await sampleOfValues(withOneValueColumn(source, at), context)
      const isWorthIt =
        keys.length === 0
          ? isHeavy(sample.weight, context)
          : isSkewed(sample, context) && hasFewGroups(sample)
      // Once values are written or a quantile is computed, declining would waste that work.
      if (isCheapToRead && at === 0 && !isWorthIt) return undefined
      const name = await catalog.add(
        await selectQuantiles(
          sample,
          calls.map(([, each]) => each),
          context,
        ),
      )
      for (const [place, [call]] of calls.entries()) {
        const template =
          keys.length === 0
            ? `(SELECT __q${place} FROM ${name})`
            : `map_extract_value((SELECT map(list(__g), list(__q${place})) FROM ${name}), group_key)`
        lookups.set(call, await expressionOf(binder, template, { group_key: group }))
      }
    }
    const { select_list: list, having, qualify, modifiers } = query
    const outer = {
      ...query,
      ...rewritten({ select_list: list, having, qualify, modifiers }, each => lookups.get(each)),
    }
    if (keys.length > 0 || functions.aggregatesIn(resultsOf(outer)).length > 0) return outer
    // No aggregate is left, so the input need not be scanned again.
    return {
      ...select(outer.select_list),
      where_clause: outer.having,
      qualify: outer.qualify,
      modifiers: outer.modifiers,
    }
  },
}

/** Whether the input is large, and quantiles are the only aggregates that cannot run in two phases. */
export function isDecomposableExceptQuantiles(query: Select, context: SelectRuleContext): boolean {
  const aggregates = context.functions.aggregatesIn(resultsOf(query))
  if (!aggregates.some(isQuantile)) return false
  // Such an aggregate brings all rows of a group to one task anyway.
  if (aggregates.some(each => !isQuantile(each) && formulaOf(each) === undefined)) return false
  // With grouping sets, a row belongs to several groups.
  if (query.group_sets.length > 1) return false
  return hasLargeInput(context)
}

/** One value for each group, and never NULL. @throws NotDistributable */
async function groupKeyOf(query: Select, { binder }: SelectRuleContext): Promise<Expression> {
  const keys = query.group_expressions
  if (keys.length === 0) return await binder.expression('0')
  const types = await binder.describe(select(keys, query.from_table))
  if (!types.every(hasSortKey)) throw new NotDistributable('a key of its groups has no sort key')
  if (ownExpressions(keys).some(each => each.class === 'SUBQUERY'))
    throw new NotDistributable('the lookup of its quantiles would repeat a subquery that is a key')
  const terms: SortTerm[] = []
  for (const [at, key] of keys.entries())
    terms.push({ text: await binder.printExpression(key), type: types[at]!.type })
  return await binder.expression(sortKey(terms))
}

/**
 * A sample of the groups, if one is frequent. It reads only the table that has the keys, because a join or a text parse is
 * too expensive to waste. So it is also undefined for keys from several tables.
 */
export async function skewOfGroups(
  keys: readonly Expression[],
  context: SelectRuleContext,
): Promise<Sample | undefined> {
  const { rows } = context.analysis
  const found = keys.flatMap(key => overOneTable(key, rows) ?? [])
  const driving = rows.linear.find(each => found.every(({ occurrence }) => occurrence === each))
  return driving && found.length === keys.length ? await skewOf({ driving, keys: found }, context) : undefined
}

export function hasFewGroups({ sampled }: Sample): boolean {
  return new Set(sampled.map(({ group }) => group)).size <= GROUPS_MAX
}

/** The step with only its group and the values of one column, without NULLs, which quantiles ignore. */
function withOneValueColumn(source: Step, at: number): Step {
  return {
    ...source,
    sql: `SELECT __g, __v${at} FROM ${renamed(source.sql, source.columns)} WHERE __v${at} IS NOT NULL`,
    columns: [source.columns[0]!, { name: '__v', type: source.columns[at + 1]!.type }],
  }
}
