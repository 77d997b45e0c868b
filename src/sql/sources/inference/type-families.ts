import {
  BIGINT,
  BOOLEAN,
  DATE,
  DECIMAL_DIGITS_MAX,
  DOUBLE,
  HUGEINT,
  isDateOrTimestamp,
  isNumeric,
  TIME,
  TIMESTAMP,
  TIMESTAMPTZ,
  type DataType,
} from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'

export const TIMESTAMP_NS = { ...TIMESTAMP, unit: 'ns' } as const

/** The types whose values a file can write in several notations, grouped by how they are verified. */
type TypeFamily = 'integer' | 'fraction' | 'time'

export function typeFamily(type: DataType): TypeFamily | undefined {
  if (isNumeric(type)) return type.kind === 'integer' ? 'integer' : 'fraction'
  return type.kind === 'date' || type.kind === 'timestamptz' || isSameType(type, TIMESTAMP)
    ? 'time'
    : undefined
}

/** Whether a type is among those that inference gives, and whose values `value-checks.ts` can therefore check. */
export function isCheckedType(type: DataType): boolean {
  if (type.kind === 'decimal') return type.precision === DECIMAL_DIGITS_MAX
  return [BIGINT, HUGEINT, DOUBLE, BOOLEAN, DATE, TIME, TIMESTAMP, TIMESTAMP_NS, TIMESTAMPTZ].some(each =>
    isSameType(each, type),
  )
}

/** A date, a time of day, or both. */
export function isTemporal(type: DataType): boolean {
  return isDateOrTimestamp(type) || type.kind === 'time' || type.kind === 'timetz'
}
