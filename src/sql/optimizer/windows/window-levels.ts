/**
 * Window stacking: evaluates windows with different specifications in nested SELECTs, each with its own partitioning.
 * QUALIFY stays outermost, or it would filter the input of the later windows.
 *
 * Before:
 *   SELECT sum(x) OVER (PARTITION BY a), sum(x) OVER (PARTITION BY b) FROM t
 * After:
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
    if (largeWindowsOf(query, context).length < 2) return undefined
    // `window-over-join` runs a join first.
    if (!readsOneTable(query, context.analysis)) return undefined
    if (await isPartitionableAsIs(query, context)) return undefined
    const resolved = await resolveSelect(query, context)
    const first = firstLevelOf(resolved)
    return first && (await computeFirst(resolved, first, context))
  },
}

/**
 * The windows to evaluate first. Keyless ones come first, because they depend on file order. Otherwise they are windows that
 * can share a partitioning with the one that has the fewest keys. They are never all, or the rule would match its own output.
 */
function firstLevelOf({ query, meaningOf }: ResolvedSelect): Expression[] | undefined {
  const partitionKeysOf = ({ partitions }: WindowCall): Set<string> => new Set(partitions.map(meaningOf))
  const isKeyless = (window: WindowCall): boolean =>
    partitionKeysOf(window).size === 0 && window.orders.length === 0
  const windows = windowsOf(query).sort((a, b) => partitionKeysOf(a).size - partitionKeysOf(b).size)
  const keys = partitionKeysOf(windows[0]!)
  const withAllKeys = windows.filter(each => [...keys].every(key => partitionKeysOf(each).has(key)))
  const hashedTogether = keys.size === 0 ? [] : withAllKeys
  const withSameKeys = withAllKeys.filter(each => partitionKeysOf(each).size === keys.size)
  const rangedTogether: WindowCall[] = []
  for (const each of withSameKeys)
    if (sharedSpecOf([...rangedTogether, each]) !== undefined) rangedTogether.push(each)
  const keyless = windows.filter(isKeyless)
  const levels = keyless.length > 0 ? [keyless] : [hashedTogether, withSameKeys, rangedTogether]
  return levels.find(some => some.length > 0 && some.length < windows.length)
}
