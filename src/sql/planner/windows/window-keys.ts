import { weightOfAll } from '../steps/relation.ts'
import { conjuncts, isPlainStar, select, signature } from '../../parser/nodes.ts'
import type { Expression, Select, WindowCall } from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { directionOf } from '../result-modifiers.ts'
import { bytesRead } from '../scan-planner.ts'
import type { QueryAnalysis } from '../query-analysis.ts'
import { exceedsTask, largest, type PlannerContext } from '../planner-context.ts'
import { hasSortKey, isHeavy, sortKey, type SortTerm } from '../sampled-ranges.ts'
import { overOneTable, type TableOccurrence } from '../scope.ts'
import type { SharedWindowSpec } from './window-frames.ts'

/**
 * The keys of windows as expressions over the driving table, which is the one that is partitioned by them.
 *
 *   SELECT rank() OVER (PARTITION BY d.shop ORDER BY d.at) FROM (SELECT k AS shop, ts AS at FROM t) d
 *
 *   in the query: d.shop and d.at
 *   in the table: k and ts, by which t is shuffled
 */

export interface RangeKeys extends SharedWindowSpec {
  driving: TableOccurrence
  /** PARTITION BY, then ORDER BY, as the table names them. */
  terms: { overTable: Expression; direction: string }[]
  /** Sort keys of PARTITION BY and of ORDER BY: as the query names its columns, and as the table does. */
  inQuery: { partition: string; order: string }
  inTable: { partition: string; order: string }
}

/** @throws NotDistributable */
export async function rangeKeysOf(
  spec: SharedWindowSpec,
  query: Select,
  analysis: QueryAnalysis,
  { binder }: PlannerContext,
): Promise<RangeKeys> {
  const { partitions, orders } = spec
  const { rows } = analysis
  // Neighbours are picked among the table's rows, before a join could drop or repeat them.
  if (spec.kind === 'moving' && scannedBy(query, analysis) === undefined)
    throw new NotDistributable('its windows look at the neighbours of rows that are joined or computed')
  const expressions = [...partitions, ...orders.map(each => each.expression)]
  const directions = [...partitions.map(() => 'ASC NULLS LAST'), ...orders.map(directionOf)]
  const found = expressions.map(each => overOneTable(each, rows))
  const driving = expressions.length === 0 ? largest(rows.linear, bytesRead) : found[0]?.occurrence
  if (driving === undefined || found.some(each => each?.occurrence !== driving))
    throw new NotDistributable('the keys of its windows are not of one table')
  // Such as the right side of a LEFT JOIN: each task would add unmatched rows of its own.
  if (!rows.linear.includes(driving))
    throw new NotDistributable('the keys of its windows are of a table that cannot be divided')
  if (found.some(each => isComputed(each!)) && scannedBy(query, analysis) === undefined)
    throw new NotDistributable('a key of its windows may fail for rows that the query drops')
  const types = expressions.length === 0 ? [] : await binder.describe(select(expressions, query.from_table))
  if (!types.every(hasSortKey)) throw new NotDistributable('a key of its windows has no sort key')
  const sortKeysOf = async (some: readonly Expression[]): Promise<RangeKeys['inQuery']> => {
    const terms: SortTerm[] = []
    for (const [at, each] of some.entries())
      terms.push({
        text: await binder.printExpression(each),
        type: types[at]!.type,
        direction: directions[at]!,
      })
    return {
      partition: sortKey(terms.slice(0, partitions.length)),
      order: sortKey(terms.slice(partitions.length)),
    }
  }
  const terms = found.map((each, at) => ({ overTable: each!.overTable, direction: directions[at]! }))
  const inTable = await sortKeysOf(terms.map(({ overTable }) => overTable))
  return { ...spec, driving, terms, inQuery: await sortKeysOf(expressions), inTable }
}

/** Whether the key is an expression, which may raise an error, as a cast can. */
export function isComputed({ overTable }: { overTable: Expression }): boolean {
  return overTable.class !== 'COLUMN_REF'
}

/** The keys that all windows are partitioned by, of the largest table that has any. Undefined if there are none. */
export function commonKeysOf(
  windows: readonly WindowCall[],
  { rows }: QueryAnalysis,
): { driving: TableOccurrence; keys: { key: Expression; overTable: Expression }[] } | undefined {
  const [first = [], ...others] = windows.map(({ partitions }) =>
    partitions.flatMap(key => {
      const found = overOneTable(key, rows)
      return found !== undefined && rows.linear.includes(found.occurrence)
        ? [{ ...found, key, meaning: found.occurrence.name + signature(found.overTable) }]
        : []
    }),
  )
  const common = first.filter(({ meaning }) =>
    others.every(keys => keys.some(key => key.meaning === meaning)),
  )
  const driving = largest(
    common.map(({ occurrence }) => occurrence),
    bytesRead,
  )
  return driving && { driving, keys: common.filter(({ occurrence }) => occurrence === driving) }
}

/** The table whose rows FROM gives unchanged, if a scan of it can apply all of WHERE. */
export function scannedBy(
  { from_table: from, where_clause: where }: Select,
  { rows }: QueryAnalysis,
): TableOccurrence | undefined {
  const [only] = rows.linear
  const inner = from.type === 'SUBQUERY' ? from.subquery.node : undefined
  const isStarOfTable =
    inner?.type === 'SELECT_NODE' &&
    inner.from_table.type === 'BASE_TABLE' &&
    inner.where_clause === null &&
    inner.select_list.length === 1 &&
    inner.select_list.every(isPlainStar)
  const isScan =
    (from.type === 'BASE_TABLE' || isStarOfTable) &&
    conjuncts(where).every(conjunct => only?.conditions.some(each => each.conjunct === conjunct))
  return isScan ? only : undefined
}

/** Whether detecting skew is worth an extra scan. Parsing text again pays only if memory could run out. */
export function isWorthSampling(table: TableOccurrence, planning: PlannerContext): boolean {
  const isText = table.relation.kind === 'stored' && table.relation.columnFractions === undefined
  return (isText ? exceedsTask : isHeavy)(weightOfAll([table]), planning)
}
