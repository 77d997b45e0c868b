import {
  BIGINT,
  DECIMAL_DIGITS_MAX,
  decimalType,
  DOUBLE,
  FLOAT,
  INTEGER,
  TIMESTAMP,
  type DataType,
} from '../../../rows/types/data-type.ts'
import { conversionOf, type Conversion } from '../../conversions/conversion.ts'
import { LOSSES, lossesOf, type Loss } from '../../conversions/losses.ts'
import { castOperand, roundsNanoseconds } from '../../conversions/time-casts.ts'
import { withLeaves, type Step } from '../tree/leaves.ts'
import { newVariable, reusing } from '../tree/lambdas.ts'
import { fieldShape, isDecimal, isDouble, isUntyped, itemShape, type Shape } from '../tree/shape.ts'
import { applied, quotedText, sql, typeName, type Sql, type Term } from '../tree/sql.ts'
import { FAILURE_MARK } from '../../duckdb/sql-errors.ts'
import { POINT_ZERO } from '../../duckdb/values/value-text.ts'

/** The conversions of a DataFrame that differ from DuckDB's casts, which would change what a value means. */

/** The condition that a conversion of the value has this loss. */
export function suffers(loss: Loss, value: Sql, { from, to }: Pick<Conversion, 'from' | 'to'>): Sql {
  return applied(operand => `(${loss.occurs(conversionOf(operand, from, to))})`, value)
}

/** A whole number becomes `7`, as in JavaScript. */
export function asText(value: Term): Sql {
  const text = sql`CAST(${value} AS VARCHAR)`
  return isDouble(value.shape) ? sql`regexp_replace(${text}, ${quotedText(POINT_ZERO)}, '\\1')` : text
}

/** A value that DuckDB can cast to `to` without rounding its nanoseconds up. */
export function forTimeCast(value: Term, to: DataType): Term {
  if (value.shape !== 'nanoseconds' || !roundsNanoseconds(to)) return value
  const cut = (time: string): string => castOperand(time, { ...TIMESTAMP, unit: 'ns' }, to)
  return { sql: reusing(value, time => applied(cut, time)), shape: 'wall-clock' }
}

/** A value as it enters a list, a struct or a udf, where nothing would convert a `wide` one later. */
export function asNested(value: Term): Term {
  if (isDecimal(value.shape) && value.shape.isWide)
    return { sql: sql`CAST(${value} AS DOUBLE)`, shape: 'rational' }
  if (value.shape !== 'wide') return value
  return { sql: asNumber(value.sql, 'compute it from BIGINT or DOUBLE columns'), shape: 'double' }
}

/** Converts a value to DOUBLE. An integer that a number cannot hold fails the query. */
function asNumber(given: Sql, advice: string): Sql {
  return reusing(given, value => {
    const loss = LOSSES.unsafeInteger
    const isUnsafe = sql`typeof(${value}) LIKE '%INT' AND ${suffers(loss, value, { from: BIGINT, to: DOUBLE })}`
    const failed = failure(value, `${loss.reasons.union}: ${advice}`)
    return sql`(CASE WHEN ${isUnsafe} THEN ${failed} ELSE CAST(${value} AS DOUBLE) END)`
  })
}

/**
 * A value for a column that also gets other values, as in a union. DuckDB would round a long id beside numbers.
 * @param common The shape of that column.
 * @param subject What a message calls all these values.
 * @returns the term's own node if it needs no conversion
 */
export function asCommon(term: Term, common: Shape, subject: string): Sql {
  if (common === 'text' && isDouble(term.shape)) return asText(term)
  // A list without any value is stored as one of texts, which would turn the other elements into text.
  if (itemShape(term.shape) === 'empty' && !isUntyped(itemShape(common)))
    return sql`list_transform(${term}, lambda ${newVariable()}: NULL)`
  return withEachNumber(term, common, (number, shape) =>
    number.shape === 'bigint' && isDouble(shape)
      ? asNumber(number.sql, `cast ${subject} to BIGINT, or to DOUBLE to round`)
      : widened(number, shape, subject),
  )
}

/** Like `asCommon`, for a value that the result need not hold, so that a long integer may be rounded. */
export function asOperand(term: Term, common: Shape, subject: string): Term {
  return { ...term, sql: withEachNumber(term, common, (number, shape) => widened(number, shape, subject)) }
}

function withEachNumber(
  term: Term,
  common: Shape,
  convert: (number: Term, common: Shape) => Sql | undefined,
): Sql {
  // A FLOAT stays one beside a constant that it holds, as in coalesce(share, 0).
  const fitsFloat = (value: unknown): boolean => typeof value === 'number' && Math.fround(value) === value
  if (term.sql.kind === 'parameter' && [term.sql.value].flat().every(fitsFloat)) return term.sql
  return withLeaves(term, (leaf, path) => convert(leaf, path.reduce(partOf, common))) ?? term.sql
}

function partOf(shape: Shape, step: Step): Shape {
  if (step === 'key') return 'other'
  return step === 'item' ? itemShape(shape) : fieldShape(shape, step.field)
}

/**
 * Casts a number so that DuckDB chooses a common type that holds all values. It prefers a FLOAT to any exact type, and
 * gives up places where decimals would need more than 38 digits.
 *
 *   price * share                     →  CAST(price AS DOUBLE) * share
 *   coalesce(sum(fee), sum(price))    →  coalesce(sum(fee), CAST(sum(price) AS DECIMAL(38,4)))
 */
function widened(number: Term, common: Shape, subject: string): Sql | undefined {
  const own = exactTypeOf(number.shape)
  if (own === undefined) return undefined
  const loses = (from: DataType, to: DataType): boolean => lossesOf({ from, to }, 'union', 'avoid').length > 0
  // Beside a DOUBLE, DuckDB would add this cast itself.
  if (isDouble(common)) return loses(own, FLOAT) ? sql`CAST(${number} AS DOUBLE)` : undefined
  if (!isDecimal(common) || common.precision < DECIMAL_DIGITS_MAX) return undefined
  const type = decimalType(common.precision, common.scale)
  if (!loses(type, own)) return undefined
  const reason = `leaves no room for ${type.scale} places: cast ${subject} to a DECIMAL with fewer places, or to DOUBLE`
  return reusing(number, value => {
    const result = sql`TRY_CAST(${value} AS ${typeName(type)})`
    return sql`(CASE WHEN ${result} IS NULL THEN CAST(${failure(value, reason)} AS ${typeName(type)}) ELSE ${result} END)`
  })
}

function exactTypeOf(shape: Shape): DataType | undefined {
  if (isDecimal(shape)) return decimalType(shape.precision, shape.scale)
  if (shape === 'integer') return INTEGER
  return shape === 'bigint' || shape === 'wide' ? BIGINT : undefined
}

/** A cast to DOUBLE that fails with a message. `error()` is volatile, so the planner would not distribute the query. */
export function failure(value: Sql, reason: string): Sql {
  return sql`CAST(${quotedText(FAILURE_MARK)} || ${value} || ${quotedText(` ${reason}`)} AS DOUBLE)`
}
