import type { OptimizerRule } from '../rewrite.ts'
import { anyAsExtremes } from './any-as-extremes.ts'
import { existsOverOr } from './exists-over-or.ts'
import { joinOverOr } from './join-over-or.ts'
import { keyOutOfOr } from './key-out-of-or.ts'
import { subqueryOverGroups } from './subquery-over-groups.ts'

/** They give keys to subqueries and joins that have none. A key that all branches of an OR share is the cheapest. */
export const SUBQUERY_REWRITES: readonly OptimizerRule[] = [
  anyAsExtremes,
  keyOutOfOr,
  existsOverOr,
  joinOverOr,
  subqueryOverGroups,
]
