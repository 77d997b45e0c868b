import { isExchangeable } from '../../duckdb/exchange-types.ts'
import { resultsOf, windowsOf } from '../../parser/functions.ts'
import { argumentsOf, select } from '../../parser/nodes.ts'
import { ifDistributable } from '../../parser/not-distributable.ts'
import type { Expression } from '../../parser/tree.ts'
import type { Placement } from '../placement.ts'
import { bucketsFor, type PlannerContext } from '../planner-context.ts'
import { isSameOrigin, originOf, type ColumnOrigin, type Scope } from '../scope.ts'
import { amountOf, keptToBreakEven } from '../steps/cost-model.ts'
import { countOf, peersHolding } from '../steps/locality.ts'
import { weightOf, type StoredTable } from '../steps/relation.ts'
import { hashOf, keyText, type Step, type View } from '../steps/step.ts'
import { bindPhases, planMerge, type Aggregation } from './aggregation.ts'
import { groupedScanOf, hasManyGroups, isWorthSample, valuesMaxOf, type GroupedScan } from './key-sample.ts'

/**
 * Divides many groups among tasks by a filter instead of a shuffle. Each task scans the whole table where it is stored, and
 * keeps the rows whose keys have its hash. Few groups with many DISTINCT values are divided by those values.
 *
 *   SELECT k, count(*) FROM t GROUP BY k
 *
 *   task 1 of 3: SELECT k, count(*) FROM (FROM t WHERE hash(k) % 3 = 1) GROUP BY k
 *
 * Only plain columns are hashed. They have the same value in every task and attempt, and cannot fail.
 */

/** An expression of the query that is a column of its table. */
interface PlainKey extends ColumnOrigin {
  expression: Expression
}

/** The tasks that each scan all rows. */
interface Readers {
  /** One for each task. Empty without a mesh. */
  peers: string[]
  tasks: number
  /** The filter wins if partial aggregation would keep more than this fraction of the rows. */
  keptMin: number
}

export type FilteredGroups =
  /** Each group is in one of its tasks. */
  | { by: 'keys'; placement: Placement }
  /** The step that merges the groups. */
  | { by: 'values'; step: Step }
  /** A sample has shown that partial aggregation is the faster way. */
  | { by: 'nothing' }

/**
 * Undefined if the filter does not apply, or cannot pay. May run a sample.
 * @param keepsOrder Some aggregate needs all rows of its group.
 */
export async function planFilteredGroups(
  aggregation: Aggregation,
  { scope, keepsOrder }: { scope: Scope; keepsOrder: boolean },
  planning: PlannerContext,
): Promise<FilteredGroups | undefined> {
  const { query, columns, grouping, placement } = aggregation
  const { binder, tuning } = planning
  const scan = groupedScanOf(placement)
  if (scan === undefined) return undefined
  // A window needs all groups.
  if (windowsOf(query).length > 0) return undefined
  // A udf in WHERE would be called in every task.
  if (binder.callsUdf(query)) return undefined
  const readers = readersOf(scan, planning)
  if (readers === undefined) return undefined
  const keys = plainKeys(grouping.commonKeys, scope)
  const value = distinctValueOf(aggregation, scope, planning)
  const values = value === undefined ? [] : [value]
  const groupsMin = (readers.keptMin * amountOf(scan).rows) / scan.parts
  const mayBeMany = (some: readonly PlainKey[]): boolean =>
    some.length > 0 && valuesMaxOf(scan.relation, columnsOf(some)) >= groupsMin
  // A value would be counted once for each group of the first phase that a grouping set combines.
  const mayMerge = !keepsOrder && grouping.sets.length <= 1
  const spread = [keys, mayMerge ? values : []].find(mayBeMany)
  // The footers rule out enough groups, so no sample is needed.
  if (spread === undefined) return undefined
  const filtered = filteredBy(spread, scan, readers, planning)
  const phases =
    spread === keys
      ? undefined
      : await ifDistributable(() => bindPhases(aggregation, filtered.inputs, 'distinct groups', planning))
  if (spread !== keys && phases === undefined) return undefined
  if (tuning.groupsByFilter !== true) {
    const items = [...new Set([...spread, ...keys, ...values])].map(({ expression }, at) => ({
      ...expression,
      alias: `__k${at}`,
    }))
    const where = grouping.withoutAliases(query.where_clause)
    const sql = await binder.print({ ...select(items, query.from_table), where_clause: where })
    const names = items.map(({ alias }) => alias)
    const sample = { sql, names, spread: names.slice(0, spread.length), tasks: readers.tasks, groupsMin }
    if (!(await hasManyGroups(scan, sample, planning))) return { by: 'nothing' }
  }
  if (phases === undefined) return { by: 'keys', placement: { ...filtered, isTogether: true } }
  return { by: 'values', step: await planMerge(columns, [{ placement: filtered }], phases, planning) }
}

/** Undefined if a shuffle would be faster however many groups there are. */
function readersOf(scan: GroupedScan, planning: PlannerContext): Readers | undefined {
  const { tuning, workers } = planning
  const { relation, columns, parts } = scan
  if (tuning.groupsByFilter === true)
    return parts < 2
      ? undefined
      : { peers: peersHolding(new Map(), parts, workers), tasks: parts, keptMin: 0 }
  if (tuning.groupsByFilter === false || !isWorthSample(scan)) return undefined
  // The holders decide the number of tasks below, which the caller has fixed.
  if (tuning.parts !== undefined) return undefined
  const holders = new Map([...workers].filter(([peer]) => holdsAll(peer, relation)))
  const atOnce = Math.min(countOf(holders), parts)
  // Each task would have to fetch rows, only to drop most of them.
  if (atOnce === 0) return undefined
  // The groups of a task must fit into its memory, even if that takes several rounds of scans.
  const rounds = Math.ceil(bucketsFor(atOnce, weightOf(relation, columns), planning) / atOnce)
  const tasks = rounds * atOnce
  const amount = amountOf(scan)
  // Partial groups that one task merges are not shuffled.
  const keptMin = Math.max(
    keptToBreakEven(amount, { atOnce, rounds }, parts, planning),
    tuning.mergeRows / amount.rows,
  )
  const neverPays = keptMin > 1
  if (tasks < 2 || neverPays) return undefined
  return { peers: peersHolding(new Map(), tasks, holders), tasks, keptMin }
}

function holdsAll(peer: string, { splits }: StoredTable): boolean {
  return splits.every(({ holders }) => holders.includes(peer))
}

function plainKeys(expressions: readonly Expression[], scope: Scope): PlainKey[] {
  return expressions.flatMap(expression => {
    const origin = originOf(expression, scope)
    return origin !== undefined && isExchangeable(origin.column.type) ? [{ ...origin, expression }] : []
  })
}

/** The column that is the only argument of all DISTINCT aggregates. A hash of it would scatter the values of another. */
function distinctValueOf(
  { query }: Aggregation,
  scope: Scope,
  { functions }: PlannerContext,
): PlainKey | undefined {
  const calls = functions.aggregatesIn(resultsOf(query)).filter(call => call.distinct)
  const operands = calls.flatMap(argumentsOf)
  const [first, ...others] = plainKeys(operands, scope)
  const isOnly =
    first !== undefined &&
    operands.length === calls.length &&
    others.filter(other => isSameOrigin(other, first)).length === calls.length - 1
  return isOnly ? first : undefined
}

function columnsOf(keys: readonly PlainKey[]): View['columns'] {
  return [...new Set(keys.map(({ column }) => column))]
}

function filteredBy(
  keys: readonly PlainKey[],
  { what, name, columns, relation }: GroupedScan,
  { peers, tasks }: Readers,
  { workers }: PlannerContext,
): Placement {
  const hashed = columnsOf(keys)
  const hash = hashOf(hashed.map(keyText))
  const where = Array.from({ length: tasks }, (_, task) => `${hash} % ${tasks} = ${task}`)
  const splits = where.map(() => relation.splits)
  return {
    how: 'by key',
    what: `${what} by ${hashed.map(each => each.name).join(', ')}, without a shuffle`,
    parts: tasks,
    inputs: [{ name, columns, relation, splits, where, hash, ...(workers.overNetwork && { peers }) }],
    isTogether: false,
  }
}
