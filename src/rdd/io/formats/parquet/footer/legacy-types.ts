/** Spark marks a file in which it has counted the days before 1582 by the Julian calendar, as old versions always did. */

/** The calendars agree from this day on. */
export const GREGORIAN_MS = Date.UTC(1582, 9, 15)

/** INT32 holds dates, and the others hold timestamps. */
export type TemporalStorage = 'INT32' | 'INT64' | 'INT96'

/** The physical types whose dates or timestamps are in that calendar. @param metadata The footer's keys and values. */
export function legacyTypes(
  metadata: ReadonlyMap<string, { toString(): string } | undefined>,
): TemporalStorage[] {
  const version = Number.parseFloat(String(metadata.get('org.apache.spark.version')))
  const types: TemporalStorage[] = []
  if (version < 3 || metadata.has('org.apache.spark.legacyDateTime')) types.push('INT32', 'INT64')
  if (version < 3.1 || metadata.has('org.apache.spark.legacyINT96')) types.push('INT96')
  return types
}
