import { fold } from './folds.ts'

/**
 * Variances, covariances, correlations and regressions. Each task computes the count, means and central co-moments.
 * These are merged pairwise (Chan, Golub and LeVeque), because raw sums of products suffer catastrophic cancellation.
 */

type Axis = 'x' | 'y'
type Product = `${Axis}${Axis}`

interface Split {
  /** A group's partial state. */
  state: string
  merge: (state: string) => string
}

/** @param result An expression over `m.n` and the products, such as `m.xy`. It is not evaluated without rows. */
function split(values: Partial<Record<Axis, string>>, products: readonly Product[], result: string): Split {
  const n = `count(${values.x})`
  const axes = Object.entries(values)
  // The mean of equal values must be that value, or a constant would get a variance from rounding.
  const mean = (it: string): string =>
    `CASE WHEN min(${it}) = max(${it}) THEN min(${it}) ELSE favg(${it}) END`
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
    merge: own => `list_transform([${fold(own, `{${sum.join(', ')}}`)}], lambda m: ${result})[1]`,
  }
}

function over(...parts: Parameters<typeof split>): string {
  const { state, merge } = split(...parts)
  return merge(state)
}

const ofOne = (result: string): string => over({ x: 'x::DOUBLE' }, ['xx'], result)

/** The dependent variable comes first. Rows count only if they have both. */
const PAIR = {
  x: 'CASE WHEN x IS NOT NULL THEN y::DOUBLE END',
  y: 'CASE WHEN y IS NOT NULL THEN x::DOUBLE END',
}
const NAN = `'nan'::DOUBLE`
const CORRELATION = 'm.xy / m.n / (sqrt(m.xx / m.n) * sqrt(m.yy / m.n))'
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
