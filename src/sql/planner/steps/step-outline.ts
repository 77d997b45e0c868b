import { hasCode } from '../../../base/index.ts'
import type { Binder } from '../../parser/binder.ts'
import { expressionsIn, fromsIn, queriesIn, type Query } from '../../parser/tree.ts'
import { traitsOf } from './query-traits.ts'
import type { Step } from './step.ts'

/** DuckDB's whole list takes 100 ms to load, which a name is not worth. Other aggregates are noticed by their GROUP BY. */
const COMMON_AGGREGATES = new Set(
  'count_star count sum fsum avg mean min max first last any_value list array_agg string_agg median stddev bool_and bool_or'.split(
    ' ',
  ),
)

export type StepOutline = Pick<Step, 'operations' | 'traits'>

/** What a step's query does: its operations for people who read the plan, and its traits for its tasks. */
export async function outlineOf({ sql, inputs }: Step, binder: Binder): Promise<StepOutline> {
  // The task reports a syntax error better.
  const tree = await binder.parse(sql).catch((error: unknown) => {
    if (!hasCode(error, 'SQL_INVALID')) throw error
  })
  const scans = inputs.some(({ relation }) => relation.kind === 'stored')
  const operations = [...(scans ? ['scan'] : []), ...(tree ? operationsIn(tree, binder) : [])]
  const traits = tree ? traitsOf(tree) : undefined
  return { operations: operations.length > 0 ? operations : ['project'], ...(traits && { traits }) }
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
    sort: modifiers.includes('ORDER_MODIFIER'),
    limit: modifiers.includes('LIMIT_MODIFIER'),
  }
  return Object.entries(has).flatMap(([name, isPresent]) => (isPresent ? name : []))
}
