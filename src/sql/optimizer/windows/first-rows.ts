/**
 * Top-N per key. A row that is not among the first of its key in its own task is not among the first of all, so tasks
 * drop such rows before the shuffle. The first rows keep their ranks, because all rows before them stay.
 *
 * Before:
 *   SELECT id FROM t QUALIFY rank() OVER (PARTITION BY k ORDER BY ts) = 3
 * After:
 *   each task: SELECT id, k, ts FROM t QUALIFY rank() OVER (PARTITION BY k ORDER BY ts) <= 3
 *   by key:    SELECT id FROM those QUALIFY rank() OVER (PARTITION BY k ORDER BY ts) = 3
 */
import { maxOf } from '../../../base/arrays.ts'
import { DOUBLE, type TypedColumn } from '../../../rows/types/data-type.ts'
import { folded, identifier, nameList, renamed, withUniqueNames } from '../../duckdb/sql-text.ts'
import { windowsOf } from '../../parser/functions.ts'
import { bareName, nameParts, table } from '../../parser/nodes.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { copied, tablesIn, type Expression, type Select, type WindowCall } from '../../parser/tree.ts'
import { unfenced } from '../../planner/subqueries/inner-queries.ts'
import { hasBareNull } from '../../planner/null-columns.ts'
import {
  bucketsFor,
  byKey,
  exceedsTask,
  fitBytes,
  fitsOneMerge,
  hashCut,
} from '../../planner/planner-context.ts'
import { directionOf, planModifiers, resultModifiersOf } from '../../planner/result-modifiers.ts'
import { isHeavy } from '../../planner/sampled-ranges.ts'
import { originOf } from '../../planner/scope.ts'
import { weightOf, weightOfAll, type Exchange } from '../../planner/steps/relation.ts'
import { checkExchangeable } from '../../planner/steps/step-runner.ts'
import { allOf, hashOf, isPartitioned, keyText, type Step } from '../../planner/steps/step.ts'
import { boundsIn, isRanking } from '../../planner/rank-bounds.ts'
import type { OptimizerRule, SelectRuleContext } from '../optimizer-rule.ts'
import { resolveSelect } from '../resolve-select.ts'
import { firstRowCandidates } from './first-row-candidates.ts'
import { computeFirst, windowKeysOf, storedRangesOf } from './window-analysis.ts'

/** The largest fraction of the rows that a reduction may keep and still pay: before a shuffle, and where none is needed. */
const KEPT_MAX = { shuffled: 1 / 2, clustered: 1 / 20 } as const
/** The approximate size in memory of the rows whose keys are sampled. */
const SAMPLED_BYTES = 16 * 2 ** 20

interface FirstRows {
  /** FROM and WHERE of the query, with the keys of its windows as columns. */
  rows: Select
  /** The query over `rows`. */
  outer: Select
  /** A window of `outer`, and the largest value of it that QUALIFY accepts. */
  ranking: WindowCall
  max: number
}

export const firstRows: OptimizerRule = {
  name: 'first-rows',
  stage: 'select',
  async apply(query, context) {
    const first = await firstRowsOf(query, context)
    if (first === undefined) return undefined
    const source = sliceable(await context.plan(first.rows))
    const keys = first.ranking.partitions.map(key => columnOf(key, source))
    const kept = await keptFraction(source, keys, first.max, context)
    // A table in the order of its key is ranked where it is stored, so there is no shuffle to shrink.
    if (kept > KEPT_MAX.clustered && storedRangesOf(windowsOf(query)[0]!.partitions, context))
      return undefined
    const weight = weightOfAll(source.inputs)
    // The only task of a step cannot run in slices when it lacks memory, so its window must fit.
    const isReduced = kept <= KEPT_MAX.shuffled && (source.parts > 1 || !exceedsTask(weight, context))
    const buckets = bucketsFor(source.parts, weight, context)
    const relation = await context.runner.exchange(
      isReduced ? await reduced(source, first, context) : source,
      keys.length === 0 ? { by: 'nothing' } : hashCut(keys.map(keyText), buckets, context, false),
    )
    return await overShuffled(first.outer, relation, source.parts, context)
  },
}

/** Undefined unless the query keeps only the first rows of each key. @throws NotDistributable */
async function firstRowsOf(given: Select, context: SelectRuleContext): Promise<FirstRows | undefined> {
  const { binder, catalog, functions } = context
  if (given.qualify === null) return undefined
  // Its windows rank groups, of which a task has only parts.
  if (functions.isGrouped(given)) return undefined
  // Any other window needs the rows that would be dropped.
  if (!windowsOf(given).every(isRanking)) return undefined
  // The rule marks its own output as filtered.
  if (tablesIn(given.from_table).every(each => catalog.filtered.has(each.table_name))) return undefined
  const { query, meaningOf } = await resolveSelect(given, context)
  const outer = copied(query)
  const specOf = ({ partitions, orders }: WindowCall): string =>
    JSON.stringify([
      partitions.map(meaningOf),
      orders.map(each => meaningOf(each.expression) + directionOf(each)),
    ])
  const keys = windowsOf(outer).flatMap(windowKeysOf)
  // `OVER ()` numbers the rows in the order of the files, which a shuffle loses.
  if (keys.length === 0) return undefined
  // A ranking with other keys or another order would count the dropped rows.
  if (new Set(windowsOf(outer).map(specOf)).size > 1) return undefined
  const bounds = (await boundsIn(outer.qualify, context)).filter(({ value }) => isRanking(value))
  const [bound] = bounds.sort((a, b) => a.max - b.max)
  // QUALIFY puts no upper bound on a ranking.
  if (bound?.value.class !== 'WINDOW') return undefined
  const computed = keys.filter(key => !bareName(key) && !originOf(key, context.analysis.rows))
  const { from_table: from } = await computeFirst({ query: outer, meaningOf }, computed, context)
  const rows = from.type === 'SUBQUERY' ? unfenced(from.subquery.node) : undefined
  if (rows?.type !== 'SELECT_NODE') return undefined
  // An untyped NULL would become an INTEGER in the shuffle.
  if (hasBareNull(rows)) return undefined
  // The outer query may have lost a column, which must show before a step runs.
  if (!(await binder.binds(outer))) return undefined
  checkExchangeable(await binder.describe(rows))
  return { rows, outer, ranking: bound.value, max: bound.max }
}

/** @throws NotDistributable */
function columnOf(key: Expression, { columns }: Step): TypedColumn {
  const found = columns.find(({ name }) => folded(name) === folded(nameParts(key).at(-1)!))
  if (found === undefined) throw new NotDistributable('a key of its windows is not a column')
  return found
}

/**
 * Lets a task that lacks memory run in slices, by a hash of its rows. A scan that keeps its order has no such hash, but
 * here any part of the rows may be reduced alone.
 */
function sliceable(step: Step): Step {
  const [input, ...others] = step.inputs
  if (input?.isLinear !== true || input.hash !== undefined || others.some(isPartitioned)) return step
  return { ...step, inputs: [{ ...input, hash: hashOf([nameList(input.columns)]) }, ...others] }
}

/**
 * Estimates the fraction of the rows that tasks would keep. It samples keys, since a sample of rows would look unique.
 * Zero where that would cost more than a useless reduction: for joins and text files.
 *
 * If every tenth key is sampled, and tasks would keep 2,000 rows of those, then 10 × 2,000 of 100,000 rows stay: 0.2.
 */
async function keptFraction(
  source: Step,
  keys: readonly TypedColumn[],
  max: number,
  { runner }: SelectRuleContext,
): Promise<number> {
  const [input, other] = source.inputs
  const isText = input?.relation.kind === 'stored' && input.relation.columnFractions === undefined
  if (keys.length === 0 || other !== undefined || isText) return 0
  const stride = Math.ceil(weightOfAll(source.inputs) / SAMPLED_BYTES) || 1
  const hashes = `SELECT ${hashOf(keys.map(keyText))} AS h FROM ${renamed(source.sql, source.columns)}`
  const groups = `SELECT if(h % ${stride} = 0, h, NULL) AS sampled, count(*) AS n FROM (${hashes}) GROUP BY 1`
  const counts = await runner.rowsOf<{ kept: number; rows: number }>(
    {
      ...source,
      what: `a sample of the keys of ${source.what}`,
      sql: `SELECT sum(if(sampled IS NULL, 0, least(n, ${max})))::DOUBLE, sum(n)::DOUBLE FROM (${groups}) HAVING count(*) > 0`,
      columns: [
        { name: 'kept', type: DOUBLE },
        { name: 'rows', type: DOUBLE },
      ],
    },
    'sample',
  )
  if (counts === undefined || counts.length === 0) return 0
  return (
    (stride * counts.reduce((sum, { kept }) => sum + kept, 0)) /
    counts.reduce((sum, { rows }) => sum + rows, 0)
  )
}

/** The step, with the ranking and its bound applied to the rows of each task. */
async function reduced(
  source: Step,
  { outer, ranking, max }: FirstRows,
  { binder }: SelectRuleContext,
): Promise<Step> {
  const [order] = ranking.orders
  // A dense rank counts values, not rows.
  const candidates =
    order === undefined || (ranking.type === 'WINDOW_RANK_DENSE' && max > 1)
      ? source.sql
      : firstRowCandidates(source, {
          keys: ranking.partitions.map(key => columnOf(key, source)),
          sortColumn: columnOf(order.expression, source),
          isDescending: directionOf(order).startsWith('DESC'),
          count: max,
        })
  const rows = `(${candidates}) ${identifier(outer.from_table.alias)}(${nameList(source.columns)})`
  return {
    ...source,
    what: `each key's first rows of ${source.what}`,
    sql: `FROM ${rows} QUALIFY ${await binder.printExpression(ranking)} <= ${max}`,
  }
}

/** The last step, over the buckets as they are, or else a query over them for the other rules. */
async function overShuffled(
  outer: Select,
  relation: Exchange,
  parts: number,
  context: SelectRuleContext,
): Promise<Select | Step> {
  const { binder, catalog } = context
  const view = { name: await catalog.add(relation), columns: relation.columns }
  catalog.filtered.add(view.name)
  const query = { ...outer, from_table: { ...table(view.name), alias: outer.from_table.alias } }
  const isFew = fitsOneMerge(relation, context)
  // The tables of its subqueries must be planned too.
  if (tablesIn(query).length > 1) return query
  // One task would make all calls, which the rules for costly udfs may spread.
  if (isFew && binder.callsUdf(query)) return query
  if (!isFew && isUneven(relation, context)) return query
  const modifiers = await resultModifiersOf(query, binder)
  const body: Select = { ...query, select_list: [...query.select_list, ...modifiers.hidden], modifiers: [] }
  const step: Step = {
    ...(isFew
      ? { how: 'merge', parts: 1, inputs: [allOf(view, relation)] }
      : byKey([{ view, relation }], parts, context)),
    what: `each key's first rows`,
    sql: await binder.print(body),
    columns: withUniqueNames(await binder.describe(body)),
  }
  return await planModifiers(step, modifiers, context)
}

/**
 * A key may still be frequent if its rows tie, or if most other keys are unique. Take 800 MB in 8 buckets, the fullest with
 * 30 % of the rows. Its excess over the mean is 240 − 100 = 140 MB, which is over half the mean, and worth further steps.
 */
function isUneven(relation: Exchange, context: SelectRuleContext): boolean {
  const { cut, rows, columns, bucketRows = [] } = relation
  if (cut.by !== 'hash') return true
  const weight = weightOf(relation, columns)
  const mean = weight / cut.buckets
  const counts = bucketRows.map(([, count]) => count)
  const excess = (weight * maxOf(counts, 0)) / rows - mean
  return excess > fitBytes(context) / 2 || (excess > mean / 2 && isHeavy(excess, context))
}
