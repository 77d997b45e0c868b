import type { TypedColumn } from '../../rows/types/data-type.ts'
import type { QueryAnalysis } from '../planner/query-analysis.ts'
import type { PlannerContext } from '../planner/planner-context.ts'
import type { ReadTable } from '../planner/steps/relation.ts'
import type { Step } from '../planner/steps/step.ts'
import type { BaseTable, Query, Select } from '../parser/tree.ts'

/**
 * An SQL-to-SQL rule that turns a query into an equivalent one that distributes better. `apply` receives its own copy
 * of the tree, and declines by returning undefined or throwing `NotDistributable`. A rule judges its own benefit, and
 * must not match its output. Its file begins with an example. The stages are:
 *
 * - 'written': the original query, with CTEs and volatile functions.
 * - 'nested': CTEs are inlined or materialized, but derived tables and subqueries have not run.
 * - 'inlined': uncorrelated subqueries are materialized, and no CTE or volatile function is left.
 * - 'select': the same, for a SELECT that is about to be partitioned.
 * - 'costly': as 'inlined', for a query with costly udfs whose input is too small to occupy all workers.
 *
 * To materialize a query is to run it first, and to read its written result in its place. A step is one SQL text that
 * several tasks run, each on its part of the input. A rule whose partitioning SQL cannot express returns the query's last
 * step instead of a query.
 */
export type OptimizerRule = { /** Its file name, which explain() shows. */ name: string } & (
  | {
      stage: 'written' | 'nested' | 'inlined' | 'costly'
      apply(query: Query, context: RuleContext): Promise<Query | Step | undefined>
    }
  | { stage: 'select'; apply(query: Select, context: SelectRuleContext): Promise<Query | Step | undefined> }
)

export interface RuleContext extends PlannerContext {
  /** The query's output columns. Names may repeat. */
  columns: TypedColumn[]
  /** Runs all steps of another query but the last. @param branch Given if it is one of several that run concurrently. */
  plan: (query: Query, branch?: PlannerContext) => Promise<Step>
  /** Runs another query now. @returns a table of the catalog with its result */
  run: (query: Query) => Promise<BaseTable>
}

export interface SelectRuleContext extends RuleContext {
  /** Computed on first access, from the rule's copy of the query in its state at that time. */
  readonly analysis: QueryAnalysis
  /** Whether a table is too large to broadcast, ignoring filters. */
  isLarge: (table: ReadTable) => boolean
}
