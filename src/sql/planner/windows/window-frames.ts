import { argumentsOf, positionOf, signature } from '../../parser/nodes.ts'
import { ownExpressions, type Expression, type Order, type WindowCall } from '../../parser/tree.ts'

/**
 * What a window needs of the rest of its partition when that is split into ranges, one for each task.
 * - 'running': a total of each other range (running-totals.ts).
 * - 'moving': a few rows of the neighbouring ranges (moving-frames.ts).
 */
export type WindowKind = 'running' | 'moving'

/** How the numbers of the contributing ranges compare with the task's own. */
export type RangeComparison = '<' | '<=' | '>' | '>=' | '<>'

/** The window specification that all windows of a step share. */
export interface SharedWindowSpec {
  kind: WindowKind
  partitions: Expression[]
  orders: Order[]
  /** No window needs tied rows to be in one task. */
  maySplitTies: boolean
}

/** The maximum number of edge rows at each end of a range. They are broadcast. */
const REACH_MAX = 1_000

const TOTALLED = new Set(['count', 'sum', 'avg', 'mean', 'min', 'max', 'bool_and', 'bool_or', 'count_if'])
/** Ranking functions, which ignore their frame, mapped to whether tied rows get different values. */
const RANKINGS = new Map([
  ['WINDOW_ROW_NUMBER', true],
  ['WINDOW_NTILE', true],
  ['WINDOW_RANK', false],
  ['WINDOW_RANK_DENSE', false],
  ['WINDOW_PERCENT_RANK', false],
  ['WINDOW_CUME_DIST', false],
])
const FRAMED = new Set(['WINDOW_AGGREGATE', 'WINDOW_FIRST_VALUE', 'WINDOW_LAST_VALUE', 'WINDOW_NTH_VALUE'])

/** Undefined unless one step over ranges computes all these windows. */
export function sharedSpecOf(windows: readonly WindowCall[]): SharedWindowSpec | undefined {
  const ordered = windows.filter(each => !isOverAll(each))
  const kind = windows[0] && kindOf(windows[0])
  const partitions = windows[0]?.partitions ?? []
  const orders = ordered[0]?.orders ?? []
  // The rows are divided in one order, and exchange either totals or edge rows.
  const agree =
    windows.every(each => kindOf(each) === kind && signature(each.partitions) === signature(partitions)) &&
    ordered.every(each => signature(each.orders) === signature(orders))
  const maySplitTies = kind === 'moving' || ordered.every(each => RANKINGS.get(each.type) ?? countsRows(each))
  // Without keys all rows tie.
  const hasKeys = partitions.length + orders.length > 0
  return kind !== undefined && agree && (hasKeys || maySplitTies)
    ? { kind, partitions, orders, maySplitTies }
    : undefined
}

export function kindOf(window: WindowCall): WindowKind | undefined {
  // COLUMNS() makes several windows of one.
  if (ownExpressions(window).some(each => each.class === 'STAR')) return undefined
  if (contributingRanges(window) !== undefined) return 'running'
  return reachOf(window) === undefined ? undefined : 'moving'
}

/** An aggregate of its whole partition. */
export function isOverAll(window: WindowCall): boolean {
  return window.type === 'WINDOW_AGGREGATE' && window.exclude_clause === 'NO_OTHER' && framed(window) === '<>'
}

/** The other ranges whose totals a running window needs. Undefined for other windows. */
export function contributingRanges(window: WindowCall): RangeComparison | undefined {
  const { type, function_name: name, orders } = window
  // The ranges do not follow an ORDER BY among the arguments, and several of them may have the same distinct value.
  if (window.arg_orders.length || window.distinct) return undefined
  // Its formula divides by a constant number of tiles.
  if (type === 'WINDOW_NTILE') return (wholeNumberOf(argumentsOf(window)[0]) ?? 0) > 0 ? '<' : undefined
  if (RANKINGS.has(type)) return '<'
  if (type === 'WINDOW_LAG' || type === 'WINDOW_LEAD') {
    // The nearest value that is not NULL is one total of a range. A greater offset would need several.
    const isFill = window.ignore_nulls && orders.length > 0 && !window.offset_expr
    return isFill ? (type === 'WINDOW_LAG' ? '<' : '>') : undefined
  }
  // The formulas cannot take out the rows that EXCLUDE names.
  const ranges = window.exclude_clause === 'NO_OTHER' ? framed(window) : undefined
  if (type === 'WINDOW_AGGREGATE')
    return TOTALLED.has(name) && argumentsOf(window).length <= 1 ? ranges : undefined
  // The first or last value of a range is picked by its ORDER BY.
  if (orders.length === 0 || (type !== 'WINDOW_FIRST_VALUE' && type !== 'WINDOW_LAST_VALUE')) return undefined
  const [towards, away] = type === 'WINDOW_FIRST_VALUE' ? (['<', '>'] as const) : (['>', '<'] as const)
  // Forward and backward fill.
  if (window.ignore_nulls) return ranges === away ? away : undefined
  // The formula always gives the partition's first or last value, whereas a frame without the current row may be empty.
  const hasOwnRow = !window.start_expr && !window.end_expr
  return hasOwnRow && (ranges === towards || ranges === '<>') ? `${towards}=` : undefined
}

/** How many preceding or following rows a moving window needs. Undefined for other windows. */
export function reachOf(window: WindowCall): number | undefined {
  const { type, orders, offset_expr: offset } = window
  // The edges of a range are found by the ORDER BY.
  if (orders.length === 0) return undefined
  let reaches: (number | undefined)[] = [undefined]
  // With IGNORE NULLS or an order of its own, the wanted row may be any distance away.
  if ((type === 'WINDOW_LAG' || type === 'WINDOW_LEAD') && !window.ignore_nulls && !window.arg_orders.length)
    reaches = [offset ? wholeNumberOf(offset) : 1]
  // EXCLUDE GROUP and TIES need the ties, which tasks break so that they agree on an order.
  if (FRAMED.has(type) && /^(?:NO_OTHER|CURRENT_ROW)$/.test(window.exclude_clause))
    reaches = [rowsTo(window.start, window.start_expr), rowsTo(window.end, window.end_expr)]
  const reach = Math.max(...reaches.map(each => Math.abs(each ?? Infinity)))
  return reach <= REACH_MAX ? reach : undefined
}

/** Whether the frame extends to the rows that tie with the current row, as RANGE … CURRENT ROW does. */
export function framesPeers(window: WindowCall): boolean {
  return [window.start, window.end].includes('CURRENT_ROW_RANGE') && framed(window) !== '<>'
}

/** Whether tied rows may span ranges that hold no other rows. Not for a fill, which gives them all the same value. */
export function maySplitPeers(window: WindowCall): boolean {
  return !(FRAMED.has(window.type) && window.ignore_nulls && framesPeers(window))
}

export function wholeNumberOf(expression: Expression | null | undefined): number | undefined {
  const position = expression ? positionOf(expression) : undefined
  return position === undefined ? undefined : position + 1
}

function rowsTo(bound: string, amount: Expression | null): number | undefined {
  if (bound === 'CURRENT_ROW_ROWS') return 0
  return bound.endsWith('_ROWS') ? wholeNumberOf(amount) : undefined
}

/** The other ranges that the frame covers, if it covers each either whole or not at all. */
function framed(window: WindowCall): RangeComparison | undefined {
  const { start, end, orders } = window
  const isAtRow = (bound: string, amount: Expression | null, beside: string): boolean =>
    bound === 'CURRENT_ROW_ROWS' ||
    bound === 'CURRENT_ROW_RANGE' ||
    (bound === beside && wholeNumberOf(amount) === 1)
  // Without ORDER BY all rows are peers.
  const isAll = (bound: string): boolean =>
    bound.startsWith('UNBOUNDED') || (bound === 'CURRENT_ROW_RANGE' && orders.length === 0)
  if (isAll(start) && isAll(end)) return '<>'
  if (isAll(start) && isAtRow(end, window.end_expr, 'EXPR_PRECEDING_ROWS')) return '<'
  return isAll(end) && isAtRow(start, window.start_expr, 'EXPR_FOLLOWING_ROWS') ? '>' : undefined
}

function countsRows({ start, end }: WindowCall): boolean {
  return [start, end].every(bound => bound.startsWith('UNBOUNDED') || bound.endsWith('_ROWS'))
}
