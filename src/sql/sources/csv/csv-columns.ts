import { isSavedFile } from '../../../rdd/io/formats/csv/csv-structure.ts'
import { loneHeaderWarning } from '../../../rdd/io/untidy/classifier.ts'
import {
  BIGINT,
  DOUBLE,
  isDateOrTimestamp,
  VARCHAR,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { columnsOption, folded, reader } from '../../duckdb/sql-text.ts'
import type { Reading } from '../../../rdd/plan/fragment.ts'
import { printCheck, type TypedCheck } from '../../duckdb/typed-plan.ts'
import { commonColumns, type Schema } from '../inference/common-columns.ts'
import {
  checkOf,
  classesOf,
  markEmptyColumns,
  type InferredColumn,
  type TextSample,
} from '../inference/inferred-column.ts'
import { verifyTypes } from '../inference/verify-types.ts'
import { DeclaredColumns, timeChecks } from '../inference/declared-columns.ts'
import { givenIn } from '../inference/column-notations.ts'
import { isTemporal } from '../inference/type-families.ts'
import type { Dialect } from './csv-dialect.ts'
import { declaredIn } from './declared-dialect.ts'
import { withSampleErrors, type InspectionContext, type InspectionResult } from '../files/file-inspection.ts'
import { DATE_OPTIONS, TIMESTAMP_OPTIONS, type ReaderOptions } from '../files/reader-options.ts'
import type { Sample } from '../files/text-sample.ts'
import { checksBeside, columnWithText, type FileValue } from '../../duckdb/values/file-values.ts'

/** Files that begin with the same header. */
export interface HeaderGroup extends Dialect {
  path: string
  sample: Sample
  files: number[]
}

/** Infers the column types across all header groups, and how tasks read and check them. */
export async function csvColumns(
  groups: readonly HeaderGroup[],
  { database, options, mergesSchema = false }: InspectionContext,
): Promise<Pick<InspectionResult, 'columns' | 'readings' | 'warnings' | 'inference'>> {
  const { syntax } = options
  // A header alone would make all columns text.
  const filled = groups.filter(({ sample, headLines }) => sample.lines > headLines)
  const samples = new Map(groups.map(group => [group, textSampleOf(group)]))
  const inferredColumns = new Map(
    filled.map(group => [group, inferredColumnsOf(group, samples.get(group)!, options)]),
  )
  const declaredColumns = filled.flatMap(group => declaredColumnsOf(group, samples.get(group)!, options))
  const declared = new DeclaredColumns(declaredColumns, { database, options })
  const schemas: Schema[] = []
  for (const group of filled.length > 0 ? filled : groups) {
    const texts =
      filled.length > 1 ? inferredColumns.get(group)!.filter(({ type }) => type.kind === 'text') : []
    const seen = await withSampleErrors(
      'csv',
      syntax,
      group.path,
      group.sample.path,
      classesOf(texts, () => `''`, database),
    )
    schemas.push({
      ...group,
      empty: new Set(texts.filter(inferred => seen.get(inferred)!.size === 0).map(({ column }) => column)),
    })
  }
  const common = await commonColumns(schemas, 'csv', options, database)
  const types = new Map(common.map(({ name, type }) => [folded(name), type]))
  const all = [...inferredColumns.values()].flat().filter(({ column }) => types.has(folded(column)))
  for (const inferred of all) {
    inferred.type = types.get(folded(inferred.column))!
    if (isTemporal(inferred.type)) delete inferred.marks
  }
  const verification = {
    format: 'csv',
    syntax,
    database,
    isLenient: options.isLenient,
    sampleRows: options.sampleRows,
    declared,
    given: options.passed.has('auto_type_candidates') ? undefined : givenIn(options),
  } as const
  const [{ path, sample } = groups[0]!] = filled
  const typeWarnings = await withSampleErrors(
    'csv',
    syntax,
    path,
    sample.path,
    verifyTypes(all, verification),
  )
  for (const { column, type } of all) types.set(folded(column), type)
  const typed = ({ name, type }: TypedColumn): TypedColumn => ({
    name,
    type: types.get(folded(name)) ?? type,
  })
  const columns = common.map(column => declared.withMeaning(typed(column)))
  const forms = groups.flatMap(group =>
    [...group.warnings, ...loneHeaderWarnings(group)].map(text => `${group.path}: ${text}`),
  )
  const readingsOf = (texts: readonly FileValue[]): Reading[] =>
    groups.map(group => {
      const own = group.columns.map(column => columnWithText(texts, typed(column)))
      const checks = [
        ...(inferredColumns.get(group) ?? []).flatMap(inferred => checkOf(inferred, 'csv') ?? []),
        ...declared.checksOf(samples.get(group)!),
        ...yearChecks(group, own, options),
        ...(options.detects === false ? undetectedChecks(group, options) : []),
      ]
      return readingOf(group, own, checksBeside(texts, checks), options)
    })
  const named = declaredIn(columns, options)
  const withoutValues = (column: TypedColumn): TypedColumn =>
    options.isAllText || named.has(column.name) || column.type.kind !== 'text'
      ? column
      : { ...column, type: { ...column.type, meaning: 'no-values' } }
  const hasRecords = filled.length > 0 || groups.some(group => !group.sample.isComplete)
  const omission = mergesSchema ? outsideSchemaWarning(filled, options) : undefined
  return {
    columns: hasRecords ? markEmptyColumns(columns, all, [...samples.values()]) : columns.map(withoutValues),
    readings: readingsOf([]),
    inference: {
      names: columns.map(({ name }) => name).filter(name => !named.has(name)),
      formats: options.formats,
      withText: texts => ({ readings: readingsOf(texts) }),
    },
    warnings: [...forms, ...(omission === undefined ? [] : [omission]), ...typeWarnings],
  }
}

function textSampleOf(group: HeaderGroup): TextSample {
  const asText = columnsOption(group.columns.map(({ name }) => ({ name, type: VARCHAR })))
  return {
    path: group.path,
    rows: reader('csv', [group.sample.path], [...group.options, ...group.headOptions, asText]),
    isSaved: isSavedFile(group.path),
    isComplete: group.sample.isComplete,
    formats: group.formats,
    ...(group.columns.length > 1 && { delimiter: group.quoting.delimiter }),
  }
}

function undetectedChecks({ columns }: HeaderGroup, options: ReaderOptions): TypedCheck[] {
  const leaves = Array.from(declaredIn(columns, options), ([column, type]) => ({ column, path: [], type }))
  return timeChecks(leaves, options)
}

/** With auto_detect = false there are none, and DuckDB's reader converts all but dates and times unchecked. */
function declaredColumnsOf(group: HeaderGroup, sample: TextSample, options: ReaderOptions): InferredColumn[] {
  if (options.detects === false) return []
  return Array.from(declaredIn(group.columns, options), ([column, type]) => ({
    sample,
    column,
    path: [],
    type,
  }))
}

/** The format of a type's values, unless it is ISO 8601. */
function localFormat({ formats }: HeaderGroup, type: DataType): string | undefined {
  const format = formats.get(type.kind)
  return format === '%Y-%m-%d' ? undefined : format
}

/** One for each column without a declared type. */
function inferredColumnsOf(group: HeaderGroup, sample: TextSample, options: ReaderOptions): InferredColumn[] {
  const { marks } = options
  const declared = declaredIn(group.columns, options)
  return group.columns.flatMap(({ name, type }): InferredColumn[] => {
    if (declared.has(name) || hasNamedFormat(type, options)) return []
    const isNumber = [BIGINT, DOUBLE, VARCHAR].some(each => isSameType(each, type))
    return [
      {
        sample,
        column: name,
        path: [],
        type,
        ...(isNumber && marks && { marks }),
      },
    ]
  })
}

function loneHeaderWarnings({ columns, hasHeader, sample, headLines }: HeaderGroup): string[] {
  const isOnlyHeader = hasHeader && sample.isComplete && sample.lines <= headLines
  const warning = isOnlyHeader ? loneHeaderWarning(columns.map(column => column.name)) : undefined
  return warning === undefined ? [] : [warning]
}

/** With %Y in a user's format, 25/03/24 would be read as the year 24. */
function yearChecks(
  group: HeaderGroup,
  columns: readonly TypedColumn[],
  options: ReaderOptions,
): TypedCheck[] {
  const declared = declaredIn(columns, options)
  return columns.flatMap(({ name, type }, index): TypedCheck[] => {
    const format = localFormat(group, type)
    const isNamed = hasNamedFormat(type, options) && isSameType(group.columns[index]!.type, type)
    return isNamed && !declared.has(name) && format?.includes('%Y')
      ? [{ column: name, path: [], kind: 'parsed', type, format }]
      : []
  })
}

function hasNamedFormat(type: DataType, { passed }: ReaderOptions): boolean {
  const names = type.kind === 'date' ? DATE_OPTIONS : isDateOrTimestamp(type) ? TIMESTAMP_OPTIONS : []
  return names.some(name => passed.has(name))
}

function readingOf(
  group: HeaderGroup,
  columns: readonly TypedColumn[],
  checks: TypedCheck[],
  options: ReaderOptions,
): Reading {
  const { isLenient, footerLines, skipsEmptyRows, syntax, dropsMalformed } = options
  const unselected = dropsMalformed ? outsideSchema(columns, options) : []
  const asText = new Set([...unselected, ...checks.map(({ column }) => column)])
  const read = columns.map(({ name, type }) => ({ name, type: asText.has(name) ? VARCHAR : type }))
  return {
    ...group.form,
    names: columns.map(({ name }) => name),
    options: [...group.options, columnsOption(read)],
    ...(syntax.isFrame && { isFrame: true, dropsMalformed }),
    headOptions: group.headOptions,
    checks: checks.filter(({ column }) => !unselected.includes(column)).map(printCheck),
    isLenient,
    ...(columns.length === 1 && columns[0]!.type.kind !== 'text' && { spacesAreNull: true }),
    ...(skipsEmptyRows !== undefined && { skipsEmptyRows }),
    ...(footerLines !== undefined && { footerLines }),
    ...(footerLines === undefined && !isSavedFile(group.path) && { refusesTotal: true }),
  }
}

/** Neither `mergeSchema` nor `unionByName` adds columns to a DataFrame with a schema. */
function outsideSchemaWarning(groups: readonly HeaderGroup[], options: ReaderOptions): string | undefined {
  if (!options.syntax.isFrame || options.isByName === false) return undefined
  const wider = groups.find(({ columns }) => outsideSchema(columns, options).length > 0)
  if (wider === undefined) return undefined
  const names = outsideSchema(wider.columns, options).map(name => `"${name}"`)
  return (
    `${wider.path}: columns that the schema lacks are left out: ${names.join(', ')}; ` +
    `{ types, unionByName: true } in place of { schema } reads them, and a select() after that leaves them out without this warning`
  )
}

/** A DataFrame with a schema lacks these columns, so their values make no record malformed. */
function outsideSchema(columns: readonly TypedColumn[], options: ReaderOptions): string[] {
  if (options.declared?.option !== 'schema') return []
  const declared = declaredIn(columns, options)
  return columns.map(({ name }) => name).filter(name => !declared.has(name))
}
