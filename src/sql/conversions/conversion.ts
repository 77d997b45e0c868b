import { isAnyTimestamp, TIMESTAMP, type DataType } from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { dayOf } from '../duckdb/values/instants.ts'
import { castOperand } from './time-casts.ts'

/** A value before and after a cast, both as SQL. */
export interface Conversion {
  from: DataType
  to: DataType
  value: string
  /** NULL where the cast fails. */
  result: string
}

export function conversionOf(value: string, from: DataType, to: DataType): Conversion {
  return { from, to, value, result: resultOf(value, from, to) }
}

function resultOf(value: string, from: DataType, to: DataType): string {
  const cast = (operand: string): string => `TRY_CAST(${operand} AS ${sqlName(to)})`
  if (from.kind === 'timestamptz' && to.kind === 'date') return dayOf(value)
  // The shortest text of a float is the number that was meant: 19.99, not 19.98999977.
  if (from.kind === 'float' && to.kind === 'decimal') return cast(`${value}::VARCHAR`)
  // A long sum of integers becomes the same float as its text.
  if (from.kind === 'decimal' && from.scale === 0 && to.kind === 'float') return cast(`${value}::VARCHAR`)
  if (from.kind === 'timestamp' && isAnyTimestamp(to))
    return cast(`TRY_CAST(${castOperand(value, from, TIMESTAMP)} AS TIMESTAMP)`)
  return cast(castOperand(value, from, to))
}
