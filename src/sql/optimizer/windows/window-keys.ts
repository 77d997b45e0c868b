/**
 * SELECT rank() OVER (PARTITION BY mail.lower(), 1 ORDER BY ts) FROM t
 *
 * SELECT rank() OVER (PARTITION BY k ORDER BY ts) FROM (SELECT mail.lower() AS k, ts FROM t)
 *
 * Keys with lambdas, method calls, fields or subqueries become columns, by which a table can be partitioned. Constants go.
 */
import { Facts } from '../../planner/facts.ts'
import { isMethodCall, overOneTable } from '../../planner/scope.ts'
import { windowsOf } from '../../parser/functions.ts'
import { isExpression, nodesIn, type Expression } from '../../parser/tree.ts'
import type { Rewrite } from '../rewrite.ts'
import { computeFirst, isCutAsItIs, largeWindowsOf, readsOneTable } from './placing.ts'
import { spelledOut } from './spelled-out.ts'

export const windowKeys: Rewrite = {
  name: 'window-keys',
  stage: 'settled',
  async apply(given, context) {
    const windows = largeWindowsOf(given, context)
    if (windows.length === 0 || !readsOneTable(given, context.facts)) return undefined
    const hasConstant = windows.some(
      window => keysOf(withoutConstants(window)).length < keysOf(window).length,
    )
    if (!hasConstant && oddKeysOf(windows, context.facts).length === 0) return undefined
    if (await isCutAsItIs(given, context)) return undefined
    const spelled = await spelledOut(given, context)
    const { query } = spelled
    for (const window of windowsOf(query)) Object.assign(window, withoutConstants(window))
    const odd = oddKeysOf(windowsOf(query), new Facts(query, context))
    if (odd.length > 0) return await computeFirst(spelled, odd, context)
    return hasConstant ? query : undefined
  },
}

function keysOf({ partitions = [], orders = [] }: Expression): Expression[] {
  return [...partitions, ...orders.map(each => each.expression)]
}

function oddKeysOf(windows: readonly Expression[], { rows }: Facts): Expression[] {
  const isComputed = (key: Expression): boolean => key.column_names?.at(-1)?.startsWith('__q') === true
  return windows
    .flatMap(keysOf)
    .filter(key => !isConstant(key) && !isComputed(key) && overOneTable(key, rows) === undefined)
}

function withoutConstants(window: Expression): Expression {
  const { partitions = [], orders = [], start = '', end = '' } = window
  // Offsets of RANGE are added to the key, and `fill` interpolates by it.
  const needsOrder =
    [start, end].some(bound => /^EXPR.*RANGE$|GROUPS$/.test(bound)) || window.type === 'WINDOW_FILL'
  return {
    ...window,
    partitions: partitions.filter(key => !isConstant(key)),
    orders: orders.filter(({ expression }) => needsOrder || !isConstant(expression)),
  }
}

/** Also `(SELECT NULL)`, which people write where a window needs an ORDER BY. */
function isConstant(key: Expression): boolean {
  return !nodesIn(key, isExpression).some(
    each => each.class === 'COLUMN_REF' || isMethodCall(each) || Boolean(each.relation_name),
  )
}
