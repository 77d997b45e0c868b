import { expandStars } from './expansions/expand-stars.ts'
import { pivotCellsFirst } from './expansions/pivot-cells-first.ts'
import { summarizeInParts } from './expansions/summarize-in-parts.ts'
import { unionByPosition } from './expansions/union-by-position.ts'
import { correlatedAggregates } from './joins/correlated-aggregates.ts'
import { filterFirst } from './joins/filter-first.ts'
import { inAsExists } from './joins/in-as-exists.ts'
import { splitJoins } from './joins/split-joins.ts'
import { splitSubqueries } from './joins/split-subqueries.ts'
import { seededRandom } from './random/seeded-random.ts'
import type { OptimizerRule } from './optimizer-rule.ts'
import { anyAsExtremes } from './subqueries/any-as-extremes.ts'
import { existsOverOr } from './subqueries/exists-over-or.ts'
import { fuseOuterQuery } from './subqueries/fuse-outer-query.ts'
import { joinOverOr } from './subqueries/join-over-or.ts'
import { keyOutOfOr } from './subqueries/key-out-of-or.ts'
import { subqueryOverGroups } from './subqueries/subquery-over-groups.ts'
import { exactQuantiles } from './quantiles/exact-quantiles.ts'
import { frequentGroups } from './quantiles/frequent-groups.ts'
import { aggregateFirst } from './reduction/aggregate-first.ts'
import { distinctKeys } from './reduction/distinct-keys.ts'
import { distinctSubquery } from './reduction/distinct-subquery.ts'
import { wideTableLast } from './reduction/wide-table-last.ts'
import { callsFirst } from './udfs/calls-first.ts'
import { callsLast } from './udfs/calls-last.ts'
import { spreadCalls } from './udfs/spread-calls.ts'
import { firstRows } from './windows/first-rows.ts'
import { totalWindow } from './windows/total-window.ts'
import { windowAliases } from './windows/window-aliases.ts'
import { windowKeys } from './windows/window-keys.ts'
import { windowLevels } from './windows/window-levels.ts'
import { windowOverGroups } from './windows/window-over-groups.ts'
import { windowOverJoin } from './windows/window-over-join.ts'

/** Within a stage, the first rule that matches wins. */
export const OPTIMIZER_RULES: readonly OptimizerRule[] = [
  seededRandom,
  fuseOuterQuery,
  // Costly udf calls get a SELECT that only filters and projects, as late as possible. Its rows are then divided.
  callsLast,
  callsFirst,
  spreadCalls,
  // DuckDB's shorthands are expanded to forms that the planner knows.
  summarizeInParts,
  pivotCellsFirst,
  unionByPosition,
  expandStars,
  // Subqueries and joins without an equi-join key get one. Factoring it out of an OR is the cheapest way.
  anyAsExtremes,
  keyOutOfOr,
  existsOverOr,
  joinOverOr,
  subqueryOverGroups,
  // Windows and quantiles.
  windowOverGroups,
  firstRows,
  windowAliases,
  windowOverJoin,
  windowKeys,
  totalWindow,
  windowLevels,
  exactQuantiles,
  frequentGroups,
  // Join rules that enable co-partitioning come first, then those that shrink a table, and those that add a step last.
  inAsExists,
  correlatedAggregates,
  filterFirst,
  distinctSubquery,
  distinctKeys,
  aggregateFirst,
  splitJoins,
  splitSubqueries,
  wideTableLast,
]
