import type { Expression } from '../syntax/tree.ts'

/**
 * Aggregates in two phases. In each formula the inner aggregates are computed by every task, over the arguments x and y, and
 * the outer ones over what the tasks found.
 */

const COUNT = 'sum(count(x))'
const MEAN = `sum(sum(x))::DOUBLE / ${COUNT}`
/** The squared distances from the mean, added pairwise after Chan, Golub and LeVeque: sums of plain squares would cancel. */
const SQUARES = `list_reduce(
  list({n: count(x)::DOUBLE, m: avg(x::DOUBLE), q: var_pop(x) * count(x)}) FILTER (count(x) > 0),
  lambda a, b: {
    n: a.n + b.n,
    m: a.m + (b.m - a.m) * b.n / (a.n + b.n),
    q: a.q + b.q + (b.m - a.m) * (b.m - a.m) * a.n * b.n / (a.n + b.n)
  })['q']`
const OF_SAMPLE = `${SQUARES} / nullif(${COUNT} - 1, 0)`
const OF_ALL = `${SQUARES} / ${COUNT}`
const OWN_MERGE = ['sum', 'min', 'max', 'bool_and', 'bool_or', 'bit_and', 'bit_or', 'bit_xor', 'any_value']

const best = (which: 'min' | 'max'): string =>
  `arg_${which}(arg_${which}(x, y), ${which}(CASE WHEN x IS NOT NULL THEN y END))`

/** By the number of arguments, and by name. */
const FORMULAS: readonly Record<string, string>[] = [
  { count_star: 'coalesce(sum(count(*)), 0)::BIGINT' },
  {
    ...Object.fromEntries(OWN_MERGE.map(name => [name, `${name}(${name}(x))`])),
    count: `coalesce(${COUNT}, 0)::BIGINT`,
    count_if: 'sum(count_if(x))',
    avg: MEAN,
    mean: MEAN,
    variance: OF_SAMPLE,
    var_samp: OF_SAMPLE,
    var_pop: OF_ALL,
    stddev: `sqrt(${OF_SAMPLE})`,
    stddev_samp: `sqrt(${OF_SAMPLE})`,
    stddev_pop: `sqrt(${OF_ALL})`,
  },
  { arg_min: best('min'), min_by: best('min'), arg_max: best('max'), max_by: best('max') },
]

/** Undefined for an aggregate that needs all its rows in one place. */
export function formulaOf({
  function_name: name = '',
  children = [],
  order_bys: order,
}: Expression): string | undefined {
  return order?.orders.length === 0 ? FORMULAS[children.length]?.[name] : undefined
}
