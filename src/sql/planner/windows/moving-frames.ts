import { BLOB, BOOLEAN, INTEGER, type TypedColumn } from '../../../rows/types/data-type.ts'
import { nameList } from '../../duckdb/sql-text.ts'
import { PART_NUMBER } from '../../../rdd/plan/fragment.ts'
import type { View } from '../steps/step.ts'
import { windowsOf } from '../../parser/functions.ts'
import { bareName } from '../../parser/nodes.ts'
import { copied, rewritten, type Select } from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import type { QueryAnalysis } from '../query-analysis.ts'
import type { PlannerContext } from '../planner-context.ts'
import { tieBreaker } from '../sampled-ranges.ts'
import { isOrigin } from '../scope.ts'
import { reachOf } from './window-frames.ts'
import type { RangeKeys } from './window-keys.ts'

/**
 * Halo exchange for lag, lead and small ROWS frames over range-partitioned rows. A first step collects the edge rows of
 * each range. Each task evaluates the windows over its own rows plus the nearest edge rows, then drops the latter.
 *
 *   SELECT id, lag(x) OVER (ORDER BY ts) FROM t
 *
 *   edges:     (FROM own ORDER BY ts LIMIT 1) UNION ALL (FROM own ORDER BY ts DESC LIMIT 1), with the task's number
 *   each task: WITH t AS (FROM own UNION ALL <the last edge before it> UNION ALL <the first edge after it>)
 *              SELECT id, lag(x) OVER (ORDER BY ts, hash(id, ts, x)) FROM t QUALIFY <the row is between its own edges>
 */

/** The view of a task's own range, in both steps. */
export const OWN_ROWS = '__own'

export interface MovingFrames {
  /** SQL for the first and last rows of a range. */
  edges: string
  /** The rows of `edges`, as `result` reads them. */
  view: View
  /** It shares the FROM and WHERE of the body. */
  result: Select
  /** A WITH clause that defines the table that `result` reads. */
  prefix: string
}

/**
 * @param body The SELECT, without DISTINCT, ORDER BY and LIMIT.
 * @param columns The table's columns in the shuffle.
 * @throws NotDistributable
 */
export async function movingFrames(
  body: Select,
  { driving, inQuery, inTable }: RangeKeys,
  columns: readonly TypedColumn[],
  { rows }: QueryAnalysis,
  { binder, catalog }: PlannerContext,
): Promise<MovingFrames> {
  const reach = Math.max(1, ...windowsOf(body).map(each => reachOf(each)!))
  const view = {
    name: catalog.freshName('edges'),
    columns: [
      ...columns,
      { name: '__edge_key', type: BLOB },
      { name: '__edge_part', type: INTEGER },
      { name: '__is_last', type: BOOLEAN },
    ],
  }
  // It would collide with the columns that edge rows gain.
  if (columns.some(({ name }) => /^__(?:edge_|is_last)/i.test(name)))
    throw new NotDistributable('a column has a reserved name')
  await binder.declare(view.name, view.columns)
  const names = nameList(columns)
  const key = `${inTable.partition} || ${inTable.order} || ${tieBreaker(columns)}`
  const edge = (isLast: boolean): string =>
    `(SELECT ${names}, ${key} AS __edge_key, ${PART_NUMBER}::INTEGER, ${isLast} FROM ${OWN_ROWS} ` +
    `ORDER BY __edge_key ${isLast ? 'DESC' : 'ASC'} LIMIT ${reach})`
  const nearest = (isBefore: boolean): string =>
    `(SELECT ${names} FROM ${view.name} WHERE __is_last = ${isBefore} AND __edge_part ${isBefore ? '<' : '>'} ${PART_NUMBER} ` +
    `ORDER BY __edge_key ${isBefore ? 'DESC' : 'ASC'} LIMIT ${reach})`

  // The query may have other names for the columns, and needs one for each to compute the same hash of a row.
  const visible = columns.map(column => {
    const found = [...rows.leaves[0]!.columns].find(
      ([, each]) => isOrigin(each) && each.column.name === column.name,
    )
    if (found === undefined) throw new NotDistributable('a column of its table has no name')
    return { ...column, name: found[0] }
  })
  // Neighbours must agree on the order of rows that tie.
  const tie = await binder.expression(`hash(${nameList(visible)})`)
  const results = copied({ select_list: body.select_list, qualify: body.qualify })
  for (const window of windowsOf({ ...body, ...results }))
    window.orders = [
      ...window.orders,
      { type: 'ORDER_DEFAULT', null_order: 'ORDER_DEFAULT', expression: tie },
    ]
  const bound = (which: string): string =>
    `(SELECT ${which}(__edge_key) FROM ${view.name} WHERE __edge_part = ${PART_NUMBER})`
  const isOwn = `${inQuery.partition} || ${inQuery.order} || ${tieBreaker(visible)} BETWEEN ${bound('min')} AND ${bound('max')}`
  const { qualify } = results
  const guard = await binder.expression(
    `CASE WHEN ${isOwn} THEN ${qualify === null ? 'true' : '__qualify'} END`,
  )
  return {
    edges: `${edge(false)} UNION ALL ${edge(true)}`,
    view,
    result: {
      ...body,
      select_list: results.select_list,
      qualify: rewritten(guard, each => (bareName(each) === '__qualify' ? qualify! : undefined)),
    },
    prefix: `WITH ${driving.name} AS (SELECT ${names} FROM ${OWN_ROWS} UNION ALL ${nearest(true)} UNION ALL ${nearest(false)}) `,
  }
}
