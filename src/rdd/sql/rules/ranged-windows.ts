import { withUniqueNames } from '../../duckdb/sql-text.ts'
import { PART_NUMBER, type Column } from '../../plan/fragment.ts'
import { weightOfAll } from '../steps/relation.ts'
import { checkCarried } from '../steps/step-runner.ts'
import { allOf, type Input, type Step } from '../steps/step.ts'
import { windowsOf } from '../syntax/functions.ts'
import { bareName, select, signature } from '../syntax/nodes.ts'
import {
  ownExpressions,
  rewritten,
  tablesIn,
  type Expression,
  type Query,
  type Select,
} from '../syntax/tree.ts'
import { Unproven, unlessUnproven } from '../syntax/unproven.ts'
import { haveSameTypes } from './aggregation.ts'
import { directionOf } from './ending.ts'
import type { Extractor } from './extractor.ts'
import type { Facts } from './facts.ts'
import type { Placer } from './placement.ts'
import { exceedsTask, fitBytes, type Planning } from './planning.ts'
import { ABOVE_KEYS, cutByRanges, hasSortKey, sampleOf, sortKey, tieBreaker } from './sampled-ranges.ts'
import { overOneTable, type Occurrence } from './scope.ts'

/**
 * Windows whose partitions are too large for one task. Rows are cut by ranges of PARTITION BY and ORDER BY together. A first
 * step totals each range's piece of the partitions that cross a bound. Each task then computes the windows over its own range,
 * and adds the totals of the other pieces.
 */

/** A SELECT with windows, without aggregates and without an ending. */
export interface Windowed {
  body: Select
  columns: Column[]
  facts: Facts
  extractor: Extractor
  placer: Placer
}

interface Formula {
  /** The aggregate over one piece, and the one over these. */
  total: string
  merge: string
  /** Of the window over the task's own rows, `x`, and the merged totals `y`, which are NULL where there are none. */
  result: string
}

const COUNTED: Formula = { total: 'count', merge: 'sum', result: 'x + coalesce(y, 0)::BIGINT' }
const FORMULAS = new Map<string | undefined, Formula>([
  ['row_number', COUNTED],
  ['rank', COUNTED],
  ['count', COUNTED],
  ['sum', { total: 'sum', merge: 'sum', result: 'coalesce(x + y, x, y)' }],
  ['min', { total: 'min', merge: 'min', result: 'least(x, y)' }],
  ['max', { total: 'max', merge: 'max', result: 'greatest(x, y)' }],
])

/** Undefined where the partitions fit in tasks, or where a window has no formula. */
export async function rangedWindows(windowed: Windowed, planning: Planning): Promise<Step | undefined> {
  const { body, facts, extractor, placer } = windowed
  const { binder, runner } = planning
  if (!exceedsTask(weightOfAll(facts.rows.linear), planning)) return undefined
  const proof = await unlessUnproven(
    async () => {
      const keys = await keysOf(body, facts, planning)
      return { ...keys, ...(await queriesOf(windowed, keys.partition, planning)) }
    },
    () => undefined,
  )
  if (proof === undefined || !exceedsTask(weightOfAll([proof.driving]), planning)) return undefined
  const { driving, ownPartition, ownOrder, mayPartTies, totals, totalled, result } = proof
  const source = await extractor.scan(driving)
  const key = [ownPartition, ownOrder, ...(mayPartTies ? [tieBreaker(source.columns)] : [])].join(' || ')
  const sample = await sampleOf(source, key, planning, ownPartition)
  // A cut by hash needs no totals.
  if (proof.isPartitioned && sample.groupWeight <= fitBytes(planning)) return undefined
  extractor.adopt(driving, source)
  const { input, ranges } = await cutByRanges(driving.name, sample, planning)
  const placement = await placer.withOthers({
    how: 'by range',
    key: 'the order of its windows',
    parts: ranges.length,
    inputs: [input],
    isTogether: false,
  })
  const crossing = ranges.map(
    ({ from, to }, part) =>
      `${input.where?.[part] ?? 'true'} AND (${ownPartition} < ${from} OR ${ownPartition} || ${ABOVE_KEYS} > ${to})`,
  )
  const inputs = placement.inputs.map(each => (each === input ? { ...input, where: crossing } : each))
  const pieces = await runner.exchange(
    {
      ...placement,
      what: `totals of ${placement.what}`,
      sql: await binder.print(totals),
      columns: totalled.columns,
      inputs: inputs.filter(({ name }) => tablesIn(totals).some(each => each.table_name === name)),
    },
    { by: 'nothing' },
  )
  const others: Input = {
    ...allOf(totalled, pieces),
    where: ranges.map(({ from, to }) => `__key < ${to} AND __key || ${ABOVE_KEYS} > ${from}`),
  }
  const sql = await binder.print(result)
  return { ...placement, sql, columns: windowed.columns, inputs: [...placement.inputs, others] }
}

interface Keys {
  driving: Occurrence
  isPartitioned: boolean
  /** The sort key of PARTITION BY, as the query names its columns. */
  partition: string
  /** The sort keys of PARTITION BY and ORDER BY, as the table names them. */
  ownPartition: string
  ownOrder: string
  /** No window needs the rows together that tie in its order. */
  mayPartTies: boolean
}

/** All windows must have the same partitions and, unless they cover these whole, the same order. @throws Unproven */
async function keysOf(body: Select, { rows }: Facts, { binder }: Planning): Promise<Keys> {
  const windows = windowsOf(body)
  const running = windows.filter(each => !isOverAll(each))
  const partitions = windows[0]?.partitions ?? []
  const orders = running[0]?.orders ?? []
  const agree =
    windows.every(each => signature(each.partitions) === signature(partitions)) &&
    running.every(each => signature(each.orders) === signature(orders))
  // Without keys, row_number() follows the files.
  if (!agree || (partitions.length + orders.length === 0 && running.length > 0))
    throw new Unproven('its windows have no common order')
  const terms = [
    ...partitions.map(expression => ({ expression, direction: 'ASC NULLS LAST' })),
    ...orders.map(order => ({ expression: order.expression, direction: directionOf(order) })),
  ]
  const found = terms.map(({ expression }) => overOneTable(expression, rows))
  const driving = terms.length === 0 ? rows.linear[0] : found[0]?.occurrence
  if (
    driving === undefined ||
    !rows.linear.includes(driving) ||
    found.some(each => each?.occurrence !== driving)
  )
    throw new Unproven('the keys of its windows are not of one table')
  const types =
    terms.length === 0
      ? []
      : await binder.describe(
          select(
            terms.map(each => each.expression),
            body.from_table,
          ),
        )
  if (!types.every(hasSortKey)) throw new Unproven('a key of its windows has no sort key')
  const printed = (expressions: readonly Expression[]): Promise<{ text: string; direction: string }[]> =>
    Promise.all(
      expressions.map(async (each, at) => ({
        text: await binder.printExpression(each),
        direction: terms[at]!.direction,
      })),
    )
  const own = await printed(found.map(each => each!.own))
  return {
    driving,
    isPartitioned: partitions.length > 0,
    partition: sortKey(await printed(partitions)),
    ownPartition: sortKey(own.slice(0, partitions.length)),
    ownOrder: sortKey(own.slice(partitions.length)),
    mayPartTies: running.every(each => each.function_name === 'row_number'),
  }
}

/** Its frame is the whole partition. */
function isOverAll({ type, end, orders }: Expression): boolean {
  return (
    type === 'WINDOW_AGGREGATE' &&
    (end === 'UNBOUNDED_FOLLOWING' || (end === 'CURRENT_ROW_RANGE' && orders?.length === 0))
  )
}

/** @throws Unproven */
function formulaOf(window: Expression): Formula {
  const { function_name: name, children = [], start, end = '', arg_orders: argumentOrders = [] } = window
  const formula = FORMULAS.get(name)
  const isFromStart = start === 'UNBOUNDED_PRECEDING' && /^(?:CURRENT_ROW|UNBOUNDED)/.test(end)
  const isPlain =
    window.distinct !== true &&
    window.exclude_clause === 'NO_OTHER' &&
    argumentOrders.length === 0 &&
    children.length <= 1 &&
    // COLUMNS() makes several windows of one.
    !ownExpressions(window).some(each => each.class === 'STAR')
  if (formula === undefined || !isFromStart || !isPlain)
    throw new Unproven(`${name}() needs its whole partition`)
  return formula
}

/** The query that totals the pieces, the table of its result, and the query that reads this. @throws Unproven */
async function queriesOf(
  { body, columns }: Windowed,
  partition: string,
  { binder, catalog }: Planning,
): Promise<{ totals: Query; totalled: { name: string; columns: Column[] }; result: Select }> {
  const windows = windowsOf(body)
  const items = await Promise.all(
    windows.map(async (window, at) => {
      const { children: [argument] = [], filter_expr: filter = null } = window
      const of = argument === undefined ? '*' : await binder.printExpression(argument)
      const only = filter === null ? '' : ` FILTER (${await binder.printExpression(filter)})`
      return `${formulaOf(window).total}(${of})${only} AS __a${at}`
    }),
  )
  const head = await binder.parse(
    `SELECT ${partition} AS __key, ${PART_NUMBER}::INTEGER AS __part, ${items.join(', ')} GROUP BY 1`,
  )
  if (head?.type !== 'SELECT_NODE') throw new Unproven('its windows have no totals')
  const totals: Select = { ...head, from_table: body.from_table, where_clause: body.where_clause }
  const passed = withUniqueNames(await binder.describe(totals))
  checkCarried(passed)
  const name = await catalog.declare(passed)
  const results = new Map<Expression, Expression>()
  for (const [at, window] of windows.entries()) {
    const { merge, result } = formulaOf(window)
    const pieces = `${name} WHERE __part ${isOverAll(window) ? '<>' : '<'} ${PART_NUMBER}`
    // A correlated subquery would make DuckDB hold all rows once more.
    const lookup = `(SELECT map(list(__key), list(__all)) FROM (SELECT __key, ${merge}(__a${at}) AS __all FROM ${pieces} GROUP BY 1))`
    const parts = new Map([
      ['x', window],
      ['y', await binder.expression(`map_extract_value(${lookup}, ${partition})`)],
    ])
    results.set(
      window,
      rewritten(await binder.expression(result), each => parts.get(bareName(each) ?? '')),
    )
  }
  const result = rewritten({ select_list: body.select_list, qualify: body.qualify }, each =>
    results.get(each),
  )
  if (!haveSameTypes(await binder.describe({ ...body, ...result }), columns))
    throw new Unproven('its windows would change their types')
  return { totals, totalled: { name, columns: passed }, result: { ...body, ...result } }
}
