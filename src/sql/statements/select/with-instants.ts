import type { Column } from '../../../rdd/plan/fragment.ts'
import { marked, TIMESTAMPTZ, withZones, type SourceColumn } from '../../duckdb/instants.ts'
import { ignoreDuckError } from '../../duckdb/sql-errors.ts'
import { identifier, noRows } from '../../duckdb/sql-text.ts'
import type { Binder } from '../../parser/binder.ts'

/** Marks the columns of a query in UTC that would be TIMESTAMPTZ in another zone. @param tables By their names in it. */
export async function withInstants(
  sql: string,
  columns: Column[],
  tables: ReadonlyMap<string, readonly SourceColumn[]>,
  binder: Binder,
): Promise<SourceColumn[]> {
  const zoned = [...tables]
    .filter(([, own]) => own.some(({ isInstant }) => isInstant))
    .map(([name, own]) => `${identifier(name)} AS (${noRows(withZones(own))})`)
  if (zoned.length === 0 || !columns.some(({ type }) => type === 'TIMESTAMP')) return columns
  // Some functions take only a TIMESTAMP.
  const described = await binder.describeText(`WITH ${zoned.join(', ')} FROM (${sql})`).catch(ignoreDuckError)
  if (described === undefined) return columns
  return columns.map((each, at) =>
    marked(each, each.type === 'TIMESTAMP' && described[at]?.type === TIMESTAMPTZ),
  )
}
