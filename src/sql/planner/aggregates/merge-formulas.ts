import { argumentsOf } from '../../parser/nodes.ts'
import type { FunctionCall } from '../../parser/tree.ts'
import { MOMENTS_OF_ONE, MOMENTS_OF_TWO } from './moments.ts'
import { DISTINCT_COUNT } from './sketches.ts'

/**
 * Decomposable aggregates, over the arguments x and y. In each formula, the partial phase computes the arguments and
 * filters of the outer aggregates, and the final phase the rest. All ignore rows in which x is NULL.
 *
 *   geomean(x) has the formula exp(sum(sum(ln(x))) / sum(count(x)))
 *
 *   each task: SELECT sum(ln(x)) AS a0, count(x) AS a1 FROM t
 *   merge:     SELECT exp(sum(a0) / sum(a1)) FROM partial
 */

const COUNT = 'sum(count(x))'
const MEAN = meanOf('sum(sum(x))', COUNT)
const GEOMETRIC_MEAN = `exp(sum(sum(ln(x))) / ${COUNT})`
const WEIGHTED_MEAN = 'sum(sum(x * y)) / sum(sum(CASE WHEN x IS NOT NULL THEN y ELSE 0 END))'
const OWN_MERGE = ['sum', 'min', 'max', 'bool_and', 'bool_or', 'bit_and', 'bit_or', 'bit_xor', 'any_value']

const ARG_MIN = ['arg_min', 'argmin', 'min_by']
const ARG_MAX = ['arg_max', 'argmax', 'max_by']

const best = (which: 'min' | 'max'): string =>
  `arg_${which}(arg_${which}(x, y), ${which}(CASE WHEN x IS NOT NULL THEN y END))`

/** Indexed by argument count, then by function name. */
const FORMULAS: readonly Record<string, string>[] = [
  { count_star: 'coalesce(sum(count(*)), 0)::BIGINT' },
  {
    ...Object.fromEntries(OWN_MERGE.map(name => [name, `${name}(${name}(x))`])),
    count: `coalesce(${COUNT}, 0)::BIGINT`,
    count_if: 'sum(count_if(x))',
    countif: 'sum(count_if(x))',
    avg: MEAN,
    mean: MEAN,
    geomean: GEOMETRIC_MEAN,
    geometric_mean: GEOMETRIC_MEAN,
    approx_count_distinct: DISTINCT_COUNT,
    ...MOMENTS_OF_ONE,
  },
  {
    ...Object.fromEntries(ARG_MIN.map(name => [name, best('min')])),
    ...Object.fromEntries(ARG_MAX.map(name => [name, best('max')])),
    weighted_avg: WEIGHTED_MEAN,
    wavg: WEIGHTED_MEAN,
    ...MOMENTS_OF_TWO,
  },
]

/**
 * SQL for the value that `avg` has for a sum and a count. DuckDB divides exact sums with more bits than a DOUBLE has, so they
 * pass through its own state of `avg`. A plain quotient would round twice: 0.30 / 3 would be 0.09999999999999999.
 */
export function meanOf(sum: string, count: string): string {
  const isDecimal = `typeof(${sum}) LIKE 'DECIMAL%'`
  const digits = `CASE WHEN ${isDecimal} THEN replace(${sum}::VARCHAR, '.', '')::HUGEINT ELSE ${sum}::HUGEINT END`
  const type = `CASE WHEN ${isDecimal} THEN typeof(${sum}) ELSE 'HUGEINT' END`
  const state = `to_aggregate_state(struct_pack(count := ${count}::UBIGINT, value := ${digits}), 'avg', [${type}])`
  // The state would take a NULL for 0.
  const isExact = `(${isDecimal} OR typeof(${sum}) = 'HUGEINT') AND ${sum} IS NOT NULL`
  return `CASE WHEN ${isExact} THEN finalize(${state}) ELSE ${sum}::DOUBLE / ${count} END`
}

/** Undefined if the aggregate cannot be decomposed. */
export function formulaOf(aggregate: FunctionCall): string | undefined {
  const { function_name: name, order_bys: order, distinct } = aggregate
  const arity = argumentsOf(aggregate).length
  // No formula carries an order from one phase to the next.
  if (order.orders.length > 0) return undefined
  // The parts of a formula would each have their own distinct values, not the distinct pairs.
  if (distinct && arity > 1) return undefined
  return FORMULAS[arity]?.[name]
}

/** Whether a decomposable aggregate returns the value of one row, so that the order of the rows breaks its ties. */
export function picksRow({ function_name: name }: FunctionCall): boolean {
  return name === 'any_value' || ARG_MIN.includes(name) || ARG_MAX.includes(name)
}
