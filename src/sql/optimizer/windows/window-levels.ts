/**
 * SELECT sum(x) OVER (PARTITION BY a), sum(x) OVER (PARTITION BY b) FROM t
 *
 * SELECT w, sum(x) OVER (PARTITION BY b) FROM (SELECT x, b, sum(x) OVER (PARTITION BY a) AS w FROM t)
 *
 * One set of windows moves into a derived table, so that each set is partitioned in its own way. QUALIFY stays outside.
 */
import { rangingOf } from '../../planner/windows/window-frames.ts'
import { windowsOf } from '../../parser/functions.ts'
import type { Expression } from '../../parser/tree.ts'
import type { Rewrite } from '../rewrite.ts'
import { computeFirst, isCutAsItIs, largeWindowsOf, readsOneTable } from './placing.ts'
import { spelledOut, type SpelledOut } from './spelled-out.ts'

export const windowLevels: Rewrite = {
  name: 'window-levels',
  stage: 'settled',
  async apply(query, context) {
    if (largeWindowsOf(query, context).length < 2 || !readsOneTable(query, context.facts)) return undefined
    if (await isCutAsItIs(query, context)) return undefined
    const spelled = await spelledOut(query, context)
    const first = firstLevelOf(spelled)
    return first && (await computeFirst(spelled, first, context))
  },
}

/** Some of the windows, but not all. Those without keys come first, for they follow the order of the files. */
function firstLevelOf({ query, meaningOf }: SpelledOut): Expression[] | undefined {
  const keysOf = ({ partitions = [] }: Expression): Set<string> => new Set(partitions.map(meaningOf))
  const isKeyless = (window: Expression): boolean => keysOf(window).size === 0 && window.orders?.length === 0
  const windows = windowsOf(query).sort((a, b) => keysOf(a).size - keysOf(b).size)
  const keys = keysOf(windows[0]!)
  const having = windows.filter(each => [...keys].every(key => keysOf(each).has(key)))
  const finer = keys.size === 0 ? [] : having
  const alike = having.filter(each => keysOf(each).size === keys.size)
  const ranged: Expression[] = []
  for (const each of alike) if (rangingOf([...ranged, each]) !== undefined) ranged.push(each)
  const keyless = windows.filter(isKeyless)
  const levels = keyless.length > 0 ? [keyless] : [finer, alike, ranged]
  return levels.find(some => some.length > 0 && some.length < windows.length)
}
