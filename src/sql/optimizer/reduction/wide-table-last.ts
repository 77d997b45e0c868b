/**
 * Joins a wide table after the other tables have reduced the rows, so that one task reads each of its rows, not all.
 *
 * Before:
 *   SELECT u.name, u.address, e.amount FROM events e JOIN users u ON u.id = e.user_id WHERE e.day = '2024-02-29'
 * After:
 *   SELECT u.name, u.address, j.amount
 *   FROM (SELECT user_id, amount FROM events WHERE day = '2024-02-29') j JOIN users u ON u.id = j.user_id
 *
 * Only the order of the joins changes, so no key need be unique. The wide table (users) then stays where it is stored,
 * and the few rows come to it. The main table (events) is the largest one whose rows can be divided among tasks. A weight
 * is an estimated size in memory.
 */
import { hasVariableSize } from '../../duckdb/exchange-types.ts'
import { leavesOf } from '../../parser/nodes.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { copied, replaceNode, type Select } from '../../parser/tree.ts'
import { haveSameTypes } from '../../planner/aggregates/aggregation.ts'
import { largest, partsOfTables } from '../../planner/planner-context.ts'
import { ScanPlanner, bytesRead } from '../../planner/scan-planner.ts'
import { isOrigin, type TableOccurrence } from '../../planner/scope.ts'
import { bytesOf, VALUE_BYTES, weightOf, weightOfAll } from '../../planner/steps/relation.ts'
import { SHUFFLE_COST } from '../../planner/steps/tuning.ts'
import { joinsOf } from '../from-columns.ts'
import { joinedFirst } from '../joins/join-order.ts'
import { estimatePartitioning, readBy } from '../joins/partitioning-estimate.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { runEarly } from '../run-early.ts'
import { stageSubtree } from '../staging.ts'
import { distinctValuesOf, rowsOf, selectivityOf } from './row-estimates.ts'

/** The assumed weight of a reduced row without its texts: a key and a few numbers. */
const NUMBERS_BYTES = 4 * VALUE_BYTES
/** Texts that take at most this many stored bytes for a row have few values, and cost no more than numbers. */
const CODED_TEXT_BYTES = 1
/** The rows are only estimated, so the new plan must promise at most this fraction of the work. */
const WORK_FRACTION_MAX = 1 / 2

interface JoinSizes {
  /** The number of tasks. */
  parts: number
  wideWeight: number
  /** The weight of the other tables' rows, once they are filtered and joined. */
  reducedWeight: number
  /** Without this rule, the wide table would be shuffled, and not broadcast. */
  isShuffled: boolean
}

export const wideTableLast: OptimizerRule = {
  name: 'wide-table-last',
  stage: 'select',
  async apply(query, context) {
    if (query.from_table.type !== 'JOIN') return undefined
    if (mayStopAtLimit(query, context)) return undefined
    // A udf in the first step would be called for rows that the join with the wide table drops.
    if (context.binder.callsUdf([query.from_table, query.where_clause])) return undefined
    const first = await tablesToJoinFirst(query, context)
    return first && (await withFirstJoinRun(copied(query), first, context))
  },
}

/** The main table, and those that it reaches without the wide one. Undefined unless joining them first pays. */
async function tablesToJoinFirst(
  query: Select,
  context: SelectRuleContext,
): Promise<TableOccurrence[] | undefined> {
  const { analysis, catalog, tuning } = context
  const { occurrences, graph, rows } = analysis
  // A subquery that aggregates the outer rows makes the whole query run in one task.
  if (analysis.hasOuterAggregate) return undefined
  const main = largest(rows.linear, bytesRead)
  // No side of a FULL join can be divided alone.
  if (main === undefined) return undefined
  // An earlier step has reduced these rows already, as in this rule's own output.
  if (catalog.results.has(main.name)) return undefined

  const candidates = occurrences.filter(each => each !== main && isWide(each, query) && graph.isKeyed(each))
  const wide = largest(candidates, each => weightOfAll([each]))
  if (wide === undefined) return undefined
  // The keys of a small table filter its scan, so only the rows that remain are broadcast.
  if (new ScanPlanner(analysis, context).hasReducer(wide)) return undefined
  const parts = partsOfTables(occurrences, context)
  const wideWeight = weightOfAll([wide])
  const repeatedWeight = (parts - 1) * wideWeight
  // The most that the rule could save is not worth another step.
  if (repeatedWeight <= tuning.broadcastBytes) return undefined
  const estimate = await estimatePartitioning(analysis, context)
  const isPartitioned = estimate?.partitioned.includes(wide) === true
  // A join by ranges of its key already reads each row once, where it is stored.
  if (isPartitioned && estimate.by === 'range') return undefined

  const reached = graph.reachedFrom([main], each => each !== undefined && each !== wide)
  const first = occurrences.filter(each => reached.has(each))
  const reducedWeight = (await joinedRowsOf(main, first, context)) * rowWeightOf(first)
  const isShuffled = isPartitioned && estimate.large.includes(wide)
  return savesEnoughWork({ parts, wideWeight, reducedWeight, isShuffled }) ? first : undefined
}

/**
 * Work is counted in bytes read, and a shuffled byte counts `SHUFFLE_COST` (3) times. Before, the wide table is read by
 * every task, or read once and shuffled. After, it is read once, and the reduced rows are written and read by every task.
 *
 * With 8 tasks, a wide table of 100 MB and reduced rows of 10 MB, the work after is 100 + 10 × (3 + 8) = 210 MB. That is
 * under half of a broadcast's 8 × 100 = 800 MB, but not of a shuffle's (1 + 3) × 100 = 400 MB.
 */
function savesEnoughWork({ parts, wideWeight, reducedWeight, isShuffled }: JoinSizes): boolean {
  const workBefore = wideWeight * (isShuffled ? 1 + SHUFFLE_COST : parts)
  const workAfter = wideWeight + reducedWeight * (SHUFFLE_COST + parts)
  return workAfter <= WORK_FRACTION_MAX * workBefore
}

/** Whether the outermost FROM reads all rows of a stored table, with text or lists that do not compress to a code. */
function isWide({ table, relation, columns, conditions }: TableOccurrence, query: Select): boolean {
  const isReadWhole = relation.kind === 'stored' && conditions.length === 0
  const isInOutermostFrom = leavesOf(query.from_table).includes(table)
  const texts = columns.filter(hasVariableSize)
  if (!isReadWhole || !isInOutermostFrom || texts.length === 0) return false
  return bytesOf(relation, texts) > CODED_TEXT_BYTES * (rowsOf(relation) ?? 0)
}

/** Without a sort or an aggregate, tasks stop at a LIMIT, which a step that runs first cannot. */
function mayStopAtLimit(query: Select, { functions }: SelectRuleContext): boolean {
  return query.modifiers[0]?.type === 'LIMIT_MODIFIER' && !functions.isGrouped(query)
}

/** The weight of one row of the join of these tables. */
function rowWeightOf(tables: readonly TableOccurrence[]): number {
  return tables.reduce((sum, { relation, columns }) => {
    const texts = columns.filter(hasVariableSize)
    return texts.length === 0 ? sum : sum + weightOf(relation, texts) / Math.max(1, rowsOf(relation) ?? 1)
  }, NUMBERS_BYTES)
}

/**
 * Estimates the rows of a join in which each row of the main table has at most one match in each other table. Of 8,000
 * events, a filter on one of 1,000 days leaves 8. Infinite for text files, whose rows are not counted in advance.
 */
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

/** The fraction of the joined rows whose key is among those of an earlier result: 1 / 20 for 50 rows and 1,000 keys. */
function matchedFraction(result: TableOccurrence, { analysis }: SelectRuleContext): number {
  const keyCounts = analysis.links.flatMap(({ from, to }) => {
    if (from.occurrence !== result || !isOrigin(to) || !analysis.rows.linear.includes(to.occurrence))
      return []
    const { relation } = to.occurrence
    const values = distinctValuesOf(relation, to.column)
    return values === Infinity ? [] : [Math.min(values, rowsOf(relation) ?? Infinity)]
  })
  return Math.min(1, ...keyCounts.map(keys => (rowsOf(result.relation) ?? keys) / keys))
}

/** Runs the join of these tables, and makes the query read its result. Mutates the tree. @throws NotDistributable */
async function withFirstJoinRun(
  query: Select,
  tables: readonly TableOccurrence[],
  context: SelectRuleContext,
): Promise<Select> {
  const { analysis, binder, catalog } = context
  const joined = readBy(query.from_table, tables)
  const asWritten = [...leavesOf(query.from_table), ...joinsOf(query.from_table)].find(subtree => {
    const read = readBy(subtree, analysis.occurrences)
    return read.length === joined.length && read.every(table => joined.includes(table))
  })
  const part = asWritten ?? (await joinedFirst(query, joined, context))
  const inner = await stageSubtree(query, part, context)
  if (readBy(inner, tables).length < tables.length)
    throw new NotDistributable('a table that reduces the rows would come late')
  if (!haveSameTypes(await binder.describe(query), context.columns))
    throw new NotDistributable('a rewrite would change its types')
  const result = await runEarly(() => context.run(inner))
  catalog.results.add(result.table_name)
  replaceNode(part, { ...result, alias: part.alias })
  return query
}
