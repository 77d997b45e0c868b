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

/** A SELECT that is linear in one derived table, or aggregates it, and reads no other table. */
export interface OuterQuery {
  /** Without the result modifiers, but with their hidden columns. It reads `view` in place of the derived table. */
  body: Select
  columns: TypedColumn[]
  modifiers: ResultModifiers
  /** Undefined unless it aggregates. */
  phases: BoundPhases | undefined
  view: { name: string; columns: TypedColumn[] }
}

/** Runs no step. @param inner A node of the query's FROM, at any depth. @throws NotDistributable */
export async function outerQueryOf(
  query: Select,
  inner: DerivedTable,
  planning: PlannerContext,
): Promise<OuterQuery> {
  const { binder, catalog, functions } = planning
  const modifiers = await resultModifiersOf(query, binder)
  const given = withUniqueNames(await binder.describe(inner.subquery.node))
  const view = { name: await catalog.add(emptyTable(given)), columns: given }
  const rows = { ...table(view.name), alias: inner.alias, column_name_alias: inner.column_name_alias }
  const body = copied<Select>(
    { ...query, select_list: [...query.select_list, ...modifiers.hidden], modifiers: [] },
    node => (node === inner ? rows : undefined),
  )
  const columns = withUniqueNames(await binder.describe(body))
  checkExchangeable(columns)
  const outer = { body, columns, modifiers, view }
  if (!functions.isGrouped(query)) return { ...outer, phases: undefined }
  const grouping = await Grouping.of(body, new QueryAnalysis(body, planning).rows, planning)
  return { ...outer, phases: await twoPhasesOf({ query: body, columns, grouping }, [], planning) }
}

/**
 * Runs the partial form of a query in the last step of its derived table. That form holds for any part of the rows, so
 * a task may still be sliced.
 * @param sources That step, or one for each side of a UNION ALL.
 * @returns the query's last step
 */
export async function planOuterQuery(
  { body, columns, modifiers, phases, view }: OuterQuery,
  sources: readonly Step[],
  planning: PlannerContext,
): Promise<Step> {
  // DuckDB would push a condition into the derived table, and evaluate it for rows that are dropped there.
  const hasCondition = queriesIn(body).some(
    each => each.type === 'SELECT_NODE' && (each.where_clause ?? each.having) !== null,
  )
  const preludeOf = ({ sql }: Step): string =>
    `WITH ${view.name} AS (FROM ${renamed(sql, view.columns)}${hasCondition ? ' OFFSET 0' : ''})`
  const [first, second] = sources
  const isOneTask =
    second === undefined && first!.parts === 1 && !exceedsTask(weightOfAll(first!.inputs), planning)
  if (phases !== undefined && !isOneTask) {
    const rows = sources.map(source => ({
      placement: { ...source, isTogether: false },
      prelude: preludeOf(source),
    }))
    return await planModifiers(await planMerge(columns, rows, phases, planning), modifiers, planning)
  }
  const sql = await planning.binder.print(body)
  const steps = sources.map(source => ({ ...source, columns, sql: `${preludeOf(source)} ${sql}` }))
  const step = second === undefined ? steps[0]! : await concatenated(steps, planning)
  return await planModifiers(step, modifiers, planning)
}
