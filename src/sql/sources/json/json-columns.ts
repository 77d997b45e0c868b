import {
  BIGINT,
  DOUBLE,
  INSTANT,
  JSON_TEXT,
  transformType,
  VARCHAR,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import type { TypedCheck } from '../../duckdb/typed-plan.ts'
import { DATE_OPTIONS, TIMESTAMP_OPTIONS } from '../files/reader-options.ts'
import type { InspectionContext } from '../files/file-inspection.ts'
import type { ReaderOptions } from '../files/reader-options.ts'
import {
  checkOf,
  markEmptyColumns,
  type InferredColumn,
  type TextSample,
} from '../inference/inferred-column.ts'
import { longFractionWarnings } from '../inference/long-fractions.ts'
import { nestedColumns, type Leaf, type NestedColumns } from '../inference/nested-types.ts'
import { verifyTypes } from '../inference/verify-types.ts'
import { isCheckedType } from '../inference/type-families.ts'
import { formatChecks, nestedFormatWarnings } from './json-dates.ts'
import { inferInstants } from './json-instants.ts'
import { inferMixedText } from './mixed-text.ts'

/** The first records of JSON files. */
export interface JsonSample extends Omit<TextSample, 'rows'> {
  /** Returns a FROM item that reads the records with these columns. */
  rowsAs: (columns: TypedColumn[]) => string
  /** A FROM item that reads the text of each record as `json`. */
  records: string
}

export interface JsonColumns {
  columns: TypedColumn[]
  /** The columns as tasks read them: with text for the values that these checks parse. */
  readFor: (checks: readonly TypedCheck[]) => TypedColumn[]
  checks: TypedCheck[]
  warnings: string[]
}

/**
 * Corrects the types that DuckDB has detected in a sample. The passes work on leaves, which are the scalar types at any
 * depth of a column, and change their types in place.
 */
export async function jsonColumns(
  detected: readonly TypedColumn[],
  { rowsAs, records, ...origin }: JsonSample,
  context: InspectionContext,
): Promise<JsonColumns> {
  const { database, options, isZoned } = context
  const shape = nestedColumns(detected)
  const sample = { ...origin, rows: rowsAs(shape.mapped(() => VARCHAR)) }
  const quotedSample = { ...origin, rows: rowsAs(shape.mapped(() => JSON_TEXT)) }
  const inferred = shape.leaves.filter(leaf => isInferred(leaf, options)).map(leaf => ({ ...leaf, sample }))
  const withFractions = inferred.filter(({ type }) => isSameType(type, DOUBLE) || type.kind === 'json')

  const days = hasAny(options, TIMESTAMP_OPTIONS) ? [] : await inferInstants(inferred, database)
  const mixedWarnings = await inferMixedText(inferred, quotedSample, database, options.syntax)
  const typeWarnings = await verifyLeaves(inferred, context)
  const fractionWarnings = await longFractionWarnings(withFractions, records, database, options.syntax)
  const formatted = await applyFormats(shape.leaves, sample, context)

  const corrected = [...inferred, ...formatted.checks]
  const columns = markEmptyColumns(retyped(shape, [...corrected, ...emptyParts(inferred)]), inferred, [
    sample,
  ])
  return {
    columns: columns.map(column => typedLikeDates(column, days, isZoned)),
    readFor: checks => retyped(shape, [...corrected, ...parsedFromText(checks)]),
    checks: [...inferred.flatMap(leaf => checkOf(leaf, 'json') ?? []), ...formatted.checks],
    warnings: [...mixedWarnings, ...typeWarnings, ...fractionWarnings, ...formatted.warnings],
  }
}

/** Whether the values decide the type of a leaf, rather than an option of the reader. */
function isInferred({ type }: Leaf, options: ReaderOptions): boolean {
  switch (type.kind) {
    case 'date':
      return !hasAny(options, [...DATE_OPTIONS, ...TIMESTAMP_OPTIONS])
    case 'timestamp':
    case 'timestamptz':
      return !hasAny(options, TIMESTAMP_OPTIONS)
    case 'json':
      return !options.passed.has('maximum_depth')
    default:
      return type.kind === 'text' || isCheckedType(type)
  }
}

function hasAny({ passed }: ReaderOptions, names: readonly string[]): boolean {
  return names.some(name => passed.has(name))
}

/** Widens each type that would change a value of the sample. @returns warnings */
function verifyLeaves(
  inferred: readonly InferredColumn[],
  { database, options }: InspectionContext,
): Promise<string[]> {
  const { passed, syntax, isLenient, sampleRows } = options
  const given = hasAny(options, [...DATE_OPTIONS, ...TIMESTAMP_OPTIONS]) ? undefined : {}
  // JSON has one spelling for each of these, so the sample cannot contradict them.
  const isCertain = ({ type }: InferredColumn): boolean =>
    type.kind === 'boolean' || (isSameType(type, BIGINT) && !passed.has('convert_strings_to_integers'))
  const uncertain = inferred.filter(leaf => !isCertain(leaf))
  return verifyTypes(uncertain, { format: 'json', database, syntax, isLenient, sampleRows, given })
}

/** Under `dateformat` and `timestampformat`, columns get checks, and nested leaves get warnings. */
async function applyFormats(
  leaves: readonly Leaf[],
  sample: TextSample,
  { database, options, isZoned }: InspectionContext,
): Promise<Pick<JsonColumns, 'checks' | 'warnings'>> {
  const checks = await formatChecks(leaves, options.passed, database)
  const nested = checks.filter(({ path }) => path.length > 0).map(check => ({ ...check, sample }))
  return {
    checks: checks.filter(({ path }) => path.length === 0),
    warnings: await nestedFormatWarnings(nested, isZoned, database, options.syntax),
  }
}

/** The leaves that tasks read as text, to parse and check them. */
function parsedFromText(checks: readonly TypedCheck[]): Leaf[] {
  return checks.filter(({ kind }) => kind === 'parsed').map(check => ({ ...check, type: VARCHAR }))
}

/** The nested leaves that have no value in any file, with a type that says so. */
function emptyParts(inferred: readonly InferredColumn[]): Leaf[] {
  return inferred.flatMap(({ column, path, type, isEmpty, sample }): Leaf[] =>
    isEmpty && sample.isComplete && path.length > 0 && type.kind === 'json'
      ? [{ column, path, type: { ...type, meaning: 'no-values' } }]
      : [],
  )
}

/** The columns with the types of these leaves. Of several for one place, the last counts. */
function retyped(shape: NestedColumns, leaves: readonly Leaf[]): TypedColumn[] {
  const keyOf = ({ column, path }: Leaf): string => JSON.stringify([column, path])
  const types = new Map(leaves.map(leaf => [keyOf(leaf), leaf.type]))
  return shape.mapped(leaf => types.get(keyOf(leaf)) ?? leaf.type)
}

/** A column of instants is a TIMESTAMP in UTC and a TIMESTAMPTZ elsewhere. Nested instants are always TIMESTAMPTZ. */
function typedLikeDates(
  { name, type }: TypedColumn,
  days: readonly InferredColumn[],
  isZoned: boolean,
): TypedColumn {
  if (type.kind === 'timestamptz' && !isZoned) return { name, type: INSTANT }
  const hasTimes = !days.some(({ column }) => column === name)
  const time: DataType = { kind: 'timestamptz', meaning: 'json-time', hasTimes }
  return { name, type: transformType(type, part => (part.kind === 'timestamptz' ? time : part)) }
}
