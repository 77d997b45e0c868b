import type { Binder } from '../binding/binder.ts'
import { boundCallsIn } from '../binding/bound-calls.ts'
import { Functions } from '../functions.ts'
import {
  expressionsIn,
  fromsIn,
  mentionsKind,
  queriesIn,
  type From,
  type FunctionCall,
  type Query,
  type WindowCall,
} from '../tree.ts'
import { calledName } from '../nodes.ts'
import { clockName } from '../clocks.ts'

/** Aggregates that do not depend on the order of their rows. */
const ORDER_FREE = new Set([
  'count',
  'count_star',
  'count_if',
  'countif',
  'min',
  'max',
  'bool_and',
  'bool_or',
  'bit_and',
  'bit_or',
  'bit_xor',
  'median',
  'quantile',
  'quantile_cont',
  'quantile_disc',
])
/** Aggregates that are order-independent except over floating-point numbers. */
const SUMS = new Set(['sum', 'avg', 'mean'])
/** Window functions that give tied rows the same value. */
const RANKS = new Set(['rank', 'dense_rank', 'rank_dense', 'percent_rank', 'cume_dist'])

/**
 * Whether a query provably returns the same rows for the same tables, regardless of input order. `pinCurrentTime` must
 * have run, and the tables must be declared to the binder.
 */
export async function isDeterministic(query: Query, binder: Binder): Promise<boolean> {
  const expressions = expressionsIn(query)
  if (queriesIn(query).some(picksRows) || fromsIn(query).some(dependsOnOrder)) return false
  if (expressions.some(each => each.class === 'COLLATE' || (each.class === 'WINDOW' && seesTies(each))))
    return false
  const calls = expressions.filter(
    each => each.class === 'FUNCTION' && !each.is_operator && !isOrderFree(each),
  )
  if (calls.length > 0) {
    const functions = await Functions.of(binder)
    if (calls.some(each => functions.isVolatile(each) || functions.isAggregate(each))) return false
  }
  return !expressions.some(each => SUMS.has(calledName(each))) || (await sumsAreExact(query, binder))
}

/**
 * How often the right answer to a query changes while its tables stay the same. Unlike `isDeterministic`, it ignores the
 * choices that SQL leaves open, such as the rows of a LIMIT. `pinCurrentTime` must not have run.
 */
export async function volatilityOf(
  query: Query,
  binder: Binder,
): Promise<'immutable' | 'daily' | 'volatile'> {
  const hasSample = [...queriesIn(query), ...fromsIn(query)].some(
    each => 'sample' in each && each.sample !== null,
  )
  const all = expressionsIn(query)
  const others = all.filter(each => !['current_date', 'today'].includes(clockName(each) ?? ''))
  if (hasSample || others.some(each => clockName(each) !== undefined)) return 'volatile'
  const calls = others.filter(each => each.class === 'FUNCTION' && !each.is_operator && !isOrderFree(each))
  if (calls.length > 0) {
    const functions = await Functions.of(binder)
    if (calls.some(each => functions.isVolatile(each))) return 'volatile'
  }
  return others.length < all.length ? 'daily' : 'immutable'
}

function isOrderFree({ function_name: name }: FunctionCall | WindowCall): boolean {
  return ORDER_FREE.has(name) || SUMS.has(name)
}

/** Whether the query has a sample, LIMIT or DISTINCT ON. An ORDER BY does not help, because it may have ties. */
function picksRows(query: Query): boolean {
  if (query.type === 'SELECT_NODE' && query.sample !== null) return true
  // USING KEY keeps any one row of each key.
  if (query.type === 'RECURSIVE_CTE_NODE' && query.key_targets?.length) return true
  return query.modifiers.some(each =>
    each.type === 'DISTINCT_MODIFIER' ? each.distinct_on_targets.length > 0 : each.type !== 'ORDER_MODIFIER',
  )
}

function dependsOnOrder(from: From): boolean {
  if (from.sample !== null) return true
  if (from.type === 'JOIN') return from.ref_type === 'POSITIONAL' || from.ref_type === 'ASOF'
  return from.type === 'SHOW_REF' && from.show_type !== 'DESCRIBE'
}

function seesTies(window: WindowCall): boolean {
  const { function_name: name, start, end } = window
  return !RANKS.has(name) && (!isOrderFree(window) || start.endsWith('ROWS') || end.endsWith('ROWS'))
}

/** Only the bound plan has the types of arguments. */
async function sumsAreExact(query: Query, binder: Binder): Promise<boolean> {
  const calls = await boundCallsIn(await binder.print(query), binder.database)
  return calls?.every(({ name, signature }) => !SUMS.has(name) || !mentionsKind(signature, 'float')) ?? false
}
