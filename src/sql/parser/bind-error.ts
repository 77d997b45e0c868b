import { DuckError, NO_COMMIT_TIMESTAMP, sqlInvalid } from '../duckdb/sql-errors.ts'
import { literal } from '../duckdb/sql-text.ts'
import type { Binder } from './binding/binder.ts'
import { located } from './text/source-text.ts'
import type { Statement } from './statement.ts'

/** DuckDB's error for a statement that does not bind, at its position in the user's text. Its tables must be declared. */
export async function bindError(
  error: unknown,
  { sql, text, origin }: Statement,
  { database, udfs }: Binder,
): Promise<unknown> {
  if (!(error instanceof DuckError)) return error
  const invalid = sqlInvalid(
    error.reason
      .replace(/\n+Please try installing[^]*/, ' Shoal loads no extensions.')
      .replace(/column (?:named )?"_commit_timestamp".*/, `$& (${NO_COMMIT_TIMESTAMP})`)
      .replace(/column "filename" not found.*/, '$& The option filename = true of a reader adds it.')
      .replace(
        /has side effects\..*/,
        udfs.length === 0 ? '$&' : 'calls a udf. Repeat the call, or use a subquery.',
      ),
  )
  const position = await faultIn(sql, database)
  return position === undefined ? invalid : located(invalid, text, origin(position))
}

/** DuckDB's message has only a shortened line, but the serialized error has an offset in bytes. */
async function faultIn(sql: string, database: Binder['database']): Promise<number | undefined> {
  const [row] = await database
    .rows<[string | null]>(`SELECT json_serialize_plan(${literal(sql)}) ->> 'position'`)
    .catch(() => [])
  const offset = row?.[0] ?? undefined
  return offset === undefined ? undefined : Buffer.from(sql).toString('utf8', 0, Number(offset)).length
}
