import type { Group } from './select-files.ts'

/** The slow files that CI runs for every commit. */
export const CORE = [
  'test/e2e/releases/previous-release.slow.test.ts',
  'test/unit/sql/random-selects.slow.test.ts',
  'test/unit/sql/api/round-trips.slow.test.ts',
]

/**
 * In the seconds of `costs.tsv`. Three files run at once, so they take a third of the sum. That leaves room in CI's 35 minutes for
 * its other steps, and for a machine that is half as fast as the one that recorded the table.
 */
export const SHARE_SECONDS: Record<Group, number> = { core: 400, commit: 800, changed: 500, rotated: 500 }
