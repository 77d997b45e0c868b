import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { renamed, withUniqueNames } from '../../duckdb/sql-text.ts'
import { table } from '../../parser/nodes.ts'
import { copied, queriesIn, type DerivedTable, type Select } from '../../parser/tree.ts'
import { planMerge, twoPhasesOf, type BoundPhases } from '../aggregates/aggregation.ts'
import { Grouping } from '../aggregates/grouping.ts'
import { exceedsTask, type PlannerContext } from '../planner-context.ts'
import { QueryAnalysis } from '../query-analysis.ts'
import { planModifiers, resultModifiersOf, type ResultModifiers } from '../result-modifiers.ts'
import { concatenated } from './set-operation.ts'
import { emptyTable, weightOfAll } from '../steps/relation.ts'
import { checkExchangeable } from '../steps/step-runner.ts'
import type { Step } from '../steps/step.ts'

/**
 * Runs a query in the tasks that make the rows of its derived table, so that those rows are never written. Each task
 * defines its rows in a WITH clause, and filters, projects or partially aggregates them.
 *
 *   SELECT count(*) FROM (SELECT DISTINCT k, x FROM t) WHERE x > 3
 *
 *   earlier step: SELECT DISTINCT k, x FROM t, shuffled by (k, x)
 *   each task:    WITH derived AS (SELECT DISTINCT k, x FROM bucket OFFSET 0)
 *                 SELECT count(*) AS a0 FROM derived WHERE x > 3
 *   merge:        SELECT sum(a0) FROM partial
 *
 * The caller ensures that the query reads no other table and has no window, so that any part of the rows can be
 * processed alone. A task that runs out of memory may therefore still work through its input in slices.
 */

/** A query that is ready to run over parts of its derived table. */
export interface OuterQuery {
  /** The query without DISTINCT, ORDER BY and LIMIT. It reads `view`, and also returns the keys that these need. */
  body: Select
  /** Those of `body`. */
  columns: TypedColumn[]
  /** Its DISTINCT, ORDER BY and LIMIT. */
  modifiers: ResultModifiers
  /** The partial aggregation that each task runs, and its merge. Undefined unless the query aggregates. */
  phases: BoundPhases | undefined
  /** The name under which a task's WITH clause defines the derived table, and its columns. */
  view: { name: string; columns: TypedColumn[] }
}

/**
 * Binds the query over a stand-in for its derived table. It runs no step, so the caller may still choose another plan.
 * @param inner A node of the query's FROM, at any depth.
 * @throws NotDistributable if its rows cannot be shuffled, or its aggregates or modifiers cannot be split
 */
export async function outerQueryOf(
  query: Select,
  inner: DerivedTable,
  planning: PlannerContext,
): Promise<OuterQuery> {
  const { binder, catalog, functions } = planning
  const modifiers = await resultModifiersOf(query, binder)
  const innerColumns = withUniqueNames(await binder.describe(inner.subquery.node))
  const view = { name: await catalog.add(emptyTable(innerColumns)), columns: innerColumns }
  const standIn = { ...table(view.name), alias: inner.alias, column_name_alias: inner.column_name_alias }
  const body = copied<Select>(
    { ...query, select_list: [...query.select_list, ...modifiers.hidden], modifiers: [] },
    node => (node === inner ? standIn : undefined),
  )
  const columns = withUniqueNames(await binder.describe(body))
  checkExchangeable(columns)
  const outer = { body, columns, modifiers, view }
  if (!functions.isGrouped(query)) return { ...outer, phases: undefined }
  const grouping = await Grouping.of(body, new QueryAnalysis(body, planning).rows, planning)
  return { ...outer, phases: await twoPhasesOf({ query: body, columns, grouping }, [], planning) }
}

/**
 * Wraps the query around the last step of its derived table.
 * @param sources That step, which has not run yet, or one for each side of a UNION ALL.
 * @returns the query's last step
 */
export async function planOuterQuery(
  outer: OuterQuery,
  sources: readonly Step[],
  planning: PlannerContext,
): Promise<Step> {
  const { phases, modifiers } = outer
  // A task that has all rows can compute the final aggregates at once.
  const step =
    phases === undefined || fitsOneTask(sources, planning)
      ? await bodyInEachTask(outer, sources, planning)
      : await aggregatedInTwoPhases(outer, phases, sources, planning)
  return await planModifiers(step, modifiers, planning)
}

function fitsOneTask([first, second]: readonly Step[], planning: PlannerContext): boolean {
  return second === undefined && first!.parts === 1 && !exceedsTask(weightOfAll(first!.inputs), planning)
}

async function bodyInEachTask(
  outer: OuterQuery,
  sources: readonly Step[],
  planning: PlannerContext,
): Promise<Step> {
  const { body, columns } = outer
  const sql = await planning.binder.print(body)
  const steps = sources.map(source => ({ ...source, columns, sql: `${withClauseFor(outer, source)} ${sql}` }))
  return steps.length === 1 ? steps[0]! : await concatenated(steps, planning)
}

async function aggregatedInTwoPhases(
  outer: OuterQuery,
  phases: BoundPhases,
  sources: readonly Step[],
  planning: PlannerContext,
): Promise<Step> {
  const rows = sources.map(source => ({
    placement: { ...source, isTogether: false },
    withClause: withClauseFor(outer, source),
  }))
  return await planMerge(outer.columns, rows, phases, planning)
}

/** Defines the derived table as a task's rows of the source. */
function withClauseFor({ body, view }: OuterQuery, source: Step): string {
  const hasCondition = queriesIn(body).some(
    each => each.type === 'SELECT_NODE' && (each.where_clause ?? each.having) !== null,
  )
  // Without OFFSET 0, DuckDB would push a condition down to rows that the derived table drops, where it may fail.
  return `WITH ${view.name} AS (FROM ${renamed(source.sql, view.columns)}${hasCondition ? ' OFFSET 0' : ''})`
}
