import { resultsOf, type Functions } from '../parser/functions.ts'
import { mayGenerate } from '../parser/traits/generators.ts'
import { calledName } from '../parser/nodes.ts'
import { expressionsIn, fromsIn, queriesIn, tablesIn, type Expression, type Query } from '../parser/tree.ts'
import { partsOfTables, type PlannerContext } from '../planner/planner-context.ts'
import { QueryAnalysis } from '../planner/query-analysis.ts'
import { peersOfShortQuery } from '../planner/steps/fewer-peers.ts'
import type { Workers } from '../planner/steps/locality.ts'
import type { Input } from '../planner/steps/step.ts'

/** Functions that take many times as long for a value as its scan. */
const COSTLY_FUNCTION =
  /regexp|json|^->|levenshtein|editdist|jaro|jaccard|split|^md5|^sha\d|strptime|strftime|normalize|strip_accents/

/** The peers that run all steps of a query whose rows go to the caller or to a write. */
export async function peersOfQuery(
  query: Query,
  inputs: readonly Input[],
  planning: PlannerContext,
): Promise<Workers> {
  const { functions, workers, tuning } = planning
  const hasWindow = expressionsIn(query).some(each => each.class === 'WINDOW')
  const work = {
    inputs,
    parts: partsOfTables(inputs, planning),
    passesRows: hasWindow || !isReduced(query, functions),
  }
  const fewer = peersOfShortQuery(work, workers, tuning)
  return fewer !== workers && (await costsOnlyItsScans(query, planning)) ? fewer : workers
}

/** Whether a LIMIT or an aggregation leaves few of the query's rows. */
function isReduced(query: Query, functions: Functions): boolean {
  if (query.modifiers.some(({ type }) => type === 'LIMIT_MODIFIER')) return true
  if (query.type !== 'SELECT_NODE') return false
  const { from_table: from } = query
  return functions.isGrouped(query) || (from.type === 'SUBQUERY' && isReduced(from.subquery.node, functions))
}

/**
 * If a query aggregates all its rows into one, the expressions up to that aggregation. More peers would not speed up the
 * others, which run in one task.
 */
function belowTotals(query: Query, functions: Functions): Expression[] | undefined {
  if (query.type !== 'SELECT_NODE' || query.cte_map.map.length > 0) return undefined
  const { from_table: from, where_clause: where } = query
  if (queriesIn([resultsOf(query), where]).length > 0) return undefined
  const hasKeys = query.group_sets.length > 0 || query.aggregate_handling !== 'STANDARD_HANDLING'
  const aggregates = functions.aggregatesIn(resultsOf(query))
  const below = from.type === 'SUBQUERY' ? belowTotals(from.subquery.node, functions) : undefined
  return below ?? (hasKeys || aggregates.length === 0 ? undefined : expressionsIn([aggregates, where, from]))
}

/** Whether the query's time grows with the rows and bytes that it reads, and with nothing else. */
async function costsOnlyItsScans(query: Query, planning: PlannerContext): Promise<boolean> {
  const { binder, functions } = planning
  const expressions = expressionsIn(query)
  const isCostly = (belowTotals(query, functions) ?? expressions).some(
    each => each.class === 'LAMBDA' || functions.isUnnesting(each) || COSTLY_FUNCTION.test(calledName(each)),
  )
  if (isCostly || binder.callsUdf(query) || mayGenerate(query)) return false
  if (queriesIn(query).some(each => each.type === 'SELECT_NODE' && each.group_sets.length > 1)) return false
  // A join or a correlated subquery without an equality compares all pairs of rows.
  const { occurrences, graph } = new QueryAnalysis(query, planning)
  const keyed = new Set(occurrences.filter(each => graph.isKeyed(each)).map(({ table }) => table))
  const joined = fromsIn(query).flatMap(from => (from.type === 'JOIN' ? [from.left, from.right] : []))
  if (joined.some(side => tablesIn(side).length > 0 && !tablesIn(side).some(table => keyed.has(table))))
    return false
  for (const each of expressions) {
    if (each.class !== 'SUBQUERY' || tablesIn(each.subquery).some(table => keyed.has(table))) continue
    // A subquery that does not bind by itself is correlated.
    if (!(await binder.binds(each.subquery.node))) return false
  }
  return true
}
