import { QueryAnalysis } from '../../planner/query-analysis.ts'
import { QueryCatalog } from '../../planner/planner-context.ts'
import type { TableSource } from '../../sources/table-source.ts'
import { emptyTable, type Relation } from '../../planner/steps/relation.ts'
import type { ActionContext } from '../../planner/steps/step-runner.ts'
import type { Binder } from '../../parser/binder.ts'
import { Functions } from '../../parser/functions.ts'
import { fromsIn, queriesIn, type Query } from '../../parser/tree.ts'

/**
 * Applies data skipping to a query's tables, so that excluded files are not even resolved.
 * @param sources Keyed by their unique names in the tree. The result has only those that support skipping.
 */
export async function withoutSkippedFiles(
  tree: Query,
  sources: ReadonlyMap<string, TableSource>,
  binder: Binder,
  action: ActionContext,
): Promise<Map<string, Relation>> {
  const relations = new Map<string, Relation>()
  // The list of functions costs a tenth of a second.
  if (sources.values().every(source => source.skipping === undefined) || !hasConditions(tree))
    return relations
  const catalog = new QueryCatalog(binder)
  for (const [name, source] of sources) catalog.relations.set(name, emptyTable(await source.columns(action)))
  const analysis = new QueryAnalysis(tree, { catalog, functions: await Functions.of(binder) })
  for (const [name, [only, other]] of Map.groupBy(analysis.occurrences, occurrence => occurrence.name)) {
    const all = other === undefined ? only!.conditions.map(({ own }) => own) : []
    const conditions = all.filter(condition => !binder.callsUdf(condition))
    const relation =
      conditions.length > 0 && (await sources.get(name)!.skipping?.(conditions, binder, action))
    if (relation) relations.set(name, relation)
  }
  return relations
}

function hasConditions(tree: Query): boolean {
  return (
    queriesIn(tree).some(query => query.type === 'SELECT_NODE' && query.where_clause !== null) ||
    fromsIn(tree).some(from => from.type === 'JOIN')
  )
}
