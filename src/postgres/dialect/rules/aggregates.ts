import { literal } from '../../../sql/duckdb/sql-text.ts'
import { failure } from '../../errors.ts'
import { refuse } from '../refusal.ts'
import { arrayOf, unified } from '../values/common-shape.ts'
import { longSum } from '../values/long-numerics.ts'
import {
  divided,
  doubleOf,
  fixed,
  floating,
  isFloating,
  paddingOf,
  significantDigits,
} from '../values/numerics.ts'
import { cast, constantOf, Value } from '../values/value.ts'
import { aggregateRule, renamed, windowRule, type Call, type Print, type Rule } from './rule.ts'
import { exactSpread } from './variances.ts'

const SPREADS = 'stddev stddev_samp stddev_pop variance var_samp var_pop'

/** The result is one of the first argument's values. */
const picking: Print = ({ name, apply }, a, ...others) => new Value(apply(name, a, ...others), a.shape)

export const AGGREGATES: readonly Rule[] = [
  aggregateRule('count', ' | any', ({ apply }, a?: Value) => new Value(apply('count', a ?? '*'), 'int8')),
  aggregateRule('min max any_value', 'sortable', picking),
  aggregateRule(
    'sum',
    'int2 | int4 | float',
    ({ type, apply }, a) => new Value(cast(apply('sum', a), type), type),
  ),
  aggregateRule('sum', 'int8 | numeric', numericSum),
  aggregateRule('avg', 'float'),
  aggregateRule('avg', 'int | numeric', numericAverage),
  // For a single NaN, DuckDB would give 0.
  aggregateRule(SPREADS, 'float', ({ name, apply }, a) => `(${apply(name, a)} + 0 * ${apply('avg', a)})`),
  aggregateRule(SPREADS, 'int | numeric', exactSpread),
  aggregateRule(
    'covar_pop covar_samp regr_avgx regr_avgy regr_count regr_r2 regr_sxx regr_sxy regr_syy',
    'float8 float8',
  ),
  aggregateRule(
    'corr regr_slope regr_intercept',
    'float8 float8',
    ({ name, apply }, y, x) => `nullif(${apply(name, y, x)}, 'NaN')`,
  ),
  aggregateRule('bool_and every', 'bool', renamed('bool_and')),
  aggregateRule('bool_or', 'bool'),
  aggregateRule('bit_and bit_or bit_xor', 'int'),
  aggregateRule('string_agg', 'text text', ({ apply }, a, separator) =>
    apply('string_agg', a, literal(separator.facts.isNull ? '' : constantOf(separator, 'a separator'))),
  ),
  aggregateRule('percentile_cont', 'float8 float8 | _float8 float8', percentile),
  aggregateRule('percentile_disc', 'float8 sortable | _float8 sortable', percentile),
  // DuckDB does not count NaN, so floats are left out.
  aggregateRule(
    'mode',
    'int | numeric | text | bool | date | stamp',
    ({ apply }, a) => new Value(apply('mode'), a.shape),
  ),
]

export const WINDOWS: readonly Rule[] = [
  windowRule('row_number rank dense_rank percent_rank cume_dist', ''),
  windowRule('ntile', 'int4', ({ apply }, count) => apply('ntile', positive(count))),
  windowRule('first_value last_value', 'any', picking),
  windowRule('nth_value', 'any int4', (call, a, position) => picking(call, a, positive(position))),
  windowRule('lag lead', 'any | any int4', picking),
  windowRule('lag lead', 'any int4 any', (call, a, offset, fallback) => {
    const [value, otherwise] = unified([a, fallback])
    return picking(call, value!, offset, otherwise!)
  }),
]

function numericSum({ apply }: Call, a: Value): Value {
  if (a.shape.isLong) return new Value(longSum(apply, a), a.shape)
  if (!isFloating(a))
    return new Value(fixed(apply('sum', a), a.shape.scale).sql, { ...a.shape, type: 'numeric' })
  const traits = { ...a.shape, hasVaryingScale: true }
  if (a.facts.isVolatile) return floating(apply('sum', a), traits)
  // A sum of doubles gathers errors, so values of an ordinary size are added as decimals.
  const decimal = fixed(significantDigits(`CASE WHEN abs(${a}) < 1e11 THEN ${a} END`), 20)
  const areOrdinary = `${apply('max', `abs(${a})`)} BETWEEN 1e-5 AND 9e10`
  return floating(`if(${areOrdinary}, ${cast(apply('sum', decimal), 'float8')}, ${apply('sum', a)})`, traits)
}

function numericAverage(call: Call, a: Value): Value {
  if (a.facts.isVolatile) return floating(call.apply('avg', a.shape.isLong ? doubleOf(a) : a), paddingOf(a))
  const sum = numericSum(call, a)
  const count = fixed(call.apply('count', a), 0)
  const { shape, facts } = divided(sum, count)
  // The count is zero only if the sum is NULL, so it needs no check.
  return floating(`(${doubleOf(sum)} / ${doubleOf(count)})`, shape, facts)
}

function percentile(call: Call, given: Value, a: Value): Value {
  const { name, type, apply } = call
  const { items } = given.facts
  if (items) {
    const array = arrayOf(
      items.map(each => percentile(call, each, a)),
      type,
    )
    return new Value(`CASE WHEN ${apply('count', a)} > 0 THEN ${array} END`, array.shape)
  }
  const fraction = Number(constantOf(given, 'a percentile'))
  if (!(fraction >= 0 && fraction <= 1))
    throw failure('outOfRange', `percentile value ${fraction} is not between 0 and 1`)
  const at = (point: number): string => apply(name, cast(`'${point}'`, 'float8'))
  if (name === 'percentile_cont' || fraction >= 0.5) return new Value(at(fraction), a.shape)
  // As a double, 0.28 * 25 exceeds 7, so PostgreSQL takes the eighth value. DuckDB counts from the end, and loses the excess.
  const count = apply('count', a)
  const rank = `${count} * ${cast(`'${fraction}'`, 'float8')}`
  return new Value(
    `if(ceil(${rank}) + floor(${count} - ${rank}) = ${count}, ${at(fraction)}, ${at(fraction + 1e-12)})`,
    a.shape,
  )
}

function positive(count: Value): Value {
  return Number(constantOf(count, 'a position or count')) > 0 ? count : refuse('a position or count below 1')
}
