import { EXPANSIONS } from './expansions/index.ts'
import { JOIN_REWRITES } from './joins/index.ts'
import { seededRandom } from './random/seeded-random.ts'
import type { OptimizerRule } from './rewrite.ts'
import { SUBQUERY_REWRITES } from './subqueries/index.ts'
import { WINDOW_REWRITES } from './windows/index.ts'

/** All optimizer rules. Within a stage, the first that matches wins. */
export const OPTIMIZER_RULES: readonly OptimizerRule[] = [
  seededRandom,
  ...EXPANSIONS,
  ...SUBQUERY_REWRITES,
  ...WINDOW_REWRITES,
  ...JOIN_REWRITES,
]
