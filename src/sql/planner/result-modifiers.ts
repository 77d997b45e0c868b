import { DOUBLE, INTEGER, type TypedColumn } from '../../rows/types/data-type.ts'
import { folded, identifier, nameList, renamed, withUniqueNames } from '../duckdb/sql-text.ts'
import { PART_NUMBER } from '../../rdd/plan/fragment.ts'
import { hasLongRows, weightOf, weightOfAll, type Exchange } from './steps/relation.ts'
import { keyText, reading, ROWS, type Step } from './steps/step.ts'
import type { Binder } from '../parser/binding/binder.ts'
import { bareName, isOrderByAll, positionOf, signature } from '../parser/nodes.ts'
import { ownExpressions, type Expression, type Order, type Query } from '../parser/tree.ts'
import { NotDistributable } from '../parser/not-distributable.ts'
import {
  bucketsFor,
  byKey,
  exceedsTask,
  fitsOneMerge,
  hashCut,
  rescan,
  type PlannerContext,
} from './planner-context.ts'
import {
  boundedTerm,
  commonPrefixNote,
  partitionByRange,
  hasSortKey,
  isHeavy,
  sampleOf,
  sortKey,
  tieBreaker,
} from './sampled-ranges.ts'

/**
 * Plans the result modifiers: DISTINCT, ORDER BY and LIMIT. Each task applies them to its rows, and one task merges a small
 * remainder. A large one is shuffled: by hash for DISTINCT, and by ranges for ORDER BY.
 *
 *   SELECT id FROM t ORDER BY ts LIMIT 10 OFFSET 5
 *
 *   each task: SELECT id, ts AS o0 FROM t ORDER BY o0 LIMIT 15
 *   merge:     SELECT id FROM partial ORDER BY o0 LIMIT 10 OFFSET 5
 *
 *   SELECT id FROM t ORDER BY ts
 *
 *   shuffled by sampled ranges of o0: SELECT id, ts AS o0 FROM t
 *   each task, in the ranges' order:  SELECT id FROM range ORDER BY o0
 *
 * A weight is the estimated size of rows in memory.
 */

/** A query's DISTINCT, ORDER BY and LIMIT. */
export interface ResultModifiers {
  columns: TypedColumn[]
  /** ORDER BY and DISTINCT ON expressions that are not in the result. They are appended as extra columns. */
  hidden: Expression[]
  isDistinct: boolean
  /** Positions of the keys of DISTINCT ON. With them `isDistinct` is false. */
  distinctOn: number[]
  orders: { position: number; direction: string }[]
  limit: bigint | undefined
  offset: bigint
}

/** Below this size, sorting in one task is faster than an extra step, regardless of tuning. */
const SORT_BYTES_MIN = 32 * 1024
/** The greatest LIMIT that DuckDB takes. */
const LIMIT_MAX = 2n ** 63n - 1n

/** @throws NotDistributable */
export async function resultModifiersOf(query: Query, binder: Binder): Promise<ResultModifiers> {
  const named = await binder.describe(query)
  const modifiers: ResultModifiers = {
    columns: withUniqueNames(named),
    hidden: [],
    isDistinct: false,
    distinctOn: [],
    orders: [],
    limit: undefined,
    offset: 0n,
  }
  for (const modifier of query.modifiers) {
    if (modifier.type === 'DISTINCT_MODIFIER') {
      modifiers.distinctOn = modifier.distinct_on_targets.map(key =>
        keyPosition(key, query, named, modifiers),
      )
      modifiers.isDistinct = modifiers.distinctOn.length === 0
    } else if (modifier.type === 'ORDER_MODIFIER') {
      const { orders } = modifier
      modifiers.orders = isOrderByAll(orders)
        ? named.map((_, position) => ({ position, direction: directionOf(orders[0]!) }))
        : orders.map(order => ({
            position: keyPosition(order.expression, query, named, modifiers),
            direction: directionOf(order),
          }))
    } else if (modifier.type === 'LIMIT_MODIFIER') {
      modifiers.limit = await limitValueOf(modifier.limit, binder)
      modifiers.offset = (await limitValueOf(modifier.offset, binder)) ?? 0n
      // Each task keeps LIMIT plus OFFSET rows. No table has so many that this sum overflows.
      if ((modifiers.limit ?? 0n) + modifiers.offset > LIMIT_MAX) modifiers.limit = undefined
    } else {
      // No task knows the total that the percentage refers to.
      throw new NotDistributable('its LIMIT is a percentage')
    }
  }
  return modifiers
}

export function sortOrderOf({ type, null_order: nulls }: Order): {
  isDescending: boolean
  hasNullsFirst: boolean
} {
  return { isDescending: type.startsWith('DESC'), hasNullsFirst: nulls.endsWith('FIRST') }
}

export function directionOf(order: Order): string {
  const { isDescending, hasNullsFirst } = sortOrderOf(order)
  return `${isDescending ? 'DESC' : 'ASC'} NULLS ${hasNullsFirst ? 'FIRST' : 'LAST'}`
}

/**
 * The output column that a term of ORDER BY or DISTINCT ON names. It takes precedence over an input column.
 * @throws NotDistributable if several have the name
 */
export function outputPosition(term: Expression, columns: readonly TypedColumn[]): number | undefined {
  const name = folded(bareName(term) ?? '')
  const [first, second] = columns.flatMap((each, at) => (folded(each.name) === name ? [at] : []))
  if (second !== undefined) throw new NotDistributable(`it is ordered by ${name}, which it has twice`)
  return first
}

/** The column that a key of ORDER BY or DISTINCT ON means. It adds a hidden one if necessary. @throws NotDistributable */
function keyPosition(
  expression: Expression,
  query: Query,
  named: readonly TypedColumn[],
  { hidden, isDistinct }: ResultModifiers,
): number {
  const items = query.type === 'SELECT_NODE' ? query.select_list : []
  const position = outputPosition(expression, named) ?? positionOf(expression)
  if (position !== undefined) return position
  const isSame = (item: Expression): boolean => signature({ ...item, alias: '' }) === signature(expression)
  const same = items.findIndex(isSame)
  // After a star, the position of an item is not that of its column.
  if (same >= 0 && items.length === named.length) return same
  if (hidden.some(isSame)) return named.length + hidden.findIndex(isSame)
  const isStarOrPosition = ownExpressions(expression).some(
    each => each.class === 'STAR' || each.class === 'POSITIONAL_REFERENCE',
  )
  const isSetOperation = items.length === 0
  // A hidden column must be one item of a select list, and DISTINCT would compare it too.
  if (isStarOrPosition || isSetOperation || isDistinct)
    throw new NotDistributable('it is ordered by what is not in its result')
  return named.length + hidden.push({ ...expression, alias: `__o${hidden.length}` }) - 1
}

/** The value of a LIMIT or OFFSET. @throws NotDistributable */
export async function limitValueOf(amount: Expression | null, binder: Binder): Promise<bigint | undefined> {
  if (amount === null) return undefined
  const position = positionOf(amount)
  if (position !== undefined) return BigInt(position + 1)
  // The planner's DuckDB evaluates it, and that has no rows and never runs udfs.
  if (ownExpressions(amount).some(each => each.class === 'SUBQUERY'))
    throw new NotDistributable('its LIMIT is a query')
  if (binder.callsUdf(amount)) throw new NotDistributable('its LIMIT calls a udf')
  const [row] = await binder.database.rows<[bigint | null]>(
    `SELECT (${await binder.printExpression(amount)})::BIGINT`,
  )
  return row![0] ?? undefined
}

/**
 * Applies the modifiers to a step that returns the query's rows and the hidden columns.
 * @param isScan The step is an unfiltered scan, so running it again costs no more than reading its result.
 */
export async function planModifiers(
  body: Step,
  modifiers: ResultModifiers,
  planning: PlannerContext,
  isScan = false,
): Promise<Step> {
  const { columns, orders, limit, offset } = modifiers
  const isReducing = modifiers.isDistinct || modifiers.distinctOn.length > 0
  if (!isReducing && orders.length === 0 && limit === undefined && offset === 0n)
    return modifiers.hidden.length === 0 ? { ...body, columns } : withModifiersPerTask(body, modifiers)
  const { runner } = planning
  const weight = weightOfAll(body.inputs)
  // A LIMIT bounds the memory of a task, unless its rows are long.
  const isBounded = limit !== undefined && !body.inputs.some(hasLongRows)
  if (body.parts === 1 && (isBounded || !exceedsTask(weight, planning)))
    return withModifiersPerTask(body, modifiers)
  const perTask = { ...body, sql: partialText(renamed(body.sql, body.columns), body.columns, modifiers) }
  if (isReducing && !isBounded) return await planDistinct(perTask, modifiers, planning)
  const keys = orders.map(({ position, direction }) => ({ ...body.columns[position]!, direction }))
  const canDivideByRange = keys.length > 0 && keys.every(hasSortKey)
  // A DISTINCT that gets here has a LIMIT, which bounds the rows to merge.
  if (isReducing || !canDivideByRange)
    return merged(await runner.exchange(perTask, { by: 'nothing' }), modifiers)
  const sorted = async (source: Step): Promise<Step> => {
    const key = sortKey(keys.map(term => ({ ...term, text: boundedTerm(term) })))
    // No tie breaker with LIMIT: a retried task may pick other tied rows, and each range must keep its row count.
    const sample = await sampleOf(
      source,
      limit === undefined ? `${key} || ${tieBreaker(body.columns)}` : key,
      planning,
    )
    const { input, ranges } = await partitionByRange(ROWS, sample, planning)
    const sql = lastText(ROWS, body.columns, { ...modifiers, limit: undefined, offset: 0n })
    const step: Step = {
      how: 'by range',
      what: `ORDER BY${commonPrefixNote(sample, planning)}`,
      parts: ranges.length,
      sql,
      columns,
      inputs: [input],
    }
    return limit === undefined && offset === 0n ? step : await limited(step, modifiers, planning)
  }
  const isShort = limit !== undefined && limit + offset <= planning.tuning.mergeRows
  const mayBeLarge = !isShort && isLargeSort(weight, Infinity, planning)
  if (isScan && mayBeLarge && limit === undefined) return await sorted(perTask)
  const parts = await runner.exchange(perTask, { by: mayBeLarge ? 'part' : 'nothing' })
  // A top-N holds few rows at once, which is still too much if they are long.
  if (isShort && !hasLongRows({ relation: parts, columns: parts.columns })) return merged(parts, modifiers)
  const partsWeight = weightOf(parts, parts.columns)
  if (!(mayBeLarge ? isLargeSort(partsWeight, parts.rows, planning) : exceedsTask(partsWeight, planning)))
    return merged(parts, modifiers)
  return await sorted(rescan(parts, 'the rows to sort', planning, false))
}

/**
 * Counts the rows in each range of a sort, and gives each task its part of LIMIT and OFFSET. With three ranges of 100
 * rows, `LIMIT 120 OFFSET 150` becomes `LIMIT 0 OFFSET 100`, `LIMIT 50 OFFSET 50` and `LIMIT 70 OFFSET 0`.
 */
async function limited(
  sort: Step,
  { limit, offset }: ResultModifiers,
  { runner }: PlannerContext,
): Promise<Step> {
  const counts = await runner.rowsOf<{ part: number; rows: number }>(
    {
      ...sort,
      what: 'counts of the sorted rows',
      sql: `SELECT ${PART_NUMBER}::INTEGER, count(*)::DOUBLE FROM ${ROWS}`,
      columns: [
        { name: 'part', type: INTEGER },
        { name: 'rows', type: DOUBLE },
      ],
    },
    'row count',
  )
  // A dry run has no counts.
  if (counts === undefined) return sort
  const limits: bigint[] = []
  const offsets: bigint[] = []
  let before = 0n
  for (const { rows } of counts.toSorted((a, b) => a.part - b.part)) {
    const count = BigInt(rows)
    const within = (place: bigint): bigint =>
      place < before ? 0n : place - before > count ? count : place - before
    offsets.push(within(offset))
    limits.push((limit === undefined ? count : within(offset + limit)) - within(offset))
    before += count
  }
  const ofTask = (amounts: readonly bigint[]): string => `[${amounts.join(', ')}][${PART_NUMBER} + 1]`
  return { ...sort, sql: `${sort.sql} LIMIT ${ofTask(limits)} OFFSET ${ofTask(offsets)}` }
}

/** Valid only if the step has one task, or is range-partitioned in the ORDER BY order. */
export function withModifiersPerTask(body: Step, modifiers: ResultModifiers): Step {
  const sql = lastText(renamed(body.sql, body.columns), body.columns, modifiers)
  return { ...body, sql, columns: modifiers.columns }
}

function isLargeSort(weight: number, rows: number, planning: PlannerContext): boolean {
  return (
    exceedsTask(weight, planning) ||
    (isHeavy(weight, planning) && weight > SORT_BYTES_MIN && rows > planning.tuning.mergeRows)
  )
}

/**
 * DISTINCT [ON] whose result may be large.
 *
 *   SELECT DISTINCT k FROM t
 *
 *   each task, shuffled by k: SELECT DISTINCT k FROM t
 *   each task, or the merge:  SELECT DISTINCT k FROM bucket
 */
async function planDistinct(
  perTask: Step,
  modifiers: ResultModifiers,
  planning: PlannerContext,
): Promise<Step> {
  const { columns } = perTask
  const { isDistinct, distinctOn, orders } = modifiers
  const keys = isDistinct ? columns : distinctOn.map(position => columns[position]!)
  const buckets = bucketsFor(perTask.parts, weightOfAll(perTask.inputs), planning)
  // Without ORDER BY, DISTINCT ON takes the first row in file order, which unpartitioned small outputs would disturb.
  const cut = hashCut(keys.map(keyText), buckets, planning, isDistinct || orders.length > 0)
  const relation = await planning.runner.exchange(perTask, cut)
  if (fitsOneMerge(relation, planning)) return merged(relation, modifiers)
  const step = {
    ...byKey([{ view: { name: ROWS, columns }, relation }], perTask.parts, planning),
    what: isDistinct ? 'DISTINCT' : 'DISTINCT ON',
    sql: partialText(ROWS, columns, modifiers),
    columns,
  }
  return await planModifiers(step, { ...modifiers, isDistinct: false, distinctOn: [] }, planning)
}

function merged(parts: Exchange, modifiers: ResultModifiers): Step {
  const { columns, isDistinct, distinctOn, orders, limit, offset } = modifiers
  const isLimited = limit !== undefined || offset > 0n
  const what = [
    isDistinct && 'DISTINCT',
    distinctOn.length > 0 && 'DISTINCT ON',
    orders.length > 0 && 'ORDER BY',
    isLimited && 'LIMIT',
  ]
  const step = reading(parts, what.filter(Boolean).join(', '))
  if (isLimited || orders.length > 0) step.purpose = isLimited ? 'limit' : 'sort'
  return { ...step, sql: lastText(ROWS, parts.columns, modifiers), columns }
}

/** The per-task DISTINCT and top-N. @param all Includes the hidden columns. */
function partialText(from: string, all: readonly TypedColumn[], modifiers: ResultModifiers): string {
  const { distinctOn, orders, limit, offset } = modifiers
  const rows = `${selectText(all, modifiers)} * FROM ${from}`
  if (limit !== undefined) return `${rows}${orderText(all, orders)} LIMIT ${limit + offset}`
  if (distinctOn.length === 0) return rows
  return (
    rows +
    orderText(
      all,
      orders.filter(({ position }) => !distinctOn.includes(position)),
    )
  )
}

function lastText(from: string, all: readonly TypedColumn[], modifiers: ResultModifiers): string {
  const { columns, orders, limit, offset } = modifiers
  return (
    `${selectText(all, modifiers)} ${nameList(all.slice(0, columns.length))} FROM ${from}${orderText(all, orders)}` +
    (limit === undefined ? '' : ` LIMIT ${limit}`) +
    (offset === 0n ? '' : ` OFFSET ${offset}`)
  )
}

function selectText(all: readonly TypedColumn[], { isDistinct, distinctOn }: ResultModifiers): string {
  if (distinctOn.length > 0) return `SELECT DISTINCT ON (${nameList(distinctOn.map(at => all[at]!))})`
  return isDistinct ? 'SELECT DISTINCT' : 'SELECT'
}

function orderText(all: readonly TypedColumn[], orders: ResultModifiers['orders']): string {
  const terms = orders.map(({ position, direction }) => `${identifier(all[position]!.name)} ${direction}`)
  return terms.length === 0 ? '' : ` ORDER BY ${terms.join(', ')}`
}
