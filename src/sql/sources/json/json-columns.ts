import type { Database } from '../../duckdb/database.ts'
import { noRows } from '../../duckdb/sql-text.ts'
import { CHANGED, leafVerdict, matches, parsed } from '../inference/value-checks.ts'
import type { Column, ValueCheck } from '../../../rdd/plan/fragment.ts'
import { InferenceWarnings } from '../inference/inference-warnings.ts'
import {
  CHECKED_TYPE,
  checkOf,
  classesOf,
  type InferredColumn,
  type TextSample,
} from '../inference/inferred-column.ts'
import { longFractionWarnings } from '../inference/long-fractions.ts'
import { nestedColumns, type Leaf } from '../inference/nested-types.ts'
import { verifyTypes } from '../inference/verify-types.ts'
import { DATE_OPTIONS, TIMESTAMP_OPTIONS } from '../csv/csv-dialect.ts'
import type { InspectionContext } from '../files/file-inspection.ts'

export interface JsonColumns {
  columns: Column[]
  /** The columns as tasks read them: with text for the values that these checks parse. */
  readFor: (checks: readonly ValueCheck[]) => Column[]
  checks: ValueCheck[]
  warnings: string[]
}

/**
 * Verifies the types that DuckDB has found at any depth.
 * @param rowsAs Gives the call that reads the sample with such columns.
 * @param records The call that reads the text of its records.
 */
export async function jsonColumns(
  detected: readonly Column[],
  sampled: Omit<TextSample, 'rows'>,
  rowsAs: (columns: Column[]) => string,
  records: string,
  { database, options }: InspectionContext,
): Promise<JsonColumns> {
  const { passed, isLenient, sampleRows } = options
  const { leaves, mapped } = await nestedColumns(detected, database)
  const sample = { ...sampled, rows: rowsAs(mapped(() => 'VARCHAR')) }
  const hasFormat = [...DATE_OPTIONS, ...TIMESTAMP_OPTIONS].some(name => passed.has(name))
  const isOpen = ({ type }: Leaf): boolean =>
    /^(?:DATE|TIMESTAMP)/.test(type)
      ? !hasFormat
      : CHECKED_TYPE.test(type) || type === 'VARCHAR' || (type === 'JSON' && !passed.has('maximum_depth'))
  const inferredColumns = new Map<string, InferredColumn>(
    leaves.filter(isOpen).map(leaf => [keyOf(leaf), { ...leaf, sample }]),
  )
  // JSON has one spelling for each of these, so the sample cannot contradict them.
  const isProved = ({ type }: InferredColumn): boolean =>
    type === 'BOOLEAN' || (type === 'BIGINT' && !passed.has('convert_strings_to_integers'))
  const numbers = [...inferredColumns.values()].filter(({ type }) => type === 'DOUBLE' || type === 'JSON')
  const warnings = await verifyTypes(
    [...inferredColumns.values()].filter(inferred => !isProved(inferred)),
    { format: 'json', database, isLenient, sampleRows },
  )
  warnings.push(...(await longFractionWarnings(numbers, records, database)))
  const years = await yearChecks(leaves, passed, database)
  // Tasks parse by a format only whole columns, so nested values are checked in the sample.
  const nested = years.filter(({ path }) => path.length > 0).map(check => ({ ...check, sample }))
  warnings.push(...(await shortYearWarnings(nested, database)))
  const checks = [
    ...[...inferredColumns.values()].flatMap(inferred => checkOf(inferred, 'json') ?? []),
    ...years.filter(({ path }) => path.length === 0),
  ]
  const verified = (leaf: Leaf): string => inferredColumns.get(keyOf(leaf))?.type ?? leaf.type
  return {
    // In DuckDB's own spelling.
    columns: await database.describe(noRows(mapped(verified))),
    readFor: wanted => {
      const asText = new Set(wanted.filter(({ kind }) => kind === 'parsed').map(keyOf))
      return mapped(leaf => (asText.has(keyOf(leaf)) ? 'VARCHAR' : verified(leaf)))
    },
    checks,
    warnings,
  }
}

/** With %Y in a user's format, 25/03/24 would be read as the year 24. */
async function yearChecks(
  leaves: readonly Leaf[],
  passed: ReadonlyMap<string, string>,
  database: Database,
): Promise<ValueCheck[]> {
  const checks: ValueCheck[] = []
  for (const [type, names] of Object.entries({ DATE: DATE_OPTIONS, TIMESTAMP: TIMESTAMP_OPTIONS })) {
    const sql = names.map(name => passed.get(name)).find(Boolean)
    if (sql === undefined) continue
    const [[format] = ['']] = await database.rows<[string]>(`SELECT coalesce((${sql})::VARCHAR, '')`)
    // With an offset, the check's conversion would depend on the time zone, and the reader's does not.
    if (!format.includes('%Y') || /%z/i.test(format)) continue
    for (const leaf of leaves) if (leaf.type === type) checks.push({ ...leaf, kind: 'parsed', format })
  }
  return checks
}

async function shortYearWarnings(dates: readonly InferredColumn[], database: Database): Promise<string[]> {
  const classify = (inferred: InferredColumn, text: string): string =>
    `coalesce((${leafVerdict({ ...inferred, kind: 'parsed' }, text, parsed(inferred, text), true)})::VARCHAR, '')`
  const warnings = new InferenceWarnings()
  for (const [inferred, classes] of await classesOf(dates, classify, database))
    for (const example of classes.get(`${CHANGED}`)?.examples ?? [])
      warnings.add(
        inferred,
        example,
        `the %Y of ${inferred.format} reads a short year as one before 1000; name %y in ` +
          `${inferred.type === 'DATE' ? 'dateformat' : 'timestampformat'}, or keep the text with read_json(path, columns = {…})`,
      )
  return warnings.messages()
}

function keyOf({ column, path }: Omit<Leaf, 'type'>): string {
  return JSON.stringify([column, path])
}

/** Whether all dates of a sample are in ISO 8601 without an offset, and all its timestamps are spelled alike. */
export async function hasPlainDates(
  detected: readonly Column[],
  rowsAs: (columns: Column[]) => string,
  database: Database,
): Promise<boolean> {
  const { leaves, mapped } = await nestedColumns(detected, database)
  const sample = { path: '', isComplete: true, rows: rowsAs(mapped(() => 'VARCHAR')) }
  const day = String.raw`[1-9]\d{3}-\d\d-\d\d`
  const classify = ({ type }: InferredColumn, text: string): string =>
    type === 'DATE'
      ? `CASE WHEN ${matches(text, day)} THEN 'date' ELSE 'odd' END`
      : `CASE WHEN NOT ${matches(text, String.raw`${day}[ T]\d\d:\d\d:\d\d(?:\.\d{1,6})?Z?`)} THEN 'odd' ` +
        `ELSE concat(contains(${text}, 'T'), contains(${text}, '.'), suffix(${text}, 'Z')) END`
  const dates = leaves.filter(({ type }) => /DATE|TIMESTAMP/.test(type)).map(leaf => ({ ...leaf, sample }))
  const spellings = new Set(
    (await classesOf(dates, classify, database)).values().flatMap(classes => classes.keys()),
  )
  spellings.delete('date')
  return !spellings.has('odd') && spellings.size <= 1
}
