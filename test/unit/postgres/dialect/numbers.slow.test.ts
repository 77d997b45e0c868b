import { FAMILIES } from '../../../../src/postgres/dialect/rules/rule.ts'
import { RULES } from '../../../../src/postgres/dialect/rules/rules.ts'
import { EDGE_VALUES, samples } from '../../../support/postgres/dialect/edge-values.ts'
import { testRules } from '../../../support/postgres/dialect/rule-tests.ts'
import { useTwins } from '../../../support/postgres/dialect/twins.ts'

const twins = useTwins()

const SMALL = samples('INTEGER', '0 1 -2 5')
const TENTHS = samples('DECIMAL(3, 1)', '0 1 -2 0.3 2.7')
const TEXTS = samples('VARCHAR', [
  '',
  '0',
  ' -12 ',
  '+7',
  '1.5',
  '.5',
  '5.',
  '1e3',
  '1e400',
  '40000',
  '123456789012345678',
  'x',
  '1,5',
  'yes',
  'OFF',
])
const FINITE = samples('DOUBLE', '0 1 -2.5 0.1 7 1000')
const APPROXIMATE = { isApproximate: true }

testRules(twins, [...RULES['Numbers']!, ...RULES['Comparisons']!], {
  'cbrt, sin, cos, tan, cot, asin, acos, atan, atan2, sinh, cosh, tanh, degrees, radians, sqrt, ln, log, log10, exp, power, pow, ^':
    APPROXIMATE,
  '+(numeric numeric), -(numeric numeric), *(numeric numeric), /(numeric numeric), ::numeric': APPROXIMATE,
  'power(numeric numeric), pow(numeric numeric), ^(numeric numeric)': { args: { 1: TENTHS } },
  'exp(numeric)': { args: { 0: TENTHS } },
  generate_series: { args: { 0: SMALL, 1: SMALL, 2: SMALL } },
  'generate_series(numeric numeric), generate_series(numeric numeric numeric)': {
    args: { 0: TENTHS, 1: TENTHS, 2: TENTHS },
  },
  'width_bucket(numeric numeric numeric int4)': { args: { 1: TENTHS, 2: TENTHS, 3: SMALL } },
  'round, trunc': { args: { 1: ['0', '2', '5', '-1', '-10'] } },
  'numeric(numeric int4)': {
    args: { 1: ['5, 2', '3, 3', '38, 10', '10'] },
    write: (a, digits) => `${a}::numeric(${digits})`,
  },
  '::int2, ::int4, ::int8, ::float4, ::float8, ::numeric, ::bool': { args: { 0: TEXTS } },
  random: { write: () => 'random() between 0 and 1', isVolatile: true },
})

const PERCENTILES = ['0', '0.3', '0.5', '1', '1.5']
const withinGroup = (name: string) => (fraction: string, a: string) =>
  `${name}(${fraction}) within group (order by ${a})`

testRules(twins, [...RULES['Aggregates']!, ...RULES['Windows']!], {
  'count()': { write: () => 'count(*)' },
  // Intervals have a rule and a test of their own. Of `1 day` and the equal `24 hours`, either may be picked.
  'min, max': {
    args: {
      0: FAMILIES['sortable']!.flatMap(type => (type === 'interval' ? [] : (EDGE_VALUES[type] ?? []))),
    },
  },
  any_value: { write: a => `any_value(${a}) filter (where n = 0)` },
  // Of larger ones, PostgreSQL gives fewer digits.
  'stddev(int), stddev_samp(int), stddev_pop(int)': { args: { 0: SMALL } },
  'sum(numeric), sum(float), avg, stddev, stddev_samp, stddev_pop, variance, var_samp, var_pop': APPROXIMATE,
  'covar_pop, covar_samp, corr, regr_avgx, regr_avgy, regr_r2, regr_sxx, regr_sxy, regr_syy, regr_slope, regr_intercept':
    { ...APPROXIMATE, args: { 0: FINITE, 1: FINITE } },
  string_agg: { args: { 1: [`', '`, `''`, 'NULL'] } },
  percentile_cont: {
    ...APPROXIMATE,
    args: { 0: PERCENTILES, 1: FINITE },
    write: withinGroup('percentile_cont'),
  },
  percentile_disc: { args: { 0: ['0.5'] }, write: withinGroup('percentile_disc') },
  'percentile_cont(_float8 float8), percentile_disc(_float8 sortable)': {
    args: { 0: ['array[0, 0.25, 1]'], 1: samples('DOUBLE', '0 1 -2.5 7') },
  },
  mode: { write: a => `mode() within group (order by ${a})` },
  ntile: { args: { 0: ['1', '3'] } },
  nth_value: { args: { 1: ['2'] } },
  'lag, lead': { args: { 1: SMALL } },
})
