import type { Column } from '../../rdd/plan/fragment.ts'
import type { QueryAnalysis } from '../planner/facts.ts'
import type { PlannerContext } from '../planner/planning.ts'
import type { ReadTable } from '../planner/steps/relation.ts'
import type { Step } from '../planner/steps/step.ts'
import type { BaseTable, Query, Select } from '../parser/tree.ts'

/**
 * A rule that turns a query into an equivalent one that distributes better. `apply` gets its own copy of the tree, and leaves
 * the query as it is by returning undefined or throwing `Unproven`. It decides whether it pays, and must not match its output.
 *
 * - 'written': the query as it stands, with WITH and volatile functions.
 * - 'inlined': its independent inner queries have run, no WITH is left, and all functions are stable.
 * - 'settled': the same, for a SELECT that is about to be partitioned.
 */
export type OptimizerRule = { /** That of its file. */ name: string } & (
  | {
      stage: 'written' | 'inlined'
      apply(query: Query, context: RuleContext): Promise<Query | undefined>
    }
  | { stage: 'select'; apply(query: Select, context: SelectRuleContext): Promise<Query | undefined> }
)

export interface RuleContext extends PlannerContext {
  /** Of the query's result. Names may repeat. */
  columns: Column[]
  /** Runs all steps of another query but the last. */
  plan: (query: Query) => Promise<Step>
  /** Runs another query now. @returns a table of the catalog with its result */
  run: (query: Query) => Promise<BaseTable>
}

export interface SelectRuleContext extends RuleContext {
  /** Of the rule's copy of the query, as it is when they are first read. */
  readonly analysis: QueryAnalysis
  /** Whether it is too large to send to every task. Filters are not considered. */
  isLarge: (table: ReadTable) => boolean
}
