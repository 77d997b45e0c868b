/**
 * Pre-projects window keys with lambdas, method calls, fields or subqueries as columns, and eliminates constant keys.
 *
 * Before:
 *   SELECT rank() OVER (PARTITION BY mail.lower(), 1 ORDER BY ts) FROM t
 * After:
 *   SELECT rank() OVER (PARTITION BY k ORDER BY ts) FROM (SELECT mail.lower() AS k, ts FROM t)
 */
import { QueryAnalysis } from '../../planner/query-analysis.ts'
import { overOneTable } from '../../planner/scope.ts'
import { windowsOf } from '../../parser/functions.ts'
import { expressionsIn, type Expression, type WindowCall } from '../../parser/tree.ts'
import { nameParts } from '../../parser/nodes.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'
import {
  computeFirst,
  isPartitionableAsIs,
  windowKeysOf,
  largeWindowsOf,
  readsOneTable,
} from './window-analysis.ts'
import { resolveSelect } from '../resolve-select.ts'
import { isMethodCall } from '../../parser/rewrites/method-calls.ts'

export const windowKeys: OptimizerRule = {
  name: 'window-keys',
  stage: 'select',
  async apply(given, context) {
    const windows = largeWindowsOf(given, context)
    if (windows.length === 0) return undefined
    // `window-over-join` runs a join first.
    if (!readsOneTable(given, context.analysis)) return undefined
    const hasConstant = windows.some(
      window => windowKeysOf(withoutConstants(window)).length < windowKeysOf(window).length,
    )
    if (!hasConstant && complexKeysOf(windows, context.analysis).length === 0) return undefined
    if (await isPartitionableAsIs(given, context)) return undefined
    const resolved = await resolveSelect(given, context)
    const { query } = resolved
    for (const window of windowsOf(query)) Object.assign(window, withoutConstants(window))
    const complexKeys = complexKeysOf(windowsOf(query), new QueryAnalysis(query, context))
    if (complexKeys.length > 0) return await computeFirst(resolved, complexKeys, context)
    return hasConstant ? query : undefined
  },
}

/** The keys that the planner cannot restate over a table's columns, and so cannot partition by. */
function complexKeysOf(windows: readonly WindowCall[], { rows }: QueryAnalysis): Expression[] {
  // The rule's own output names its keys so.
  const isProjected = (key: Expression): boolean => nameParts(key).at(-1)?.startsWith('__q') === true
  return windows
    .flatMap(windowKeysOf)
    .filter(key => !isConstant(key) && !isProjected(key) && overOneTable(key, rows) === undefined)
}

function withoutConstants(window: WindowCall): WindowCall {
  const { partitions, orders, start, end } = window
  // Offsets of RANGE are added to the key, and `fill` interpolates by it.
  const needsOrder =
    [start, end].some(bound => /^EXPR.*RANGE$|GROUPS$/.test(bound)) || window.type === 'WINDOW_FILL'
  return {
    ...window,
    partitions: partitions.filter(key => !isConstant(key)),
    orders: orders.filter(({ expression }) => needsOrder || !isConstant(expression)),
  }
}

/** Includes `(SELECT NULL)`, the usual idiom where a window requires an ORDER BY. */
function isConstant(key: Expression): boolean {
  return !expressionsIn(key).some(
    each =>
      each.class === 'COLUMN_REF' ||
      isMethodCall(each) ||
      (each.class === 'STAR' && each.relation_name !== ''),
  )
}
