/**
 * Window stacking: evaluates windows with different specifications in nested SELECTs, each with its own partitioning.
 * QUALIFY stays outermost, or it would filter the input of the later windows.
 *
 *   SELECT sum(x) OVER (PARTITION BY a), sum(x) OVER (PARTITION BY b) FROM t
 *
 *   SELECT w, sum(x) OVER (PARTITION BY b) FROM (SELECT x, b, sum(x) OVER (PARTITION BY a) AS w FROM t)
 */
import { sharedSpecOf } from '../../planner/windows/window-frames.ts'
import { windowsOf } from '../../parser/functions.ts'
import type { Expression, WindowCall } from '../../parser/tree.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'
import { computeFirst, isPartitionableAsIs, largeWindowsOf, readsOneTable } from './window-analysis.ts'
import { resolveSelect, type ResolvedSelect } from '../resolve-select.ts'

export const windowLevels: OptimizerRule = {
  name: 'window-levels',
  stage: 'select',
  async apply(query, context) {
    if (largeWindowsOf(query, context).length < 2 || !readsOneTable(query, context.analysis)) return undefined
    if (await isPartitionableAsIs(query, context)) return undefined
    const resolved = await resolveSelect(query, context)
    const first = firstLevelOf(resolved)
    return first && (await computeFirst(resolved, first, context))
  },
}

/** A proper subset of the windows. Keyless ones come first, because they depend on file order. */
function firstLevelOf({ query, meaningOf }: ResolvedSelect): Expression[] | undefined {
  const keysOf = ({ partitions }: WindowCall): Set<string> => new Set(partitions.map(meaningOf))
  const isKeyless = (window: WindowCall): boolean => keysOf(window).size === 0 && window.orders.length === 0
  const windows = windowsOf(query).sort((a, b) => keysOf(a).size - keysOf(b).size)
  const keys = keysOf(windows[0]!)
  const having = windows.filter(each => [...keys].every(key => keysOf(each).has(key)))
  const finer = keys.size === 0 ? [] : having
  const alike = having.filter(each => keysOf(each).size === keys.size)
  const ranged: WindowCall[] = []
  for (const each of alike) if (sharedSpecOf([...ranged, each]) !== undefined) ranged.push(each)
  const keyless = windows.filter(isKeyless)
  const levels = keyless.length > 0 ? [keyless] : [finer, alike, ranged]
  return levels.find(some => some.length > 0 && some.length < windows.length)
}
