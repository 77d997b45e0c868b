import { TIMESTAMP, TIMESTAMPTZ } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import type { Database } from '../../duckdb/database.ts'
import { classesOf, type InferredColumn } from '../inference/inferred-column.ts'
import { matches, parsed } from '../inference/value-checks.ts'

const TIME = String.raw`[1-9]\d{3}-\d\d-\d\d[ T]\d\d:\d\d(?::\d\d(?:\.\d+)?)?`
const ZONE = String.raw`(?:Z|[+-]\d\d(?::?\d\d)?)`
const NANOSECONDS = String.raw`.{19}\.\d{7,}`
const MIDNIGHT = String.raw`.{11}[0:.]+(?:Z|[+-][0:]+)`

/**
 * Gives the type TIMESTAMPTZ to times of which any has `Z` or an offset, as the CSV sniffer does. DuckDB's JSON reader does
 * so only if all have the same spelling.
 * @returns those whose sample has only midnights in UTC, as which JSON holds the `Date` of a DATE
 */
export async function inferInstants(
  inferredColumns: readonly InferredColumn[],
  database: Database,
): Promise<InferredColumn[]> {
  const classify = (_: InferredColumn, text: string): string =>
    `CASE WHEN NOT ${matches(text, `${TIME}${ZONE}?`)} OR ${parsed({ type: TIMESTAMP }, text)} IS NULL THEN 'text' ` +
    `WHEN ${matches(text, NANOSECONDS)} THEN 'fine' ` +
    `WHEN ${matches(text, TIME)} THEN 'local' WHEN ${matches(text, MIDNIGHT)} THEN 'day' ELSE 'instant' END`
  const candidates = inferredColumns.filter(({ type }) => isSameType(type, TIMESTAMP) || type.kind === 'text')
  const days: InferredColumn[] = []
  for (const [inferred, classes] of await classesOf(candidates, classify, database)) {
    const hasZone = classes.has('instant') || classes.has('day')
    if (hasZone && (isSameType(inferred.type, TIMESTAMP) || !classes.has('text'))) inferred.type = TIMESTAMPTZ
    // DuckDB takes nanoseconds for text. `verifyTypes` widens the type for them.
    else if (classes.has('fine') && !classes.has('text')) inferred.type = TIMESTAMP
    if (classes.has('day') && classes.size === 1) days.push(inferred)
  }
  return days
}
