import type { OptimizerRule } from '../rewrite.ts'
import { expandStars } from './expand-stars.ts'
import { pivotCellsFirst } from './pivot-cells-first.ts'
import { summarizeInParts } from './summarize-in-parts.ts'
import { unionByPosition } from './union-by-position.ts'

/** Shorthands of DuckDB's dialect, written out in the forms that the planner knows. */
export const EXPANSIONS: readonly OptimizerRule[] = [
  summarizeInParts,
  pivotCellsFirst,
  unionByPosition,
  expandStars,
]
