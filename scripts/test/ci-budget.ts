import type { CostTable } from './cost-table.ts'
import type { Group } from './select-files.ts'

/** The slow files that CI runs for every commit. The first five open what each release has stored. */
export const CORE = [
  'test/e2e/releases/previous-release.slow.test.ts',
  'test/e2e/releases/compatibility.slow.test.ts',
  'test/e2e/releases/stored-mesh-0.1-0.2.slow.test.ts',
  'test/e2e/releases/stored-mesh-0.3.slow.test.ts',
  'test/e2e/releases/stored-mesh-0.4.slow.test.ts',
  'test/unit/sql/random-selects.slow.test.ts',
  'test/unit/sql/api/round-trips.slow.test.ts',
]

/** Of the whole table. Its seconds differ more than twofold between machines, and CI may run on a slower one than recorded them. */
const BUDGET_FRACTION = 0.16
/** However the suite grows. A slow machine runs about 110 of these seconds a minute, so this leaves a third of CI's 35 minutes for its other steps. */
const BUDGET_SECONDS_MAX = 2_500

/** Each group's share of the budget, in the table's seconds. */
export function sharesOf(table: CostTable): Record<Group, number> {
  const totalSeconds = table.values().reduce((sum, { seconds }) => sum + seconds, 0)
  const budgetSeconds = Math.min(BUDGET_FRACTION * totalSeconds, BUDGET_SECONDS_MAX)
  const share = (percent: number): number => Math.round((budgetSeconds * percent) / 100)
  return { core: share(32), commit: share(42), changed: share(13), rotated: share(13) }
}
