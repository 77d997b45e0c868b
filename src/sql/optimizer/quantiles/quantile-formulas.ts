/**
 * A quantile from the values at one or two ranks, with DuckDB's own arithmetic. Ranks count from 0, among `__n` values.
 * Of 10 values, `quantile_disc(x, 0.25)` is the one at rank 2. `quantile_cont(x, 0.25)` lies at 9 × 0.25 = 2.25, a quarter
 * of the way from rank 2 to rank 3.
 */
import {
  DOUBLE,
  FLOAT,
  isDateOrTimestamp,
  isNumeric,
  TIME,
  TIMESTAMP,
  UHUGEINT,
  type DataType,
} from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { literal } from '../../duckdb/sql-text.ts'
import { isConstant } from '../../planner/aggregates/grouping.ts'
import { checkExchangeable } from '../../planner/steps/step-runner.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { argumentsOf, select } from '../../parser/nodes.ts'
import type { Expression, From, FunctionCall } from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { expressionOf } from '../trees.ts'
import { isMethodCall } from '../../parser/rewrites/method-calls.ts'

export interface Quantile {
  /** The argument. NULL for rows that the FILTER drops. */
  value: Expression
  /** The result type. */
  type: DataType
  fractions: number[]
  /** The ranks that the formula needs, as SQL. */
  ranks: string[]
  /** @param at The SQL of the value at a rank. */
  formula(at: (rank: string) => string): string
}

type Kind = 'median' | 'discrete' | 'continuous'

interface Fraction {
  number: number
  /** A DECIMAL keeps its type: 0.55 of 100 values is the 55th, but as a DOUBLE the 56th. */
  text: string
}

const KINDS = new Map<string | undefined, Kind>([
  ['median', 'median'],
  ['quantile', 'discrete'],
  ['quantile_disc', 'discrete'],
  ['quantile_cont', 'continuous'],
])

/** The highest precision of a 64-bit DECIMAL. */
const NARROW_DIGITS = 18

export function isQuantile(aggregate: FunctionCall): boolean {
  return KINDS.has(aggregate.function_name)
}

/** @throws NotDistributable */
export async function quantileOf(call: FunctionCall, from: From, binder: Binder): Promise<Quantile> {
  const { filter, function_name: name } = call
  const given = argumentsOf(call)
  const kind = KINDS.get(name)!
  // WITHIN GROUP (ORDER BY x) is parsed as `quantile_cont(fraction ORDER BY x)`.
  const orders = call.order_bys.orders
  const isWithinGroup = kind !== 'median' && given.length === 1 && orders.length === 1
  const [argument, fraction, more] = isWithinGroup ? [orders[0]!.expression, ...given] : given
  if (call.distinct) throw new NotDistributable(`the ranks of ${name}() would count duplicates`)
  if (call.export_state) throw new NotDistributable(`it exports the state of ${name}()`)
  if (isMethodCall(call)) throw new NotDistributable(`the argument of ${name}() stands before its name`)
  const mayBeReversed = isWithinGroup ? orders[0]!.type.startsWith('DESC') : orders.length > 0
  if (mayBeReversed) throw new NotDistributable(`the ranks of ${name}() may count from the other end`)
  const takesFraction = kind !== 'median'
  if (argument === undefined || more !== undefined || takesFraction !== (fraction !== undefined))
    throw new NotDistributable(`${name}() has other arguments than its formula`)
  const [result] = await binder.describe(select([call], from))
  const [values] = await binder.describe(select([argument], from))
  checkExchangeable([result!])
  if (!hasFormula(values!.type))
    throw new NotDistributable(`${name}() of ${sqlName(values!.type)} has no formula`)
  const fractions = fraction ? await fractionsOf(fraction, binder) : [{ number: 0.5, text: '0.5::DOUBLE' }]
  const points = fractions.map(({ text }) => pointOf(kind, text, values!.type))
  return {
    value: filter
      ? await expressionOf(binder, 'CASE WHEN kept THEN argument END', { kept: filter, argument })
      : argument,
    type: result!.type,
    fractions: fractions.map(({ number }) => number),
    ranks: points.flatMap(({ ranks }) => ranks),
    formula: at => {
      const items = points.map(point => point.formula(at)).join(', ')
      return `${result!.type.kind === 'list' ? `[${items}]` : `(${items})`}::${sqlName(result!.type)}`
    },
  }
}

function hasFormula(type: DataType): boolean {
  if (isNumeric(type)) return !isSameType(type, UHUGEINT)
  return isDateOrTimestamp(type) || isSameType(type, TIME) || type.kind === 'interval'
}

/** @throws NotDistributable */
async function fractionsOf(expression: Expression, binder: Binder): Promise<Fraction[]> {
  if (!isConstant(expression)) throw new NotDistributable('the fraction of its quantile is not constant')
  const { type } = (await binder.describe(select([expression])))[0]!
  const text = await binder.printExpression(expression)
  const rows = await binder.database.rows<[string, number | null]>(
    `SELECT f::VARCHAR, TRY_CAST(f AS DOUBLE) FROM unnest(${type.kind === 'list' ? text : `[${text}]`}) t(f)`,
  )
  const item = type.kind === 'list' ? type.item : type
  const decimal = item.kind === 'decimal' ? item : undefined
  if (rows.length === 0) throw new NotDistributable('its quantile has no fraction')
  if ((decimal?.precision ?? 0) > NARROW_DIGITS)
    throw new NotDistributable('the product of a count and the long fraction of its quantile may overflow')
  for (const [, number] of rows) {
    if (number === null) throw new NotDistributable('the fraction of its quantile is not a number')
    if (number < 0)
      throw new NotDistributable('the negative fraction of its quantile counts from the other end')
  }
  return rows.map(([shown, number]) => ({
    number: number!,
    text:
      decimal === undefined ? `${literal(String(number))}::DOUBLE` : `${literal(shown)}::${sqlName(decimal)}`,
  }))
}

/** @throws NotDistributable */
function pointOf(kind: Kind, fraction: string, type: DataType): Pick<Quantile, 'ranks' | 'formula'> {
  if (kind === 'discrete') {
    const rank = `(greatest(1, __n - floor(__n - __n * ${fraction})::BIGINT) - 1)`
    return { ranks: [rank], formula: at => at(rank) }
  }
  const place = `((__n - 1) * ${fraction}::DOUBLE)`
  const below = `floor(${place})::BIGINT`
  const above = `ceil(${place})::BIGINT`
  const between =
    kind === 'median'
      ? (low: string, high: string) => `list_median([${low}, ${high}])`
      : interpolation(type, `(${place} - floor(${place}))`)
  const exact = (value: string): string => (kind === 'median' ? `list_median([${value}])` : value)
  return {
    ranks: [below, above],
    formula: at =>
      `CASE WHEN ${below} = ${above} THEN ${exact(at(below))} ELSE ${between(at(below), at(above))} END`,
  }
}

/** Linear interpolation at a fraction of the way between two values. @throws NotDistributable */
function interpolation(type: DataType, fraction: string): (low: string, high: string) => string {
  const weighted = (low: string, high: string): string =>
    `((${low})::DOUBLE * (1 - ${fraction}) + (${high})::DOUBLE * ${fraction})`
  // For doubles, DuckDB's last digit can differ, as it does for sums.
  if (type.kind === 'integer' || isSameType(type, DOUBLE) || isSameType(type, FLOAT)) return weighted
  if (type.kind === 'date' || type.kind === 'timestamptz' || isSameType(type, TIMESTAMP)) {
    const make = type.kind === 'timestamptz' ? 'make_timestamptz' : 'make_timestamp'
    // Infinity is stored as the greatest number of microseconds.
    const micros = (value: string): string =>
      `coalesce(epoch_us(${value}), if(${value} > DATE '1970-01-01', 1, -1) * 9223372036854775807)`
    return (low, high) => {
      const finite = `epoch_us(${low}) + round((epoch_us(${high})::HUGEINT - epoch_us(${low}))::DOUBLE * ${fraction})::HUGEINT`
      const found = `coalesce(${finite}, round(${weighted(micros(low), micros(high))})::HUGEINT)`
      return `if(${low} = ${high} AND isinf(${low}), ${low}, ${make}(${found}::BIGINT))`
    }
  }
  if (type.kind !== 'decimal')
    throw new NotDistributable(`no formula interpolates values of the type ${sqlName(type)}`)
  const { precision, scale } = type
  const units = (value: string): string => `replace(${value}::VARCHAR, '.', '')::HUGEINT`
  const unit = scale === 0 ? '1' : `'0.${'1'.padStart(scale, '0')}'::DECIMAL(${scale},${scale})`
  return (low, high) => {
    const found =
      precision > NARROW_DIGITS
        ? `${units(low)} + trunc((${units(high)} - ${units(low)})::DOUBLE * ${fraction})::HUGEINT`
        : `trunc(${weighted(units(low), units(high))})::HUGEINT`
    return `((${found})::DECIMAL(38,0) * ${unit})::${sqlName(type)}`
  }
}
