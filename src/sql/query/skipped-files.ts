import { inParallel } from '../../base/parallel.ts'
import { QueryAnalysis } from '../planner/query-analysis.ts'
import { QueryCatalog } from '../planner/planner-context.ts'
import type { TableSource } from '../sources/table-source.ts'
import { ZoneFilter } from '../planner/skipping/zone-filter.ts'
import { emptyTable, type Relation } from '../planner/steps/relation.ts'
import type { ActionContext } from '../planner/steps/step-runner.ts'
import type { Binder } from '../parser/binding/binder.ts'
import { Functions } from '../parser/functions.ts'
import { fromsIn, queriesIn, type Query } from '../parser/tree.ts'
import { mayLimitScan, scanLimitOf } from './scan-limits.ts'

/** The tables whose files are looked up at once. */
const TABLES_AT_ONCE = 8

interface QueryTables {
  tree: Query
  binder: Binder
  /** By their unique names in the tree. */
  sources: ReadonlyMap<string, TableSource>
}

/**
 * Finds the files and footers of stored tables concurrently, because each takes several round trips.
 * @param lookUpWhole Is called for the tables that are read without data skipping.
 * @returns the references to which data skipping applies
 */
export async function lookUpFiles(
  query: QueryTables,
  action: ActionContext,
  lookUpWhole: (source: TableSource) => Promise<unknown>,
): Promise<Map<string, Relation>> {
  const filters = await skippingFiltersOf(query, action)
  const skipped = new Map<string, Relation>()
  // Later references to a table find its files in the caches.
  const references = Map.groupBy(query.sources.keys(), name => query.sources.get(name)!)
  await inParallel(references, TABLES_AT_ONCE, undefined, async ([source, names]) => {
    if (source.skipping === undefined) return
    for (const name of names) {
      const filter = filters.get(name)
      if (filter === undefined) await lookUpWhole(source)
      else skipped.set(name, await source.skipping(filter, action))
    }
  })
  return skipped
}

/** The filters for data skipping, so that a query is planned from the row groups that it needs. */
async function skippingFiltersOf(
  { tree, binder, sources }: QueryTables,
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
    const conditions = only.conditions.map(({ overTable }) => overTable).filter(own => !binder.callsUdf(own))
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
