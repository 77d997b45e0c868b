import { refuse } from '../refusal.ts'
import { checkKey } from '../rules/comparisons.ts'
import type { Aggregator } from '../rules/rule.ts'
import { call } from '../rules/rules.ts'
import { hasOwnOrdering } from '../rules/times/comparable.ts'
import type { Node, NodeOf } from '../tree/nodes.ts'
import { fixed } from '../values/numerics.ts'
import { Value } from '../values/value.ts'
import { pickCollated } from './collated.ts'
import { groupKey, inheritedOrder, inputOrder, orderBy, sortKeys, targetIndex, targetValue } from './keys.ts'
import { clause, print, typeName, type Scope, type SortKey } from './scope.ts'

/** The aggregates of DuckDB whose results depend on the order of their rows. */
const ORDERED = new Set(['list', 'string_agg'])
/** The aggregates of PostgreSQL that choose among their values by their order. */
const PICKING = new Set(['min', 'max', 'mode', 'percentile_disc'])
/** The `aggkind` of those without WITHIN GROUP. */
const NORMAL = 'n'

/** The bits of a window's `frameOptions`. */
const HAS_FRAME = 0x1
const UNITS = { RANGE: 0x2, ROWS: 0x4, GROUPS: 0x8 }
/** Those for the end of a frame are one higher. */
const STARTS = {
  'UNBOUNDED PRECEDING': 0x20,
  'UNBOUNDED FOLLOWING': 0x80,
  'CURRENT ROW': 0x200,
  PRECEDING: 0x800,
  FOLLOWING: 0x2000,
}
const EXCLUSIONS = { 'EXCLUDE CURRENT ROW': 0x8000, 'EXCLUDE GROUP': 0x1_0000, 'EXCLUDE TIES': 0x2_0000 }

export function aggregateCall(node: NodeOf<'AGGREF'>, scope: Scope): Value {
  if (node.agglevelsup > 0) refuse('an aggregate of an outer query', 'compute it in a subquery after FROM')
  const inputs = node.args.filter(({ resjunk }) => !resjunk).map(({ expr }) => expr)
  const filter = filterOf(node.aggfilter, scope)
  const args = [...node.aggdirectargs, ...inputs].map(each => print(each, filter.scope))
  const isDistinct = node.aggdistinct.length > 0
  if (isDistinct) for (const { shape } of args) checkKey(shape, 'grouping')
  const name = scope.statement.functions.get(node.aggfnoid)!
  if (isDistinct && name !== 'count' && hasOwnOrdering(args[0]!))
    refuse(`${name}(DISTINCT ${args[0]!.type})`, 'remove the duplicates in a subquery')
  const order = (): string => {
    // PostgreSQL sorts for DISTINCT, and queries rely on that.
    const keys = node.aggorder.length > 0 ? node.aggorder : node.aggdistinct.slice(0, 1)
    return orderBy(keys.length > 0 ? sortKeys(keys, node.args, filter.scope) : inputOrder(scope))
  }
  const apply: Aggregator = (callee, ...given) =>
    node.aggkind === NORMAL || ORDERED.has(callee) || callee === 'count'
      ? `${callee}(${isDistinct ? 'DISTINCT ' : ''}${given.join(', ')}${ORDERED.has(callee) ? order() : ''})${filter.sql}`
      : `${callee}(${given.join(', ')}) WITHIN GROUP (${order()})${filter.sql}`
  const aggregate = (given: readonly Value[]): Value =>
    call(name, given, typeName(node.aggtype, scope), Object.assign(apply, { isDistinct }))
  // WITHIN GROUP has no rule for a char(n).
  const picks = PICKING.has(name) && (node.aggkind === NORMAL || !args.some(hasOwnOrdering))
  return picks ? pickCollated(args, node.inputcollid, scope, aggregate) : aggregate(args)
}

export function windowCall(node: NodeOf<'WINDOWFUNC'>, scope: Scope): Value {
  if (node.ignore_nulls !== 0) refuse('IGNORE NULLS or RESPECT NULLS')
  const { windowClause } = scope.query
  const name = scope.statement.functions.get(node.winfnoid)!
  const window = windowClause.find(({ winref }) => winref === node.winref)!
  const partition = clause(
    'PARTITION BY',
    window.partitionClause.map(key => groupKey(key.tleSortGroupRef, scope)),
  )
  const countsRows =
    ['row_number', 'lag', 'lead', 'ntile'].includes(name) ||
    ((window.frameOptions & UNITS.ROWS) !== 0 && !name.includes('rank'))
  const order =
    window.orderClause.length === 0 && countsRows ? inheritedOrder(scope) : windowOrder(window, scope)
  const filter = filterOf(node.aggfilter, scope)
  const over = `${filter.sql} OVER (${partition}${orderBy(order)}${frameOf(window, scope)})`
  const apply: Aggregator = (callee, ...given) => `${callee}(${given.join(', ')})${over}`
  const args = node.args.map(each => print(each, filter.scope))
  const aggregate = (given: readonly Value[]): Value =>
    call(name, given, typeName(node.wintype, scope), apply)
  return PICKING.has(name) ? pickCollated(args, node.inputcollid, scope, aggregate) : aggregate(args)
}

function windowOrder(window: NodeOf<'WINDOWCLAUSE'>, scope: Scope): SortKey[] {
  const { orderClause, frameOptions, startOffset, endOffset } = window
  const { targetList } = scope.query
  const keys = sortKeys(orderClause, targetList, scope)
  if ((frameOptions & UNITS.RANGE) === 0 || (startOffset ?? endOffset) === undefined) return keys
  // DuckDB adds the offsets to the only key, which must therefore be a number, and not the digits of a long numeric.
  const key = targetValue(targetList[targetIndex(orderClause[0]!.tleSortGroupRef, targetList)]!, scope)
  return key.shape.isLong ? [{ ...keys[0]!, sql: fixed(key, key.shape.scale).sql }] : keys
}

/** The clause FILTER, and a scope for the arguments. DuckDB would also compute those for the other rows, where they may fail. */
function filterOf(node: Node | undefined, scope: Scope): { sql: string; scope: Scope } {
  if (node === undefined) return { sql: '', scope }
  const condition = print(node, scope)
  const printValue = (argument: Node): Value => {
    const value = print(argument, scope)
    if (argument.node === 'VAR' || value.isConstant || condition.facts.isVolatile) return value
    return new Value(`CASE WHEN ${condition} THEN ${value} END`, value.shape, {
      isVolatile: value.facts.isVolatile === true,
    })
  }
  // Only in a WHEN does the left side of AND protect the right.
  const test = node.node === 'BOOLEXPR' ? `CASE WHEN ${condition} THEN true END` : condition
  return { sql: ` FILTER (WHERE ${test})`, scope: { ...scope, printValue } }
}

function frameOf(
  { frameOptions: bits, startOffset, endOffset }: NodeOf<'WINDOWCLAUSE'>,
  scope: Scope,
): string {
  if ((bits & HAS_FRAME) === 0) return ''
  const start = `${offsetOf(startOffset, scope)} ${keywordsOf(STARTS, bits)}`
  const end = `${offsetOf(endOffset, scope)} ${keywordsOf(STARTS, bits >> 1)}`
  return ` ${keywordsOf(UNITS, bits)} BETWEEN ${start} AND ${end} ${keywordsOf(EXCLUSIONS, bits)}`
}

function offsetOf(node: Node | undefined, scope: Scope): string {
  if (node === undefined) return ''
  const offset = print(node, scope)
  const { sql, type, facts } = offset.shape.isLong ? fixed(offset, offset.shape.scale) : offset
  if (facts.isNull || facts.constant?.startsWith('-')) refuse('a frame offset that is NULL or negative')
  // The planner can divide a window whose frame is a plain number of rows.
  return type === 'int8' ? (facts.constant ?? sql) : sql
}

function keywordsOf(options: Readonly<Record<string, number>>, bits: number): string {
  return Object.keys(options).find(keywords => (options[keywords]! & bits) !== 0) ?? ''
}
