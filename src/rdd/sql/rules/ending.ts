import { folded, identifier, nameList, renamed, withUniqueNames } from '../../duckdb/sql-text.ts'
import type { Column } from '../../plan/fragment.ts'
import { weightOf, weightOfAll, type Exchange } from '../steps/relation.ts'
import { allOf, keyText, type Step } from '../steps/step.ts'
import type { Binder } from '../syntax/binder.ts'
import { bareName, isOrderByAll, positionOf, signature } from '../syntax/nodes.ts'
import { ownExpressions, type Expression, type Order, type Query } from '../syntax/tree.ts'
import { Unproven } from '../syntax/unproven.ts'
import { bucketsFor, byKey, dealtOut, exceedsTask, hashCut, isFew, type Planning } from './planning.ts'
import { cutByRanges, hasSortKey, sampleOf, sortKey, tieBreaker } from './sampled-ranges.ts'

/** DISTINCT, ORDER BY and LIMIT of a query, apart from it. Each task does what it can of them, and one task the rest, if that fits in its memory. */
export interface Ending {
  columns: Column[]
  /** Expressions of ORDER BY that are not in the result. They travel behind its columns. */
  hidden: Expression[]
  isDistinct: boolean
  orders: { position: number; direction: string }[]
  limit: bigint | undefined
  offset: bigint
}

/** The result of the step before, as a merge calls it. */
const PARTS = '__parts'

/** @throws Unproven */
export async function endingOf(query: Query, binder: Binder): Promise<Ending> {
  const named = await binder.describe(query)
  const ending: Ending = {
    columns: withUniqueNames(named),
    hidden: [],
    isDistinct: false,
    orders: [],
    limit: undefined,
    offset: 0n,
  }
  for (const modifier of query.modifiers) {
    if (modifier.type === 'DISTINCT_MODIFIER') {
      if (modifier.distinct_on_targets.length > 0) throw new Unproven('it has DISTINCT ON')
      ending.isDistinct = true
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

/** In ORDER BY a name is first that of a result, and only then that of a table's column. */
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
  const same = items.findIndex(item => signature({ ...item, alias: '' }) === signature(expression))
  if (same >= 0 && items.length === named.length) return same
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
  const { columns, isDistinct, orders, limit, offset } = ending
  if (!isDistinct && orders.length === 0 && limit === undefined && offset === 0n) return { ...body, columns }
  const { runner } = planning
  const select = isDistinct ? 'SELECT DISTINCT' : 'SELECT'
  const terms = orders.map(
    ({ position, direction }) => `${identifier(body.columns[position]!.name)} ${direction}`,
  )
  const order = terms.length === 0 ? '' : ` ORDER BY ${terms.join(', ')}`
  const last = (from: string): string =>
    `${select} ${nameList(body.columns.slice(0, columns.length))} FROM ${from}${order}` +
    (limit === undefined ? '' : ` LIMIT ${limit}`) +
    (offset === 0n ? '' : ` OFFSET ${offset}`)
  const rows = renamed(body.sql, body.columns)
  const weight = weightOfAll(body.inputs)
  const isLarge = limit === undefined && exceedsTask(weight, planning)
  if (body.parts === 1 && !isLarge) return { ...body, sql: last(rows), columns }
  const each = {
    ...body,
    sql: `${select} * FROM ${rows}${limit === undefined ? '' : `${order} LIMIT ${limit + offset}`}`,
  }
  const view = { name: PARTS, columns: body.columns }
  const what = [
    isDistinct && 'DISTINCT',
    order && 'ORDER BY',
    (limit !== undefined || offset > 0n) && 'LIMIT',
  ]
    .filter(Boolean)
    .join(', ')
  const merged = (parts: Exchange): Step => ({
    how: 'merge',
    what,
    parts: 1,
    sql: last(PARTS),
    columns,
    inputs: [allOf(view, parts)],
  })
  if (isDistinct && limit === undefined) {
    const cut = hashCut(body.columns.map(keyText), bucketsFor(body.parts, weight, planning), planning, true)
    const relation = await runner.exchange(each, cut)
    if (isFew(relation, planning)) return merged(relation)
    const keyed = byKey([{ view, relation }], body.parts, planning)
    const distinct = { ...body, ...keyed, what: 'DISTINCT', sql: `${select} * FROM ${PARTS}` }
    return await ended(distinct, { ...ending, isDistinct: false }, planning)
  }
  const keys = orders.map(({ position, direction }) => ({ ...body.columns[position]!, direction }))
  if (limit !== undefined || offset > 0n || !keys.every(hasSortKey))
    return merged(await runner.exchange(each, { by: 'nothing' }))
  const sorted = async (source: Step): Promise<Step> => {
    const texts = keys.map(({ name, direction }) => ({ text: identifier(name), direction }))
    const sample = await sampleOf(source, `${sortKey(texts)} || ${tieBreaker(body.columns)}`, planning)
    const { input, ranges } = await cutByRanges(PARTS, sample, planning)
    return { how: 'by range', what, parts: ranges.length, sql: last(PARTS), columns, inputs: [input] }
  }
  if (isScan && isLarge) return await sorted(each)
  const parts = await runner.exchange(each, { by: isLarge ? 'part' : 'nothing' })
  if (!exceedsTask(weightOf(parts, parts.columns), planning)) return merged(parts)
  const dealt = dealtOut(view, parts, planning, false)
  return await sorted({
    ...each,
    how: 'in place',
    what: 'the rows to sort',
    parts: dealt.parts,
    sql: `FROM ${PARTS}`,
    inputs: [dealt.input],
  })
}
