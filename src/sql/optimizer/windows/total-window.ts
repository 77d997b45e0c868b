/**
 * Window-to-aggregate conversion, for windows that cover their whole partition.
 *
 * Before:
 *   SELECT (x - avg(x) OVER ()) / stddev(x) OVER () FROM t WHERE c
 * After:
 *   WITH totals AS (SELECT avg(x) AS a0, stddev(x) AS a1 FROM t WHERE c)
 *   SELECT (x - (SELECT a0 FROM totals)) / (SELECT a1 FROM totals) FROM t WHERE c
 *
 * The aggregates run in phases, and no row is shuffled. With a few large partitions, the totals are grouped and looked
 * up by null-safe equality, because NULL keys form a partition too.
 */
import { kindOf } from '../../planner/windows/window-frames.ts'
import { commonKeysOf } from '../../planner/windows/window-keys.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { windowsOf } from '../../parser/functions.ts'
import { argumentsOf, functionCall, groupedBy, select, signature } from '../../parser/nodes.ts'
import {
  rewritten,
  type Expression,
  type FunctionCall,
  type Select,
  type WindowCall,
} from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { expressionOf, named, withCte } from '../trees.ts'
import { isTotal, largeWindowsOf, readsOneTable, skewOf } from './window-analysis.ts'
import { resolveSelect } from '../resolve-select.ts'

export const totalWindow: OptimizerRule = {
  name: 'total-window',
  stage: 'select',
  async apply(given, context) {
    const { binder, catalog } = context
    const windows = largeWindowsOf(given, context)
    if (!windows.some(isTotal)) return undefined
    // FROM is read twice, so `window-over-join` first runs a join once.
    if (!readsOneTable(given, context.analysis)) return undefined
    const grouping = await groupingWindowOf(windows, context)
    if (grouping === undefined) return undefined
    const { query, meaningOf } = await resolveSelect(given, context)
    const { partitions } = grouping
    const name = catalog.freshName('totals')
    const matches = partitions.map((_, at) => `__key${at} IS NOT DISTINCT FROM key${at}`)
    const where = matches.length === 0 ? '' : ` WHERE ${matches.join(' AND ')}`
    const placeholders = Object.fromEntries(partitions.map((key, at) => [`key${at}`, key]))
    const aggregates = new Map<string, Expression>()
    const lookups = new Map<Expression, Expression>()
    for (const window of windowsOf(query)) {
      if (!isTotal(window) || signature(window.partitions) !== signature(partitions)) continue
      const meaning = meaningOf(window)
      const item = aggregates.get(meaning) ?? named(aggregateOf(window), `__total${aggregates.size}`)
      aggregates.set(meaning, item)
      lookups.set(
        window,
        await expressionOf(binder, `(SELECT ${item.alias} FROM ${name}${where})`, placeholders),
      )
    }
    // No window has the chosen keys, now that aliases are resolved.
    if (lookups.size === 0) return undefined
    const keys = partitions.map((key, at) => named(key, `__key${at}`))
    const totals: Select = {
      ...select([...keys, ...aggregates.values()], query.from_table),
      where_clause: query.where_clause,
      ...groupedBy(partitions),
    }
    const { select_list: items, qualify, modifiers } = query
    const outer = {
      ...query,
      ...rewritten({ select_list: items, qualify, modifiers }, each => lookups.get(each)),
    }
    return withCte(await withValidQualify(outer, binder), name, totals)
  },
}

/** Picks the window whose PARTITION BY becomes the GROUP BY. */
async function groupingWindowOf(
  windows: readonly WindowCall[],
  context: SelectRuleContext,
): Promise<WindowCall | undefined> {
  const totals = windows.filter(isTotal)
  const overAll = totals.find(({ partitions }) => partitions.length === 0)
  if (overAll !== undefined) return overAll
  // Totals that can be merged from ranges of a large partition need no rewrite. The others are holistic, such as a median.
  const holistic = totals.find(each => kindOf(each) === undefined)
  if (holistic === undefined) return undefined
  const common = commonKeysOf([holistic], context.analysis)
  // Only keys that all come from one table can be sampled.
  if (common === undefined || common.keys.length < holistic.partitions.length) return undefined
  // Without a frequent key, a shuffle by hash is even.
  return (await skewOf(common, context)) && holistic
}

function aggregateOf(window: WindowCall): FunctionCall {
  const { function_name: name, schema, distinct } = window
  const given = argumentsOf(window)
  return {
    ...functionCall(name === 'count' && given.length === 0 ? 'count_star' : name, given),
    schema,
    distinct,
    filter: window.filter_expr,
    order_bys: { type: 'ORDER_MODIFIER', orders: window.arg_orders },
  }
}

/** Moves a QUALIFY without windows into WHERE, guarded by CASE because a cast may fail for rows that WHERE drops. */
async function withValidQualify(query: Select, binder: Binder): Promise<Select> {
  const { where_clause: where, qualify } = query
  if (qualify === null || windowsOf({ ...query, modifiers: [] }).length > 0) return query
  if (windowsOf(query).length > 0)
    throw new NotDistributable('a window in its ORDER BY must see the rows that QUALIFY drops')
  const template = 'passes AND CASE WHEN passes THEN qualifies END'
  const both = where && (await expressionOf(binder, template, { passes: where, qualifies: qualify }))
  return { ...query, where_clause: both ?? qualify, qualify: null }
}
