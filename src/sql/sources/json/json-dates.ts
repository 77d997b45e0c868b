import { optionNeeded } from '../../../base/content/bad-content.ts'
import {
  DATE,
  isDateOrTimestamp,
  TIMESTAMP,
  TIMESTAMPTZ,
  VARCHAR,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import type { Database } from '../../duckdb/database.ts'
import type { TypedCheck } from '../../duckdb/typed-plan.ts'
import { DATE_OPTIONS, TIMESTAMP_OPTIONS } from '../files/reader-options.ts'
import { InferenceWarnings } from '../inference/inference-warnings.ts'
import { classesOf, type InferredColumn } from '../inference/inferred-column.ts'
import { nestedColumns, type Leaf } from '../inference/nested-types.ts'
import { nameOf } from '../inference/type-mismatch.ts'
import { CHANGED, leafVerdict, matches, parsed } from '../inference/value-checks.ts'
import type { ReaderSyntax } from '../../duckdb/reader-syntax.ts'

/** How the dates and times of a JSON sample are spelled. */

/**
 * The checks of dates and times whose format the user has named. With %Y, DuckDB's reader takes 25/03/24 for the year 24.
 * With %z, it returns the time in UTC.
 */
export async function formatChecks(
  leaves: readonly Leaf[],
  passed: ReadonlyMap<string, string>,
  database: Database,
): Promise<TypedCheck[]> {
  const checks: TypedCheck[] = []
  for (const type of [DATE, TIMESTAMP]) {
    const names = type.kind === 'date' ? DATE_OPTIONS : TIMESTAMP_OPTIONS
    const sql = names.map(name => passed.get(name)).find(Boolean)
    if (sql === undefined) continue
    const [[format] = ['']] = await database.rows<[string]>(`SELECT coalesce((${sql})::VARCHAR, '')`)
    const hasZone = /%z/i.test(format)
    if (hasZone ? type.kind === 'date' : !format.includes('%Y')) continue
    for (const leaf of leaves)
      if (isSameType(leaf.type, type))
        checks.push({ ...leaf, kind: 'parsed', type: hasZone ? TIMESTAMPTZ : type, format })
  }
  return checks
}

/** Tasks parse only whole columns by a format, so nested values are checked in the sample. @throws BAD_CONTENT for a short year */
export async function nestedFormatWarnings(
  dates: readonly InferredColumn[],
  isZoned: boolean,
  database: Database,
  syntax: ReaderSyntax,
): Promise<string[]> {
  const classify = (inferred: InferredColumn, text: string): string =>
    `coalesce((${leafVerdict({ ...inferred, kind: 'parsed' }, text, parsed(inferred, text), true)})::VARCHAR, '')`
  const warnings = new InferenceWarnings(syntax)
  for (const [inferred, classes] of await classesOf(dates, classify, database)) {
    const [time] = classes.get('')?.examples ?? []
    if (isZoned && inferred.type.kind === 'timestamptz' && time !== undefined)
      warnings.add(
        inferred,
        time,
        `under %z, nested times are read as TIMESTAMP in UTC; AT TIME ZONE 'UTC' makes them instants`,
      )
    const [short] = classes.get(`${CHANGED}`)?.examples ?? []
    if (short !== undefined)
      throw optionNeeded(
        inferred.sample.path,
        `column "${nameOf(inferred)}" has ${short}, which the %Y of ${inferred.format} would read as a year before 1000; name %y in ` +
          `${syntax.name(inferred.type.kind === 'date' ? 'dateFormat' : 'timestampFormat')}, ` +
          `or keep the text with ${syntax.call('json', { schema: {} })}`,
      )
  }
  return warnings.messages()
}

/** Whether all dates of a sample are in ISO 8601 without an offset, and all its timestamps are spelled alike. */
export async function hasPlainDates(
  detected: readonly TypedColumn[],
  rowsAs: (columns: TypedColumn[]) => string,
  database: Database,
): Promise<boolean> {
  const { leaves, mapped } = nestedColumns(detected)
  const sample = { path: '', isComplete: true, rows: rowsAs(mapped(() => VARCHAR)) }
  const day = String.raw`[1-9]\d{3}-\d\d-\d\d`
  const classify = ({ type }: InferredColumn, text: string): string =>
    type.kind === 'date'
      ? `CASE WHEN ${matches(text, day)} THEN 'date' ELSE 'odd' END`
      : `CASE WHEN NOT ${matches(text, String.raw`${day}[ T]\d\d:\d\d:\d\d(?:\.\d{1,6})?Z?`)} THEN 'odd' ` +
        `ELSE concat(contains(${text}, 'T'), contains(${text}, '.'), suffix(${text}, 'Z')) END`
  const dates = leaves.filter(({ type }) => isDateOrTimestamp(type)).map(leaf => ({ ...leaf, sample }))
  const spellings = new Set(
    (await classesOf(dates, classify, database)).values().flatMap(classes => classes.keys()),
  )
  spellings.delete('date')
  return !spellings.has('odd') && spellings.size <= 1
}
