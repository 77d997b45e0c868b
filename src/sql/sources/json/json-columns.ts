import type { Database } from '../../duckdb/database.ts'
import { marked, TIMESTAMPTZ, type SourceColumn } from '../../duckdb/instants.ts'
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
import { inferInstants } from './json-instants.ts'

export interface JsonColumns {
  columns: SourceColumn[]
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
  { database, options, isZoned }: InspectionContext,
): Promise<JsonColumns> {
  const { passed, isLenient, sampleRows } = options
  const { leaves, mapped } = nestedColumns(detected)
  const sample = { ...sampled, rows: rowsAs(mapped(() => 'VARCHAR')) }
  const hasTimeFormat = TIMESTAMP_OPTIONS.some(name => passed.has(name))
  const hasFormat = hasTimeFormat || DATE_OPTIONS.some(name => passed.has(name))
  const isOpen = ({ type }: Leaf): boolean =>
    /^(?:DATE|TIMESTAMP)/.test(type)
      ? !(type === 'DATE' ? hasFormat : hasTimeFormat)
      : CHECKED_TYPE.test(type) || type === 'VARCHAR' || (type === 'JSON' && !passed.has('maximum_depth'))
  const inferredColumns = new Map<string, InferredColumn>(
    leaves.filter(isOpen).map(leaf => [keyOf(leaf), { ...leaf, sample }]),
  )
  const days = hasTimeFormat ? [] : await inferInstants([...inferredColumns.values()], database)
  // JSON has one spelling for each of these, so the sample cannot contradict them.
  const isProved = ({ type }: InferredColumn): boolean =>
    type === 'BOOLEAN' || (type === 'BIGINT' && !passed.has('convert_strings_to_integers'))
  const numbers = [...inferredColumns.values()].filter(({ type }) => type === 'DOUBLE' || type === 'JSON')
  const warnings = await verifyTypes(
    [...inferredColumns.values()].filter(inferred => !isProved(inferred)),
    { format: 'json', database, isLenient, sampleRows },
  )
  warnings.push(...(await longFractionWarnings(numbers, records, database)))
  const formatted = await formatChecks(leaves, passed, database)
  // Tasks parse by a format only whole columns, so nested values are checked in the sample.
  const nested = formatted.filter(({ path }) => path.length > 0).map(check => ({ ...check, sample }))
  warnings.push(...(await nestedFormatWarnings(nested, isZoned, database)))
  const whole = formatted.filter(({ path }) => path.length === 0)
  const checks = [
    ...[...inferredColumns.values()].flatMap(inferred => checkOf(inferred, 'json') ?? []),
    ...whole,
  ]
  const types = new Map([...inferredColumns.values(), ...whole].map(leaf => [keyOf(leaf), leaf.type]))
  const verified = (leaf: Leaf): string => types.get(keyOf(leaf)) ?? leaf.type
  // In DuckDB's own spelling.
  const columns = await database.describe(noRows(mapped(verified)))
  return {
    columns: columns.map(column => typedLikeDates(column, days, isZoned)),
    readFor: wanted => {
      const asText = new Set(wanted.filter(({ kind }) => kind === 'parsed').map(keyOf))
      return mapped(leaf => (asText.has(keyOf(leaf)) ? 'VARCHAR' : verified(leaf)))
    },
    checks,
    warnings,
  }
}

/** A column of instants is a TIMESTAMP in UTC and a TIMESTAMPTZ elsewhere. Nested instants are always TIMESTAMPTZ. */
function typedLikeDates(
  { name, type }: Column,
  days: readonly InferredColumn[],
  isZoned: boolean,
): SourceColumn {
  if (type === TIMESTAMPTZ && !isZoned) return marked({ name, type: 'TIMESTAMP' }, true)
  if (!type.includes(TIMESTAMPTZ)) return { name, type }
  const hasTimes = !days.some(({ column }) => column === name)
  return { ...marked({ name, type }, true), hasTimes, formerType: type.replaceAll(TIMESTAMPTZ, 'TIMESTAMP') }
}

/** With %Y in a user's format, DuckDB's reader takes 25/03/24 for the year 24. With %z, it returns the time in UTC. */
async function formatChecks(
  leaves: readonly Leaf[],
  passed: ReadonlyMap<string, string>,
  database: Database,
): Promise<ValueCheck[]> {
  const checks: ValueCheck[] = []
  for (const [type, names] of Object.entries({ DATE: DATE_OPTIONS, TIMESTAMP: TIMESTAMP_OPTIONS })) {
    const sql = names.map(name => passed.get(name)).find(Boolean)
    if (sql === undefined) continue
    const [[format] = ['']] = await database.rows<[string]>(`SELECT coalesce((${sql})::VARCHAR, '')`)
    const hasZone = /%z/i.test(format)
    if (hasZone ? type === 'DATE' : !format.includes('%Y')) continue
    for (const leaf of leaves)
      if (leaf.type === type)
        checks.push({ ...leaf, kind: 'parsed', type: hasZone ? TIMESTAMPTZ : type, format })
  }
  return checks
}

async function nestedFormatWarnings(
  dates: readonly InferredColumn[],
  isZoned: boolean,
  database: Database,
): Promise<string[]> {
  const classify = (inferred: InferredColumn, text: string): string =>
    `coalesce((${leafVerdict({ ...inferred, kind: 'parsed' }, text, parsed(inferred, text), true)})::VARCHAR, '')`
  const warnings = new InferenceWarnings()
  for (const [inferred, classes] of await classesOf(dates, classify, database)) {
    const [time] = classes.get('')?.examples ?? []
    if (isZoned && inferred.type === TIMESTAMPTZ && time !== undefined)
      warnings.add(
        inferred,
        time,
        `under %z, nested times are read as TIMESTAMP in UTC; AT TIME ZONE 'UTC' makes them instants`,
      )
    for (const example of classes.get(`${CHANGED}`)?.examples ?? [])
      warnings.add(
        inferred,
        example,
        `the %Y of ${inferred.format} reads a short year as one before 1000; name %y in ` +
          `${inferred.type === 'DATE' ? 'dateformat' : 'timestampformat'}, or keep the text with read_json(path, columns = {…})`,
      )
  }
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
  const { leaves, mapped } = nestedColumns(detected)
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
