import { NeededColumns } from '../../planner/needed-columns.ts'
import type { PlannerContext } from '../../planner/planner-context.ts'
import { column, conjuncts, derivedTable, select, star } from '../../parser/nodes.ts'
import {
  fromsIn,
  ownExpressions,
  queriesIn,
  replaceNode,
  type From,
  type Query,
  type Sample,
  type Select,
} from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { stageSubtree } from '../staging.ts'
import { conjunction, selectOf } from '../trees.ts'

/**
 * Rewrites sampling with `random()`. A percentage always means Bernoulli sampling, even where DuckDB would pick whole
 * vectors of 2,048 rows. Mutates the tree.
 *
 * Before:
 *   FROM t USING SAMPLE 10%
 *   SELECT count(*) FROM t USING SAMPLE 5 ROWS
 * After:
 *   FROM t WHERE random() < 10 / 100
 *   SELECT count(*) FROM (FROM t ORDER BY random() LIMIT 5) t
 *
 * @throws NotDistributable
 */
export async function replaceSamples(query: Query, planning: PlannerContext): Promise<void> {
  const selects = queriesIn(query).flatMap(each => (each.type === 'SELECT_NODE' && each.sample ? [each] : []))
  const tables = fromsIn(query).filter(each => each.sample !== null)
  if (selects.length + tables.length === 0) return
  const needed = new NeededColumns(query)
  const sampleTable = async (from: From, sample: Sample): Promise<void> => {
    // A derived table around a join, for example, would hide the aliases of its tables.
    if (from.type !== 'BASE_TABLE' && from.type !== 'SUBQUERY')
      throw new NotDistributable('it draws a sample of something other than a table or a subquery')
    const relation = from.type === 'BASE_TABLE' ? planning.catalog.relations.get(from.table_name) : undefined
    const isPruned =
      from.type === 'BASE_TABLE' && relation !== undefined && from.column_name_alias.length === 0
    const items = isPruned ? needed.of(from, relation).map(({ name }) => column(name)) : [star()]
    replaceNode(
      from,
      derivedTable(await sampled(select(items, { ...from, sample: null }), sample, planning), from.alias),
    )
  }
  for (const from of tables) await sampleTable(from, from.sample!)
  for (const each of selects) {
    const sample = each.sample!
    each.sample = null
    // A fixed-size sample is taken before WHERE.
    if (sample.is_percentage || keepsEachRow(each, planning))
      replaceNode(each, await sampled(each, sample, planning))
    else {
      if (each.from_table.type === 'JOIN')
        await stageSubtree(each, each.from_table, planning, { moves: () => false })
      await sampleTable(each.from_table, sample)
    }
  }
}

async function sampled(query: Select, sample: Sample, { binder }: PlannerContext): Promise<Select> {
  // A seed promises repeatable rows, but the partitioning depends on the mesh.
  if (sample.seed !== -1) throw new NotDistributable('it draws a sample with a seed')
  // A reservoir promises that exact share of the rows, which independent draws do not give.
  if (sample.is_percentage && sample.method === 'Reservoir')
    throw new NotDistributable('it draws a sample of an exact percentage')
  const size = JSON.stringify(sample.sample_size.value)
  if (!sample.is_percentage) {
    const { modifiers } = await selectOf(binder, `SELECT 1 ORDER BY random() LIMIT ${size}`, {})
    return { ...query, modifiers }
  }
  const isTaken = await binder.expression(`random() < '${size}'::DOUBLE / 100`)
  return { ...query, where_clause: conjunction([...conjuncts(query.where_clause), isTaken]) }
}

/** Whether the query returns exactly one row per input row. */
function keepsEachRow(query: Select, { functions }: PlannerContext): boolean {
  return (
    query.where_clause === null &&
    functions.isLinear(query) &&
    !ownExpressions(query.select_list).some(each => functions.isUnnesting(each))
  )
}
