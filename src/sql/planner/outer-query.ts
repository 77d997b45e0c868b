import type { TypedColumn } from '../../rows/types/data-type.ts'
import { renamed, withUniqueNames } from '../duckdb/sql-text.ts'
import { table } from '../parser/nodes.ts'
import { copied, queriesIn, type DerivedTable, type Select } from '../parser/tree.ts'
import { planAggregation } from './aggregates/aggregation.ts'
import { Grouping } from './aggregates/grouping.ts'
import { exceedsTask, type PlannerContext } from './planner-context.ts'
import { QueryAnalysis } from './query-analysis.ts'
import { planModifiers, resultModifiersOf, type ResultModifiers } from './result-modifiers.ts'
import { emptyTable, weightOfAll } from './steps/relation.ts'
import type { Step } from './steps/step.ts'

/** A SELECT that is linear in one derived table, or aggregates it, and reads no other table. */
export interface OuterQuery {
  /** Without the result modifiers, but with their hidden columns. It reads `view` in place of the derived table. */
  body: Select
  columns: TypedColumn[]
  modifiers: ResultModifiers
  grouping: Grouping | undefined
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
  const grouping = functions.isGrouped(query)
    ? await Grouping.of(body, new QueryAnalysis(body, planning).rows, planning)
    : undefined
  return { body, columns, modifiers, grouping, view }
}

/**
 * Runs the partial form of a query in the last step of its derived table. That form holds for any part of the rows, so
 * a task may still be sliced. @returns the query's last step @throws NotDistributable before `source` has run
 */
export async function planOuterQuery(
  { body, columns, modifiers, grouping, view }: OuterQuery,
  source: Step,
  planning: PlannerContext,
): Promise<Step> {
  // DuckDB would push a condition into the derived table, and evaluate it for rows that are dropped there.
  const hasCondition = queriesIn(body).some(
    each => each.type === 'SELECT_NODE' && (each.where_clause ?? each.having) !== null,
  )
  const prelude = `WITH ${view.name} AS (FROM ${renamed(source.sql, view.columns)}${hasCondition ? ' OFFSET 0' : ''})`
  const hasAllRows = source.parts === 1 && !exceedsTask(weightOfAll(source.inputs), planning)
  const placement = { ...source, isTogether: false }
  const step =
    grouping === undefined || hasAllRows
      ? { ...source, columns, sql: `${prelude} ${await planning.binder.print(body)}` }
      : await planAggregation({ query: body, columns, grouping, placement, prelude }, planning)
  return await planModifiers(step, modifiers, planning)
}
