import { folded, identifier, nameList, renamed, withUniqueNames } from '../duckdb/sql-text.ts'
import { PART_NUMBER, type Column } from '../../rdd/plan/fragment.ts'
import { weightOf, weightOfAll, type Exchange } from './steps/relation.ts'
import { allOf, keyText, type Step } from './steps/step.ts'
import type { Binder } from '../parser/binder.ts'
import { bareName, isOrderByAll, positionOf, signature } from '../parser/nodes.ts'
import { ownExpressions, type Expression, type Order, type Query } from '../parser/tree.ts'
import { Unproven } from '../parser/unproven.ts'
import { bucketsFor, byKey, dealtOut, exceedsTask, hashCut, isFew, type Planning } from './planning.ts'
import { cutByRanges, hasSortKey, isHeavy, sampleOf, sortKey, tieBreaker } from './sampled-ranges.ts'

/** DISTINCT, ORDER BY and LIMIT of a query, apart from it. Each task does what it can of them, and one task the rest, if that is little. */
export interface Ending {
  columns: Column[]
  /** Expressions of ORDER BY and DISTINCT ON that are not in the result. They travel behind its columns. */
  hidden: Expression[]
  isDistinct: boolean
  /** Positions of the keys of DISTINCT ON. With them `isDistinct` is false. */
  distinctOn: number[]
  orders: { position: number; direction: string }[]
  limit: bigint | undefined
  offset: bigint
}

/** The result of the step before, as a merge calls it. */
const PARTS = '__parts'

/** One task sorts rows of this weight in less time than another step takes, whatever the thresholds are. */
const SORT_BYTES_MIN = 32 * 1024

/** @throws Unproven */
export async function endingOf(query: Query, binder: Binder): Promise<Ending> {
  const named = await binder.describe(query)
  const ending: Ending = {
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
      ending.distinctOn = modifier.distinct_on_targets.map(key => placeOf(key, query, named, ending))
      ending.isDistinct = ending.distinctOn.length === 0
    } else if (modifier.type === 'ORDER_MODIFIER') {
      const { orders } = modifier
      ending.orders = isOrderByAll(orders)
        ? named.map((_, position) => ({ position, direction: directionOf(orders[0]!) }))
        : orders.map(order => ({
            position: placeOf(order.expression, query, named, ending),
            direction: directionOf(order),
          }))
    } else if (modifier.type === 'LIMIT_MODIFIER') {
      ending.limit = await amountOf(modifier.limit, binder)
      ending.offset = (await amountOf(modifier.offset, binder)) ?? 0n
    } else throw new Unproven('its LIMIT is a percentage')
  }
  return ending
}

export function directionOf({ type, null_order: nulls }: Order): string {
  return (
    (type.startsWith('DESC') ? 'DESC' : 'ASC') + (nulls.endsWith('FIRST') ? ' NULLS FIRST' : ' NULLS LAST')
  )
}

/** In ORDER BY and DISTINCT ON a name is first that of a result, and only then that of a table's column. */
function placeOf(
  expression: Expression,
  query: Query,
  named: readonly Column[],
  { hidden, isDistinct }: Ending,
): number {
  const items = query.type === 'SELECT_NODE' ? query.select_list : []
  const name = folded(bareName(expression) ?? '')
  const [first, second] = named.flatMap((each, index) => (folded(each.name) === name ? [index] : []))
  if (second !== undefined) throw new Unproven(`it is ordered by ${name}, which it has twice`)
  const position = positionOf(expression) ?? first
  if (position !== undefined) return position
  const isSame = (item: Expression): boolean => signature({ ...item, alias: '' }) === signature(expression)
  const same = items.findIndex(isSame)
  if (same >= 0 && items.length === named.length) return same
  if (hidden.some(isSame)) return named.length + hidden.findIndex(isSame)
  const isOdd = ownExpressions(expression).some(
    each => each.class === 'STAR' || each.class === 'POSITIONAL_REFERENCE',
  )
  if (isDistinct || isOdd || items.length === 0)
    throw new Unproven('it is ordered by what is not in its result')
  return named.length + hidden.push({ ...expression, alias: `__o${hidden.length}` }) - 1
}

async function amountOf(amount: Expression | null, binder: Binder): Promise<bigint | undefined> {
  if (amount === null) return undefined
  const position = positionOf(amount)
  if (position !== undefined) return BigInt(position + 1)
  if (ownExpressions(amount).some(each => each.class === 'SUBQUERY'))
    throw new Unproven('its LIMIT is a query')
  const [row] = await binder.database.rows<[bigint | null]>(
    `SELECT (${await binder.printExpression(amount)})::BIGINT`,
  )
  return row![0] ?? undefined
}

/**
 * Ends a step whose rows are those of the query, with the hidden columns.
 * @param isScan It passes on each row of one table, so it costs no more to run it again than to read its result.
 */
export async function ended(body: Step, ending: Ending, planning: Planning, isScan = false): Promise<Step> {
  const { columns, orders, limit, offset } = ending
  const isReducing = ending.isDistinct || ending.distinctOn.length > 0
  if (!isReducing && orders.length === 0 && limit === undefined && offset === 0n)
    return ending.hidden.length === 0 ? { ...body, columns } : endedInEachTask(body, ending)
  const { runner } = planning
  const weight = weightOfAll(body.inputs)
  if (body.parts === 1 && (limit !== undefined || !exceedsTask(weight, planning)))
    return endedInEachTask(body, ending)
  const each = { ...body, sql: partialText(renamed(body.sql, body.columns), body.columns, ending) }
  if (isReducing && limit === undefined) return await reduced(each, ending, planning)
  const keys = orders.map(({ position, direction }) => ({ ...body.columns[position]!, direction }))
  const isShort = limit !== undefined && limit + offset <= planning.tuning.mergeRows
  if (isShort || isReducing || keys.length === 0 || !keys.every(hasSortKey))
    return merged(await runner.exchange(each, { by: 'nothing' }), ending)
  const sorted = async (source: Step): Promise<Step> => {
    const key = sortKey(keys.map(term => ({ ...term, text: identifier(term.name) })))
    // A task that runs again may keep other rows of those that tie at its LIMIT. Each range must keep its count.
    const sample = await sampleOf(
      source,
      limit === undefined ? `${key} || ${tieBreaker(body.columns)}` : key,
      planning,
    )
    const { input, ranges } = await cutByRanges(PARTS, sample, planning)
    const sql = lastText(PARTS, body.columns, { ...ending, limit: undefined, offset: 0n })
    const step: Step = {
      how: 'by range',
      what: 'ORDER BY',
      parts: ranges.length,
      sql,
      columns,
      inputs: [input],
    }
    return limit === undefined && offset === 0n ? step : await limited(step, ending, planning)
  }
  const mayBeLarge = isLargeSort(weight, Infinity, planning)
  if (isScan && mayBeLarge && limit === undefined) return await sorted(each)
  const parts = await runner.exchange(each, { by: mayBeLarge ? 'part' : 'nothing' })
  const partsWeight = weightOf(parts, parts.columns)
  if (!(mayBeLarge ? isLargeSort(partsWeight, parts.rows, planning) : exceedsTask(partsWeight, planning)))
    return merged(parts, ending)
  const dealt = dealtOut({ name: PARTS, columns: body.columns }, parts, planning, false)
  return await sorted({
    ...each,
    how: 'in place',
    what: 'the rows to sort',
    parts: dealt.parts,
    sql: `FROM ${PARTS}`,
    inputs: [dealt.input],
  })
}

/** Counts the rows in each range of a sort, and gives each task its part of LIMIT and OFFSET. */
async function limited(sort: Step, { limit, offset }: Ending, { runner }: Planning): Promise<Step> {
  const counts = await runner.rowsOf<{ part: number; rows: number }>({
    ...sort,
    what: 'counts of the sorted rows',
    sql: `SELECT ${PART_NUMBER}::INTEGER, count(*)::DOUBLE FROM ${PARTS}`,
    columns: [
      { name: 'part', type: 'INTEGER' },
      { name: 'rows', type: 'DOUBLE' },
    ],
  })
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
  const own = (amounts: readonly bigint[]): string => `[${amounts.join(', ')}][${PART_NUMBER} + 1]`
  return { ...sort, sql: `${sort.sql} LIMIT ${own(limits)} OFFSET ${own(offsets)}` }
}

/** For a step of one task, or one whose tasks have ranges of the ending's order. */
export function endedInEachTask(body: Step, ending: Ending): Step {
  const sql = lastText(renamed(body.sql, body.columns), body.columns, ending)
  return { ...body, sql, columns: ending.columns }
}

function isLargeSort(weight: number, rows: number, planning: Planning): boolean {
  return (
    exceedsTask(weight, planning) ||
    (isHeavy(weight, planning) && weight > SORT_BYTES_MIN && rows > planning.tuning.mergeRows)
  )
}

/** DISTINCT [ON] without LIMIT: what each task leaves is shuffled by the keys, and reduced again. */
async function reduced(each: Step, ending: Ending, planning: Planning): Promise<Step> {
  const { columns } = each
  const { isDistinct, distinctOn, orders } = ending
  const keys = isDistinct ? columns : distinctOn.map(position => columns[position]!)
  const buckets = bucketsFor(each.parts, weightOfAll(each.inputs), planning)
  // Without ORDER BY, DISTINCT ON takes the first row of the files. Rows left uncut would lose their place in that order.
  const cut = hashCut(keys.map(keyText), buckets, planning, isDistinct || orders.length > 0)
  const relation = await planning.runner.exchange(each, cut)
  if (isFew(relation, planning)) return merged(relation, ending)
  const step = {
    ...byKey([{ view: { name: PARTS, columns }, relation }], each.parts, planning),
    what: isDistinct ? 'DISTINCT' : 'DISTINCT ON',
    sql: partialText(PARTS, columns, ending),
    columns,
  }
  return await ended(step, { ...ending, isDistinct: false, distinctOn: [] }, planning)
}

function merged(parts: Exchange, ending: Ending): Step {
  const { columns, isDistinct, distinctOn, orders, limit, offset } = ending
  const what = [
    isDistinct && 'DISTINCT',
    distinctOn.length > 0 && 'DISTINCT ON',
    orders.length > 0 && 'ORDER BY',
    (limit !== undefined || offset > 0n) && 'LIMIT',
  ]
  return {
    how: 'merge',
    what: what.filter(Boolean).join(', '),
    parts: 1,
    sql: lastText(PARTS, parts.columns, ending),
    columns,
    inputs: [allOf({ name: PARTS, columns: parts.columns }, parts)],
  }
}

/** Leaves out rows that cannot be in the result, whatever other tasks have. @param all With the hidden columns. */
function partialText(from: string, all: readonly Column[], ending: Ending): string {
  const { distinctOn, orders, limit, offset } = ending
  const rows = `${selectText(all, ending)} * FROM ${from}`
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

function lastText(from: string, all: readonly Column[], ending: Ending): string {
  const { columns, orders, limit, offset } = ending
  return (
    `${selectText(all, ending)} ${nameList(all.slice(0, columns.length))} FROM ${from}${orderText(all, orders)}` +
    (limit === undefined ? '' : ` LIMIT ${limit}`) +
    (offset === 0n ? '' : ` OFFSET ${offset}`)
  )
}

function selectText(all: readonly Column[], { isDistinct, distinctOn }: Ending): string {
  if (distinctOn.length > 0) return `SELECT DISTINCT ON (${nameList(distinctOn.map(at => all[at]!))})`
  return isDistinct ? 'SELECT DISTINCT' : 'SELECT'
}

function orderText(all: readonly Column[], orders: Ending['orders']): string {
  const terms = orders.map(({ position, direction }) => `${identifier(all[position]!.name)} ${direction}`)
  return terms.length === 0 ? '' : ` ORDER BY ${terms.join(', ')}`
}
