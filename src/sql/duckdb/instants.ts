import { types } from 'node:util'
import type { Column } from '../../rdd/plan/fragment.ts'

export interface SourceColumn extends Column {
  /**
   * A TIMESTAMP that holds instants as their time in UTC, as for `Date` values. A query outside UTC sees it as TIMESTAMPTZ,
   * because it would take a TIMESTAMP for its local time.
   */
  isInstant?: boolean
  /** Such a column as the TIMESTAMPTZ that a query outside UTC sees. */
  isZonedInstant?: boolean
  /** Statistics or a sample show that such a column has other times than midnight UTC. */
  hasTimes?: boolean
  /** A DataFrame converts it to a number for JavaScript: a count, for example, or a long decimal. */
  isNumber?: boolean
  /** JSON only: its type with TIMESTAMP for the inferred instants, as releases up to 0.4.0 read it. */
  formerType?: string
}

export const TIMESTAMPTZ = 'TIMESTAMP WITH TIME ZONE'
export const DAY_MS = 86_400_000

/** Marks a timestamp column as one of instants, if `isInstant`. */
export function marked(column: Column, isInstant: boolean): SourceColumn {
  if (isInstant && column.type === TIMESTAMPTZ) return { ...column, isZonedInstant: true }
  return isInstant && column.type === 'TIMESTAMP' ? { ...column, isInstant } : column
}

export function holdsDates({ isInstant = false, isZonedInstant = false }: SourceColumn): boolean {
  return isInstant || isZonedInstant
}

/** The columns as a query outside UTC sees them. */
export function withZones(columns: readonly SourceColumn[]): Column[] {
  return columns.map(each => (each.isInstant ? { name: each.name, type: TIMESTAMPTZ } : each))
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
