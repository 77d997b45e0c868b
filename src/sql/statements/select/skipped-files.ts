import { QueryAnalysis } from '../../planner/query-analysis.ts'
import { QueryCatalog } from '../../planner/planner-context.ts'
import type { TableSource } from '../../sources/table-source.ts'
import { ZoneFilter } from '../../planner/skipping/zone-filter.ts'
import { emptyTable } from '../../planner/steps/relation.ts'
import type { ActionContext } from '../../planner/steps/step-runner.ts'
import type { Binder } from '../../parser/binder.ts'
import { Functions } from '../../parser/functions.ts'
import { fromsIn, queriesIn, type Query } from '../../parser/tree.ts'
import { mayLimitScan, scanLimitOf } from './scan-limits.ts'

/**
 * The filters for data skipping, so that a query is planned from the row groups that it needs.
 * @param sources Keyed by their unique names in the tree. The result has only those to which skipping applies.
 */
export async function skippingFiltersOf(
  tree: Query,
  sources: ReadonlyMap<string, TableSource>,
  binder: Binder,
  action: ActionContext,
): Promise<Map<string, ZoneFilter>> {
  const filters = new Map<string, ZoneFilter>()
  const isFiltered = hasConditions(tree)
  const limited = queriesIn(tree).filter(mayLimitScan)
  const mayGain = ({ skipping, isTiny }: TableSource): boolean =>
    skipping !== undefined && (isFiltered || (limited.length > 0 && !isTiny))
  if (!sources.values().some(mayGain)) return filters
  const catalog = new QueryCatalog(binder)
  for (const [name, source] of sources) catalog.relations.set(name, emptyTable(await source.columns(action)))
  const functions = await Functions.calledIn(tree, binder)
  const analysis = new QueryAnalysis(tree, { catalog, functions })
  for (const [name, [only, other]] of Map.groupBy(analysis.occurrences, occurrence => occurrence.name)) {
    const source = sources.get(name)!
    if (only === undefined || other !== undefined || source.skipping === undefined) continue
    const conditions = only.conditions.map(({ own }) => own).filter(own => !binder.callsUdf(own))
    const limit = source.isTiny
      ? undefined
      : await scanLimitOf(only, limited, { analysis, functions, binder })
    if (conditions.length > 0 || limit !== undefined)
      filters.set(name, new ZoneFilter(conditions, binder, limit))
  }
  return filters
}

function hasConditions(tree: Query): boolean {
  return (
    queriesIn(tree).some(query => query.type === 'SELECT_NODE' && query.where_clause !== null) ||
    fromsIn(tree).some(from => from.type === 'JOIN')
  )
}
