import { isInstant, TIMESTAMP, type TypedColumn } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { asDates, withZones } from '../../duckdb/instants.ts'
import { ignoreDuckError } from '../../duckdb/sql-errors.ts'
import { identifier, noRows } from '../../duckdb/sql-text.ts'
import type { Binder } from '../../parser/binder.ts'

/** Marks the columns of a query in UTC that would be TIMESTAMPTZ in another zone. @param tables By their names in it. */
export async function withInstants(
  sql: string,
  columns: TypedColumn[],
  tables: ReadonlyMap<string, readonly TypedColumn[]>,
  binder: Binder,
): Promise<TypedColumn[]> {
  const zoned = [...tables]
    .filter(([, own]) => own.some(({ type }) => isInstant(type)))
    .map(([name, own]) => `${identifier(name)} AS (${noRows(withZones(own))})`)
  if (zoned.length === 0 || !columns.some(({ type }) => isSameType(type, TIMESTAMP))) return columns
  // Some functions take only a TIMESTAMP.
  const described = await binder.describeText(`WITH ${zoned.join(', ')} FROM (${sql})`).catch(ignoreDuckError)
  if (described === undefined) return columns
  return columns.map((each, at) =>
    each.type.kind === 'timestamp' && described[at]?.type.kind === 'timestamptz' ? asDates(each) : each,
  )
}
