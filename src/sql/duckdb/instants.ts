import { types } from 'node:util'
import {
  INSTANT,
  isInstant,
  TIMESTAMP,
  TIMESTAMPTZ,
  type DataType,
  type TypedColumn,
} from '../../rows/types/data-type.ts'
import { isSameType } from '../../rows/types/duckdb-types.ts'

/** `Date` values in SQL. A column of them is a TIMESTAMP of instants in UTC, and a TIMESTAMPTZ in any other time zone. */

export const DAY_MS = 86_400_000

/** A column of timestamps with the meaning of `Date` values. Other columns stay as they are. */
export function asDates(column: TypedColumn): TypedColumn {
  if (column.type.kind === 'timestamptz')
    return { ...column, type: { kind: 'timestamptz', meaning: 'js-date', hasTimes: false } }
  return isSameType(column.type, TIMESTAMP) ? { ...column, type: INSTANT } : column
}

export function holdsDates(type: DataType): boolean {
  return isInstant(type) || (type.kind === 'timestamptz' && 'hasTimes' in type)
}

/** Whether a type holds `Date` values, of which none is known to have another time than midnight UTC. */
export function mayHoldDays(type: DataType): boolean {
  return isInstant(type) || (type.kind === 'timestamptz' && 'hasTimes' in type && !type.hasTimes)
}

/** The columns as a query outside UTC sees them. */
export function withZones(columns: readonly TypedColumn[]): TypedColumn[] {
  return columns.map(each => (isInstant(each.type) ? { name: each.name, type: TIMESTAMPTZ } : each))
}

/** Converts between an instant and its time in UTC, in either direction and in every time zone. */
export function atUtc(value: string): string {
  return `timezone('UTC', ${value})`
}

/** Whether a value is a `Date` at midnight UTC, as which JavaScript gets a DATE. */
export function isDay(value: unknown): boolean {
  return types.isDate(value) && value.getTime() % DAY_MS === 0
}

export function isUtcMidnight(instant: string): string {
  return `epoch_us(${instant}) % ${DAY_MS * 1_000} = 0`
}

/** The DATE of a TIMESTAMPTZ. Midnight UTC is how a `Date` holds a day, so it keeps that day in every time zone. */
export function dayOf(instant: string): string {
  return `CASE WHEN ${isUtcMidnight(instant)} THEN ${atUtc(instant)}::DATE ELSE TRY_CAST(${instant} AS DATE) END`
}
