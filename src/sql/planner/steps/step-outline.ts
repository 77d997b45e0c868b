import { hasCode } from '../../../base/index.ts'
import { QUERIES } from '../../../rdd/config.ts'
import { computedColumnOf, type ComputedColumn } from '../../../rdd/plan/traces/query-trace.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import {
  expressionsIn,
  fromsIn,
  ownExpressions,
  queriesIn,
  type Expression,
  type FunctionCall,
  type Modifier,
  type Query,
} from '../../parser/tree.ts'
import { traitsOf } from './query-traits.ts'
import { POSITION, type Step } from './step.ts'

/** DuckDB's whole list takes 100 ms to load, which a name is not worth. Other aggregates are noticed by their GROUP BY. */
const COMMON_AGGREGATES = new Set(
  'count_star count sum fsum avg mean min max first last any_value list array_agg string_agg median stddev bool_and bool_or'.split(
    ' ',
  ),
)

/** The planner's names begin with two underscores, and DuckDB names a column without an alias by its whole expression. */
const GIVEN_NAME = /^(?!__)[^('"]+$/

export type StepOutline = Pick<Step, 'operations' | 'computes' | 'traits'>

/** What a step's query does: its operations and columns for people who read the plan, and its traits for its tasks. */
export async function outlineOf({ sql, inputs }: Step, binder: Binder): Promise<StepOutline> {
  // The task reports a syntax error better.
  const tree = await binder.parse(sql).catch((error: unknown) => {
    if (!hasCode(error, 'SQL_INVALID')) throw error
  })
  const scans = inputs.some(({ relation }) => relation.kind === 'stored')
  const operations = [...(scans ? ['scan'] : []), ...(tree ? operationsIn(tree, binder) : [])]
  const traits = tree ? traitsOf(tree) : undefined
  return {
    operations: operations.length > 0 ? operations : ['project'],
    computes: tree ? computedIn(tree, binder) : [],
    ...(traits && { traits }),
  }
}

/** What DuckDB evaluates in projections. Its profile does not tell these from the columns that are only passed on. */
function computedIn(tree: Query, binder: Binder): ComputedColumn[] {
  const items = queriesIn(tree).flatMap(query => [
    ...(query.type === 'SELECT_NODE' ? [...query.select_list, ...query.group_expressions] : []),
    ...query.modifiers.flatMap(sortKeysOf),
  ])
  const isScalar = ({ function_name: name }: FunctionCall): boolean =>
    !COMMON_AGGREGATES.has(name) && !binder.udfs.some(udf => udf.name === name)
  const columns = new Map<string, ComputedColumn>()
  for (const item of items) {
    const parts = ownExpressions(item)
    const scalars = parts.filter(part => part.class === 'FUNCTION').filter(isScalar)
    const calls = scalars.filter(call => !call.is_operator).map(call => call.function_name)
    const name = GIVEN_NAME.test(item.alias) ? item.alias : undefined
    const isComputed =
      scalars.length > 0 || parts.some(part => part.class === 'CASE' || part.class === 'CAST')
    if (isComputed && (name !== undefined || calls.length > 0))
      columns.set(`${name} ${calls.join()}`, computedColumnOf(name, calls))
  }
  return [...columns.values()].sort((a, b) => b.calls.length - a.calls.length).slice(0, QUERIES.columnsMax)
}

function sortKeysOf(modifier: Modifier): Expression[] {
  return modifier.type === 'ORDER_MODIFIER' ? modifier.orders.map(({ expression }) => expression) : []
}

function isPosition(key: Expression): boolean {
  return key.class === 'COLUMN_REF' && key.column_names[0]!.startsWith(`__${POSITION}`)
}

function operationsIn(tree: Query, binder: Binder): string[] {
  const queries = queriesIn(tree)
  const selects = queries.filter(query => query.type === 'SELECT_NODE')
  const modifiers = queries.flatMap(query => query.modifiers.map(({ type }) => type))
  const froms = fromsIn(tree).map(({ type }) => type)
  const expressions = expressionsIn(tree)
  const has = {
    filter: selects.some(query => query.where_clause ?? query.having ?? query.qualify),
    join: froms.includes('JOIN'),
    subquery: expressions.some(each => each.class === 'SUBQUERY'),
    udf: binder.callsUdf(tree),
    aggregate:
      selects.some(
        query => query.group_sets.length > 0 || query.aggregate_handling !== 'STANDARD_HANDLING',
      ) || expressions.some(each => each.class === 'FUNCTION' && COMMON_AGGREGATES.has(each.function_name)),
    pivot: froms.includes('PIVOT'),
    window: expressions.some(each => each.class === 'WINDOW'),
    'set operation': selects.length < queries.length,
    distinct: modifiers.includes('DISTINCT_MODIFIER'),
    sort: queries.some(query => !query.modifiers.flatMap(sortKeysOf).every(isPosition)),
    limit: modifiers.includes('LIMIT_MODIFIER'),
  }
  return Object.entries(has).flatMap(([name, isPresent]) => (isPresent ? name : []))
}
