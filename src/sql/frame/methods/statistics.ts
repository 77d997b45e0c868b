import { failure } from '../compiler/conversions.ts'
import type { RenderContext } from '../compiler/expression-tree.ts'
import { reusing } from '../tree/lambdas.ts'
import { isDecimal, type Shape } from '../tree/shape.ts'
import { keyword, separated, sql, type Sql, type Term } from '../tree/sql.ts'
import { aggregate, overRows } from './aggregates.ts'
import { checkArgument } from './arguments.ts'
import type { Method, Methods } from './method.ts'
import { callNode, nodeOf } from './nodes.ts'

/** The aggregates of distributions, with Spark's results. The planner merges each of DuckDB's from partial states. */

const ALWAYS_FINITE: readonly Shape[] = ['integer', 'bigint', 'wide', 'null']

/** Within these distances between the least and greatest value, a DOUBLE holds the sums of fourth powers. */
const SPREADS = sql`BETWEEN 1e-60 AND 1e60`

/** Calls an aggregate of DuckDB for the current rows. */
type Call = (name: string) => Sql

export const STATISTIC_METHODS = {
  stddev: moment(call => call('stddev_samp')),
  stddevPop: moment(call => call('stddev_pop')),
  variance: moment(call => call('var_samp')),
  varPop: moment(call => call('var_pop')),
  skewness: standardized(populationSkewness),
  kurtosis: standardized(call => call('kurtosis_pop')),
  // DuckDB also gives NaN for a constant column or a single row, whose covariance is no NaN.
  corr: ofPairs(
    call => sql`if(isnan(${call('covar_samp')}) OR NOT isnan(${call('corr')}), ${correlation(call)}, NULL)`,
  ),
  covarSamp: ofPairs(call => call('covar_samp')),
  covarPop: ofPairs(call => call('covar_pop')),
  approxPercentile(name, self, fraction) {
    checkArgument(isFraction(fraction), name, 'a number from 0 to 1', fraction)
    const render = (value: Term, context: RenderContext): Term => ({
      sql: overRows(sql`quantile_disc(${value}, ${asDouble(fraction)})`, context),
      shape: value.shape,
    })
    return aggregate(render, { passesValues: true })(name, self)
  },
} satisfies Methods

export function isFraction(given: unknown): given is number {
  return typeof given === 'number' && given >= 0 && given <= 1
}

/** The list of a column's own values at these fractions. One aggregate sorts the values once for all. */
export function quantilesNode(column: unknown, fractions: readonly number[]): ReturnType<Method> {
  const listed = separated(fractions.map(asDouble))
  const render = ([value]: readonly Term[], context: RenderContext): Term => ({
    sql: overRows(sql`quantile_disc(${value!}, [${listed}])`, context),
    shape: { item: value!.shape },
  })
  return callNode('approxQuantile', [nodeOf(column)], render, { role: 'aggregate', passesValues: true })
}

/** Rounding can take DuckDB's result just beyond 1 or -1. */
export function correlation(call: Call): Sql {
  const r = call('corr')
  return sql`if(isfinite(${r}) AND abs(${r}) > 1, sign(${r}), ${r})`
}

/** As a DECIMAL, a long fraction would keep the planner from distributing its quantile. */
function asDouble(fraction: number): Sql {
  return sql`CAST(${keyword(fraction.toExponential())} AS DOUBLE)`
}

/** Whether NaN and infinities are impossible. */
function isAlwaysFinite({ shape }: Term): boolean {
  return ALWAYS_FINITE.includes(shape) || isDecimal(shape)
}

/** Some aggregates of DuckDB fail on NaN and infinities, so they get zeros instead. */
function overFinite(value: Term, context: RenderContext): Call {
  const finite = isAlwaysFinite(value) ? value : reusing(value, x => sql`if(NOT isfinite(${x}), 0, ${x})`)
  return name => overRows(sql`${keyword(name)}(${finite})`, context)
}

/** A statistic that any NaN or infinity makes NaN. */
function moment(formula: (call: Call) => Sql): Method {
  return aggregate((value, context) => {
    const result = formula(overFinite(value, context))
    if (isAlwaysFinite(value)) return { sql: result, shape: 'double' }
    // NaN and infinities sort to the ends, and these two aggregates are shared with other statistics of the value.
    const least = overRows(sql`min(${value})`, context)
    const greatest = overRows(sql`max(${value})`, context)
    const zeroOrNan = sql`abs(${least} * 0 + ${greatest} * 0)`
    return { sql: sql`(${result} + ${zeroOrNan})`, shape: 'double' }
  })
}

/** A moment that is divided by the deviation, so that equal values have none. Their variance may not round to zero. */
function standardized(formula: (call: Call, count: Sql) => Sql): Method {
  return aggregate((value, context) => {
    const least = sql`CAST(${overRows(sql`min(${value})`, context)} AS DOUBLE)`
    const greatest = sql`CAST(${overRows(sql`max(${value})`, context)} AS DOUBLE)`
    const result = formula(overFinite(value, context), overRows(sql`count(${value})`, context))
    const spread = sql`(${greatest} - ${least})`
    const reason =
      'is too small or large a range of values for skewness() and kurtosis(): multiply them by a constant first'
    const checked = sql`WHEN ${spread} ${SPREADS} THEN ${result} WHEN ${spread} > 0 THEN ${failure(spread, reason)}`
    return {
      sql: sql`(CASE WHEN NOT isfinite(${spread}) THEN CAST('NaN' AS DOUBLE) ${checked} END)`,
      shape: 'double',
    }
  })
}

/** DuckDB's is that of a sample, which needs three values. Two are always symmetric. */
function populationSkewness(call: Call, n: Sql): Sql {
  return sql`if(${n} = 2, 0, ${call('skewness')} * (${n} - 2) / sqrt(${n}) / sqrt(${n} - 1))`
}

function ofPairs(formula: (call: Call) => Sql): Method {
  return aggregate(
    (x, context, y) => ({
      sql: formula(name => overRows(sql`${keyword(name)}(${x}, ${y})`, context)),
      shape: 'double',
    }),
    {},
    1,
  )
}
