import { withUniqueNames } from '../../duckdb/sql-text.ts'
import { PART_NUMBER } from '../../../rdd/plan/fragment.ts'
import { checkExchangeable } from '../steps/step-runner.ts'
import type { View } from '../steps/step.ts'
import { windowsOf } from '../../parser/functions.ts'
import { argumentsOf } from '../../parser/nodes.ts'
import { rewritten, type Expression, type Select, type WindowCall } from '../../parser/tree.ts'
import { meanOf } from '../aggregates/merge-formulas.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { directionOf } from '../result-modifiers.ts'
import type { PlannerContext } from '../planner-context.ts'
import { framesPeers, contributingRanges, wholeNumberOf, type RangeComparison } from './window-frames.ts'
import type { RangeKeys } from './window-keys.ts'

/**
 * Running windows as a parallel prefix sum. A first step totals each range of a window partition. Each task then
 * evaluates the windows over its own ranges, and adjusts them by the totals of the others.
 *
 *   SELECT id, row_number() OVER (ORDER BY ts) FROM t
 *
 *   totals: SELECT <the task's number> AS part, count(*) AS a0 FROM range
 *   task n: SELECT id, row_number() OVER (ORDER BY ts) + coalesce((SELECT sum(a0) FROM totals WHERE part < n), 0) FROM range
 *
 * With PARTITION BY, the totals are grouped and looked up by its keys.
 */

export interface RunningTotals {
  /** Returns one row per window partition in a task: the sort key `__key`, the task's `__part`, and the totals. */
  totals: Select
  /** The rows of `totals`, as `result` reads them. */
  view: View
  result: Select
}

/**
 * Selects the other ranges that contribute, by number or by window order. "Peers" here are rows that tie in that order.
 */
type Counted = RangeComparison | 'before' | 'before, peers once' | 'before or peers' | 'after or peers'

/** Used when tied rows never span ranges. */
const BY_NUMBER = new Map<Counted, RangeComparison>([
  ['before', '<'],
  ['before, peers once', '<'],
  ['before or peers', '<'],
  ['after or peers', '>'],
])
/** Used otherwise. Ranges that share tied rows have the same first key, `__first`. */
const BY_KEY = new Map<Counted, string>([
  ['before', '__first < __own'],
  ['before, peers once', '__first < __own QUALIFY row_number() OVER (PARTITION BY __key, __first) = 1'],
  ['before or peers', `__first <= __own AND __part <> ${PART_NUMBER}`],
  ['after or peers', `__first >= __own AND __part <> ${PART_NUMBER}`],
])

/** The parts of one window as SQL, from which its formula is made. */
interface WindowParts {
  /** The window over the task's own rows. */
  inTask: string
  ranges: Counted
  /** Its argument, and the sort key of its ORDER BY. */
  argumentText: string
  order: string
  /** Its PARTITION BY and ORDER BY. */
  over: string
  /** An aggregate of its argument, with its FILTER. */
  call(name: string): string
  /** Another aggregate in the same frame, over the task's own rows. */
  framed(name: string): Promise<string>
  /** The totals of other ranges, merged by an aggregate over `__total`. NULL where there are none. */
  others(total: string, merge: string, ranges: Counted): string
}

/**
 * The queries share the FROM and WHERE of `body`.
 * @param splitsPeers Tied rows may span several ranges, which then hold no other rows.
 * @throws NotDistributable
 */
export async function runningTotals(
  body: Select,
  keys: RangeKeys,
  planning: PlannerContext,
  splitsPeers = false,
): Promise<RunningTotals> {
  const { binder, catalog } = planning
  const { partition, order } = keys.inQuery
  const name = catalog.freshName('totals')
  const aggregates: string[] = []
  const others: WindowParts['others'] = (total, merge, ranges) => {
    if (!aggregates.includes(total)) aggregates.push(total)
    const from =
      splitsPeers && BY_KEY.has(ranges)
        ? `(SELECT *, max(__first) FILTER (__part = ${PART_NUMBER}) OVER (PARTITION BY __key) AS __own FROM ${name}) WHERE ${BY_KEY.get(ranges)}`
        : `${name} WHERE __part ${BY_NUMBER.get(ranges) ?? ranges} ${PART_NUMBER}`
    const some = `SELECT __key, __part, __a${aggregates.indexOf(total)} AS __total FROM ${from}`
    // A correlated subquery would make DuckDB hold all rows once more.
    const lookup = `SELECT map(list(__key), list(__all)) FROM (SELECT __key, ${merge} AS __all FROM (${some}) GROUP BY 1)`
    return `map_extract_value((${lookup}), ${partition})`
  }
  const over = await overText(keys, planning)
  const formulas = new Map<Expression, Expression>()
  for (const window of windowsOf(body)) {
    const [argument] = argumentsOf(window)
    const argumentText = argument === undefined ? '*' : await binder.printExpression(argument)
    const only = window.filter_expr ? ` FILTER (${await binder.printExpression(window.filter_expr)})` : ''
    const formula = await formulaOf(window, {
      inTask: await binder.printExpression(window),
      ranges: countedBy(window),
      argumentText,
      order,
      over,
      call: aggregate => `${aggregate}(${argumentText})${only}`,
      framed: aggregate => binder.printExpression({ ...window, function_name: aggregate }),
      others,
    })
    formulas.set(window, await binder.expression(formula))
  }
  const items = aggregates.map((each, at) => `${each} AS __a${at}`)
  if (splitsPeers) items.push(`min(${order}) AS __first`)
  const head = await binder.parse(
    `SELECT ${partition} AS __key, ${PART_NUMBER}::INTEGER AS __part, ${items.join(', ')} GROUP BY 1`,
  )
  // The text above is one SELECT, so this only narrows the type.
  if (head?.type !== 'SELECT_NODE') throw new NotDistributable('its windows have no totals')
  const totals: Select = { ...head, from_table: body.from_table, where_clause: body.where_clause }
  const columns = withUniqueNames(await binder.describe(totals))
  checkExchangeable(columns)
  await binder.declare(name, columns)
  const results = rewritten({ select_list: body.select_list, qualify: body.qualify }, each =>
    formulas.get(each),
  )
  return { totals, view: { name, columns }, result: { ...body, ...results } }
}

function countedBy(window: WindowCall): Counted {
  const ranges = contributingRanges(window)!
  if (window.type !== 'WINDOW_AGGREGATE' || !framesPeers(window)) return ranges
  return ranges === '<' ? 'before or peers' : 'after or peers'
}

async function overText({ partitions, orders }: RangeKeys, { binder }: PlannerContext): Promise<string> {
  const keys: string[] = []
  const terms: string[] = []
  for (const key of partitions) keys.push(await binder.printExpression(key))
  for (const term of orders)
    terms.push(`${await binder.printExpression(term.expression)} ${directionOf(term)}`)
  return (
    (keys.length === 0 ? '' : `PARTITION BY ${keys.join(', ')}`) +
    (terms.length === 0 ? '' : ` ORDER BY ${terms.join(', ')}`)
  )
}

/** The window over all ranges. */
async function formulaOf(window: WindowCall, parts: WindowParts): Promise<string> {
  const { inTask, ranges, argumentText, order, over } = parts
  const counted = (local: string, total: string, which: Counted): string =>
    `(${local} + coalesce(${parts.others(total, 'sum(__total)', which)}, 0)::BIGINT)`
  const summed = (local: string, total: string): string => {
    const rest = parts.others(total, 'sum(__total)', ranges)
    return `coalesce(${local} + ${rest}, ${local}, ${rest})`
  }
  const ranked = (call: string, which: Counted): string =>
    counted(`${call} OVER (${over})`, 'count(*)', which)
  // With the same ORDER BY it shares the sort of the other windows.
  const size = (): string =>
    counted(
      `count(*) OVER (${over} ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING)`,
      'count(*)',
      '<>',
    )
  switch (window.type === 'WINDOW_AGGREGATE' ? window.function_name : window.type) {
    case 'WINDOW_ROW_NUMBER':
      return counted(inTask, 'count(*)', '<')
    case 'WINDOW_RANK':
      return counted(inTask, 'count(*)', 'before')
    case 'WINDOW_RANK_DENSE':
      return counted(inTask, `count(DISTINCT ${order})`, 'before, peers once')
    case 'WINDOW_PERCENT_RANK':
      return `(${ranked('rank()', 'before')} - 1)::DOUBLE / greatest(${size()} - 1, 1)`
    case 'WINDOW_CUME_DIST':
      return `${ranked('count(*)', 'before or peers')}::DOUBLE / ${size()}`
    case 'WINDOW_NTILE': {
      // The first `size % tiles` tiles have one row more.
      const tiles = wholeNumberOf(argumentsOf(window)[0])!
      const [before, small, large] = [
        `(${ranked('row_number()', '<')} - 1)`,
        `(${size()} // ${tiles})`,
        `(${size()} % ${tiles})`,
      ]
      return `greatest(${before} // (${small} + 1), (${before} - ${large}) // ${small}) + 1`
    }
    case 'WINDOW_LAG':
    case 'WINDOW_LEAD':
    case 'WINDOW_FIRST_VALUE':
    case 'WINDOW_LAST_VALUE': {
      const best =
        window.type === 'WINDOW_FIRST_VALUE' || window.type === 'WINDOW_LEAD' ? 'arg_min' : 'arg_max'
      const nearest = (value: string): string =>
        parts.others(`${best}(${value}, ${order})`, `${best}(__total, __part)`, ranges)
      if (window.ignore_nulls) return `coalesce(${inTask}, ${nearest(argumentText)})`
      // Wrapping in a list distinguishes a NULL value from a partition without totals.
      return `coalesce(${nearest(`[${argumentText}]`)}, [${inTask}])[1]`
    }
    case 'count':
      return counted(inTask, parts.call('count'), ranges)
    case 'sum':
    case 'count_if':
      return summed(inTask, parts.call(window.function_name))
    case 'avg':
    case 'mean': {
      const count = counted(await parts.framed('count'), parts.call('count'), ranges)
      return meanOf(summed(await parts.framed('sum'), parts.call('sum')), count)
    }
    // `least` and `greatest` would misjudge intervals.
    case 'min':
    case 'bool_and':
      return `list_min([${inTask}, ${parts.others(parts.call(window.function_name), 'min(__total)', ranges)}])`
    case 'max':
    case 'bool_or':
      return `list_max([${inTask}, ${parts.others(parts.call(window.function_name), 'max(__total)', ranges)}])`
    default:
      throw new NotDistributable(`${window.function_name}() needs its whole partition`)
  }
}
