import { fold } from './folds.ts'

/**
 * Variances, higher moments, covariances and regressions. Each task computes the count, means and central co-moments.
 * These are merged pairwise (Chan, Golub and LeVeque), because raw sums of products suffer catastrophic cancellation.
 *
 *   SELECT var_pop(x) FROM t
 *
 *   tasks: SELECT {n: count(x), x: favg(x), xx: var_pop(x) * count(x)} AS state FROM t
 *   merge: SELECT m.xx / m.n, where m is the fold of all states
 */

type Axis = 'x' | 'y'
type Product = `${Axis}${Axis}`

interface Split {
  /** A group's partial state. */
  state: string
  merge: (state: string) => string
}

/** The mean of equal values must be that value, or a constant would get a variance from rounding. */
function mean(value: string): string {
  return `CASE WHEN min(${value}) = max(${value}) THEN min(${value}) ELSE favg(${value}) END`
}

/** @param result An expression over `m.n` and the products, such as `m.xy`. It is not evaluated without rows. */
function split(values: Partial<Record<Axis, string>>, products: readonly Product[], result: string): Split {
  const n = `count(${values.x})`
  const axes = Object.entries(values)
  const moment = (product: Product): string =>
    product === 'xy'
      ? `covar_pop(${values.x}, ${values.y})`
      : `var_pop(${product === 'xx' ? values.x : values.y})`
  const state = [
    `n: ${n}::DOUBLE`,
    ...axes.map(([axis, it]) => `${axis}: ${mean(it)}`),
    ...products.map(product => `${product}: ${moment(product)} * ${n}`),
  ]
  const step = (axis = ''): string => `(b.${axis} - a.${axis})`
  const sum = [
    'n: a.n + b.n',
    ...axes.map(([axis]) => `${axis}: a.${axis} + ${step(axis)} * b.n / (a.n + b.n)`),
    ...products.map(
      it => `${it}: a.${it} + b.${it} + ${step(it[0])} * ${step(it[1])} * a.n * b.n / (a.n + b.n)`,
    ),
  ]
  return {
    state: `CASE WHEN ${n} > 0 THEN {${state.join(', ')}} END`,
    merge: states => `list_transform([${fold(states, `{${sum.join(', ')}}`)}], lambda m: ${result})[1]`,
  }
}

function over(...parts: Parameters<typeof split>): string {
  const { state, merge } = split(...parts)
  return merge(state)
}

const ofOne = (result: string): string => over({ x: 'x::DOUBLE' }, ['xx'], result)

/**
 * Skewness and kurtosis, by Pébay's extension of that merge. A task's sums of cubes and fourth powers are recovered from
 * its own skewness and kurtosis, which DuckDB computes around the mean, and which are NULL where those sums are zero.
 * @param result An expression over `m.n` and the sums `m.m2`, `m.m3` and `m.m4`. It is NULL for equal values.
 */
function ofHigherMoments(result: string, hasFourth: boolean): string {
  const x = 'x::DOUBLE'
  const n = `count(${x})::DOUBLE`
  const variance = `if(min(${x}) = max(${x}), 0, var_pop(${x}))`
  const d = '(b.x - a.x)'
  const all = '(a.n + b.n)'
  const state = [
    `n: ${n}`,
    `x: ${mean(x)}`,
    `m2: ${variance} * ${n}`,
    `m3: coalesce(skewness(${x}), 0) * pow(${variance}, 1.5) * (${n} - 2) * sqrt(${n} / greatest(${n} - 1, 1))`,
  ]
  const sum = [
    `n: ${all}`,
    `x: a.x + ${d} * b.n / ${all}`,
    `m2: a.m2 + b.m2 + pow(${d}, 2) * a.n * b.n / ${all}`,
    `m3: a.m3 + b.m3 + pow(${d}, 3) * a.n * b.n * (a.n - b.n) / pow(${all}, 2) + 3 * ${d} * (a.n * b.m2 - b.n * a.m2) / ${all}`,
  ]
  if (hasFourth) {
    state.push(`m4: coalesce(kurtosis_pop(${x}) + 3, 0) * pow(${variance}, 2) * ${n}`)
    sum.push(
      `m4: a.m4 + b.m4 + pow(${d}, 4) * a.n * b.n * (a.n * a.n - a.n * b.n + b.n * b.n) / pow(${all}, 3)` +
        ` + 6 * pow(${d} / ${all}, 2) * (a.n * a.n * b.m2 + b.n * b.n * a.m2) + 4 * ${d} * (a.n * b.m3 - b.n * a.m3) / ${all}`,
    )
  }
  const merged = fold(`CASE WHEN ${n} > 0 THEN {${state.join(', ')}} END`, `{${sum.join(', ')}}`)
  return `list_transform([${merged}], lambda m: CASE WHEN m.m2 > 0 THEN ${result} END)[1]`
}

/** The dependent variable comes first. Rows count only if they have both. */
const PAIR = {
  x: 'CASE WHEN x IS NOT NULL THEN y::DOUBLE END',
  y: 'CASE WHEN y IS NOT NULL THEN x::DOUBLE END',
}
const NAN = `'nan'::DOUBLE`
const CORRELATION = 'm.xy / m.n / (sqrt(m.xx / m.n) * sqrt(m.yy / m.n))'
const KURTOSIS = '(m.n * m.m4 / m.m2 / m.m2 - 3)'
const OF_SAMPLE = 'm.xx / nullif(m.n - 1, 0)'

export function sampleDeviation(x: string): Split {
  return split({ x: `${x}::DOUBLE` }, ['xx'], `sqrt(${OF_SAMPLE})`)
}

export const MOMENTS_OF_ONE = {
  variance: ofOne(OF_SAMPLE),
  var_samp: ofOne(OF_SAMPLE),
  var_pop: ofOne('m.xx / m.n'),
  stddev: ofOne(`sqrt(${OF_SAMPLE})`),
  stddev_samp: ofOne(`sqrt(${OF_SAMPLE})`),
  stddev_pop: ofOne('sqrt(m.xx / m.n)'),
  sem: ofOne('sqrt(m.xx) / m.n'),
  skewness: ofHigherMoments('m.n * sqrt(m.n - 1) / nullif(m.n - 2, 0) * m.m3 / pow(m.m2, 1.5)', false),
  kurtosis_pop: ofHigherMoments(KURTOSIS, true),
  kurtosis: ofHigherMoments(
    `((m.n + 1) * ${KURTOSIS} + 6) * (m.n - 1) / nullif((m.n - 2) * (m.n - 3), 0)`,
    true,
  ),
}

/** For zero variance, DuckDB returns NaN from some of these and NULL from others. */
export const MOMENTS_OF_TWO = {
  covar_pop: over(PAIR, ['xy'], 'm.xy / m.n'),
  covar_samp: over(PAIR, ['xy'], 'm.xy / nullif(m.n - 1, 0)'),
  corr: over(PAIR, ['xx', 'xy', 'yy'], `CASE WHEN m.xx = 0 OR m.yy = 0 THEN ${NAN} ELSE ${CORRELATION} END`),
  regr_count: `coalesce(sum(count(${PAIR.x})), 0)::UINTEGER`,
  regr_avgx: `sum(sum(${PAIR.x})) / sum(count(${PAIR.x}))`,
  regr_avgy: `sum(sum(${PAIR.y})) / sum(count(${PAIR.y}))`,
  regr_sxx: over({ x: PAIR.x }, ['xx'], 'm.xx'),
  regr_syy: over({ x: PAIR.y }, ['xx'], 'm.xx'),
  regr_sxy: over(PAIR, ['xy'], 'm.xy'),
  regr_slope: over(PAIR, ['xx', 'xy'], `CASE WHEN m.xx = 0 THEN ${NAN} ELSE m.xy / m.xx END`),
  regr_intercept: over(
    PAIR,
    ['xx', 'xy'],
    'CASE WHEN m.xx > 0 AND NOT isnan(m.xy) THEN m.y - m.xy / m.xx * m.x END',
  ),
  regr_r2: over(
    PAIR,
    ['xx', 'xy', 'yy'],
    `CASE WHEN m.xx = 0 THEN NULL WHEN m.yy = 0 THEN 1 ELSE pow(${CORRELATION}, 2) END`,
  ),
}
