import type { Column } from '../../rdd/plan/fragment.ts'

export interface SourceColumn extends Column {
  /**
   * A TIMESTAMP that holds instants as their time in UTC, as for `Date` values. A query outside UTC sees it as TIMESTAMPTZ,
   * because it would take a TIMESTAMP for its local time.
   */
  isInstant?: boolean
}

export const TIMESTAMPTZ = 'TIMESTAMP WITH TIME ZONE'
export const DAY_MS = 86_400_000

/** Marks a TIMESTAMP column as one of instants, if `isInstant`. */
export function marked(column: Column, isInstant: boolean): SourceColumn {
  return isInstant && column.type === 'TIMESTAMP' ? { ...column, isInstant } : column
}

/** The columns as a query outside UTC sees them. */
export function withZones(columns: readonly SourceColumn[]): Column[] {
  return columns.map(each => (each.isInstant ? { name: each.name, type: TIMESTAMPTZ } : each))
}

/** Converts between an instant and its time in UTC, in either direction and in every time zone. */
export function atUtc(value: string): string {
  return `timezone('UTC', ${value})`
}

export function isUtcMidnight(instant: string): string {
  return `epoch_us(${instant}) % ${DAY_MS * 1_000} = 0`
}

/** The DATE of a TIMESTAMPTZ. Midnight UTC is how a `Date` holds a day, so it keeps that day in every time zone. */
export function dayOf(instant: string): string {
  return `CASE WHEN ${isUtcMidnight(instant)} THEN ${atUtc(instant)}::DATE ELSE TRY_CAST(${instant} AS DATE) END`
}
