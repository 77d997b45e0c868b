import type { OptimizerRule } from '../rewrite.ts'
import { correlatedAggregates } from './correlated-aggregates.ts'
import { filterFirst } from './filter-first.ts'
import { inAsExists } from './in-as-exists.ts'
import { splitJoins } from './split-joins.ts'
import { splitSubqueries } from './split-subqueries.ts'

/** Those that let a table follow a key come first, and those that cost a further shuffle last. */
export const JOIN_REWRITES: readonly OptimizerRule[] = [
  inAsExists,
  correlatedAggregates,
  filterFirst,
  splitJoins,
  splitSubqueries,
]
