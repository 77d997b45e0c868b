/**
 * Joins a wide table after the other tables have reduced the rows, so that one task reads each of its rows, not all.
 *
 *   SELECT u.name, u.address, e.amount FROM events e JOIN users u ON u.id = e.user_id WHERE e.day = '2024-02-29'
 *
 *   SELECT u.name, u.address, j.amount
 *   FROM (SELECT user_id, amount FROM events WHERE day = '2024-02-29') j JOIN users u ON u.id = j.user_id
 *
 * Only the order of the joins changes, so no key need be unique. The wide table then stays where it is stored, and the
 * few rows come to it.
 */
import { hasVariableSize } from '../../duckdb/exchange-types.ts'
import { leavesOf } from '../../parser/nodes.ts'
import { ifDistributable, NotDistributable } from '../../parser/not-distributable.ts'
import { copied, replaceNode, type Select } from '../../parser/tree.ts'
import { haveSameTypes } from '../../planner/aggregates/aggregation.ts'
import { largest, partsOfTables } from '../../planner/planner-context.ts'
import { ScanPlanner, sizeOf } from '../../planner/scan-planner.ts'
import { isOrigin, type TableOccurrence } from '../../planner/scope.ts'
import { bytesOf, VALUE_BYTES, weightOf, weightOfAll } from '../../planner/steps/relation.ts'
import { SHUFFLE_COST } from '../../planner/steps/tuning.ts'
import { joinsOf } from '../from-columns.ts'
import { joinedFirst } from '../joins/join-order.ts'
import { estimatePartitioning, readBy } from '../joins/partitioning-estimate.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { runEarly } from '../run-early.ts'
import { stage } from '../staging.ts'
import { rowsOf, selectivityOf, valuesOf } from './row-estimates.ts'

/** The assumed weight of a reduced row without its texts: a key and a few numbers. */
const NUMBERS_BYTES = 4 * VALUE_BYTES
/** Texts that take at most this many stored bytes for a row have few values, and cost no more than numbers. */
const CODED_TEXT_BYTES = 1
/** The rows are only estimated, so the new plan must promise at most this fraction of the work. */
const WORK_FRACTION_MAX = 1 / 2

export const wideTableLast: OptimizerRule = {
  name: 'wide-table-last',
  stage: 'select',
  async apply(query, context) {
    const { binder, catalog, tuning } = context
    if (query.from_table.type !== 'JOIN' || mayStopAtLimit(query, context)) return undefined
    if (binder.callsUdf([query.from_table, query.where_clause])) return undefined
    const { analysis } = context
    const { occurrences, graph, rows } = analysis
    const main = largest(rows.linear, sizeOf)
    if (main === undefined || catalog.results.has(main.name) || analysis.hasOuterAggregate) return undefined
    const parts = partsOfTables(occurrences, context)
    const candidates = occurrences.filter(each => each !== main && isWide(each, query) && graph.isKeyed(each))
    const wide = largest(candidates, each => weightOfAll([each]))
    // A filtered table is prescanned, and then only the rows that remain are broadcast.
    if (wide === undefined || new ScanPlanner(analysis, context).hasReducer(wide)) return undefined
    const weight = weightOfAll([wide])
    if ((parts - 1) * weight <= tuning.broadcastBytes) return undefined
    const estimate = await estimatePartitioning(analysis, context)
    const isPartitioned = estimate?.large.includes(wide) === true && estimate.partitioned.includes(wide)
    if (estimate?.by === 'range' && estimate.partitioned.includes(wide)) return undefined
    const reached = graph.reachedFrom([main], each => each !== undefined && each !== wide)
    const first = occurrences.filter(each => reached.has(each))
    const reducedWeight = (await joinedRowsOf(main, first, context)) * rowWeightOf(first)
    const workBefore = weight * (isPartitioned ? 1 + SHUFFLE_COST : parts)
    const workAfter = weight + reducedWeight * (SHUFFLE_COST + parts)
    if (workAfter > WORK_FRACTION_MAX * workBefore) return undefined
    return await ifDistributable(() => withFirst(copied(query), first, context))
  },
}

/** Whether the query reads all rows of a stored table, with text or lists. */
function isWide({ table, relation, columns, conditions }: TableOccurrence, query: Select): boolean {
  const isWhole = relation.kind === 'stored' && conditions.length === 0
  const texts = columns.filter(hasVariableSize)
  if (!isWhole || texts.length === 0 || !leavesOf(query.from_table).includes(table)) return false
  return bytesOf(relation, texts) > CODED_TEXT_BYTES * (rowsOf(relation) ?? 0)
}

/** Without a sort or an aggregate, tasks stop at a LIMIT, which a step that runs first cannot. */
function mayStopAtLimit(query: Select, { functions }: SelectRuleContext): boolean {
  return query.modifiers[0]?.type === 'LIMIT_MODIFIER' && !functions.isGrouped(query)
}

function rowWeightOf(tables: readonly TableOccurrence[]): number {
  return tables.reduce((sum, { relation, columns }) => {
    const texts = columns.filter(hasVariableSize)
    return texts.length === 0 ? sum : sum + weightOf(relation, texts) / Math.max(1, rowsOf(relation) ?? 1)
  }, NUMBERS_BYTES)
}

/** Estimates the rows of a join in which each row of the main table has at most one match in each other table. */
async function joinedRowsOf(
  main: TableOccurrence,
  tables: readonly TableOccurrence[],
  context: SelectRuleContext,
): Promise<number> {
  const { analysis, binder } = context
  let rows = rowsOf(main.relation)
  if (rows === undefined) return Infinity
  for (const table of tables) {
    if (table !== main && table.relation.kind === 'exchange') rows *= matchedFraction(table, context)
    else if (analysis.rows.linear.includes(table)) rows *= await selectivityOf(table, binder)
  }
  return rows
}

/** The fraction of the joined rows whose key is among those of an earlier result. */
function matchedFraction(result: TableOccurrence, { analysis }: SelectRuleContext): number {
  const keyCounts = analysis.links.flatMap(({ from, to }) => {
    if (from.occurrence !== result || !isOrigin(to) || !analysis.rows.linear.includes(to.occurrence))
      return []
    const { relation } = to.occurrence
    const values = valuesOf(relation, to.column)
    return values === Infinity ? [] : [Math.min(values, rowsOf(relation) ?? Infinity)]
  })
  return Math.min(1, ...keyCounts.map(keys => (rowsOf(result.relation) ?? keys) / keys))
}

/** Runs the join of these tables, and makes the query read its result. Mutates the tree. @throws NotDistributable */
async function withFirst(
  query: Select,
  tables: readonly TableOccurrence[],
  context: SelectRuleContext,
): Promise<Select> {
  const { analysis, binder, catalog } = context
  const own = readBy(query.from_table, tables)
  const written = [...leavesOf(query.from_table), ...joinsOf(query.from_table)].find(each => {
    const read = readBy(each, analysis.occurrences)
    return read.length === own.length && read.every(table => own.includes(table))
  })
  const part = written ?? (await joinedFirst(query, own, context))
  const inner = await stage(query, part, context)
  if (readBy(inner, tables).length < tables.length)
    throw new NotDistributable('a table that reduces the rows would come late')
  if (!haveSameTypes(await binder.describe(query), context.columns))
    throw new NotDistributable('a rewrite would change its types')
  const result = await runEarly(() => context.run(inner))
  catalog.results.add(result.table_name)
  replaceNode(part, { ...result, alias: part.alias })
  return query
}
