import { columnsOption, folded, reader } from '../../duckdb/sql-text.ts'
import type { Column, Reading, ValueCheck } from '../../../rdd/plan/fragment.ts'
import { commonColumns, type Schema } from '../inference/common-columns.ts'
import { checkOf, classesOf, type InferredColumn, type TextSample } from '../inference/inferred-column.ts'
import { verifyTypes } from '../inference/verify-types.ts'
import { DATE_OPTIONS, TIMESTAMP_OPTIONS, TYPE_OPTIONS, type Dialect } from './csv-dialect.ts'
import { withSampleErrors, type InspectionContext, type InspectionResult } from '../files/file-inspection.ts'
import type { ReaderOptions } from '../files/reader-options.ts'
import type { Sample } from '../files/text-sample.ts'

/** Files that begin with the same header. */
export interface HeaderGroup extends Dialect {
  path: string
  sample: Sample
  files: number[]
}

/** Infers the column types across all header groups, and how tasks read and check them. */
export async function csvColumns(
  groups: readonly HeaderGroup[],
  { database, options }: InspectionContext,
): Promise<Pick<InspectionResult, 'columns' | 'readings' | 'warnings'>> {
  // A header alone would make all columns text.
  const filled = groups.filter(({ sample, headLines }) => sample.lines > headLines)
  const inferredColumns = new Map(filled.map(kind => [kind, inferredColumnsOf(kind, options)]))
  const schemas: Schema[] = []
  for (const kind of filled.length > 0 ? filled : groups) {
    const texts = filled.length > 1 ? inferredColumns.get(kind)!.filter(({ type }) => type === 'VARCHAR') : []
    const seen = await withSampleErrors(
      'csv',
      kind.path,
      kind.sample.path,
      classesOf(texts, () => `''`, database),
    )
    schemas.push({
      ...kind,
      empty: new Set(texts.filter(inferred => seen.get(inferred)!.size === 0).map(({ column }) => column)),
    })
  }
  const common = await commonColumns(schemas, { database, isByName: options.isByName, reader: 'read_csv' })
  const types = new Map(common.columns.map(({ name, type }) => [folded(name), type]))
  const all = [...inferredColumns.values()].flat().filter(({ column }) => types.has(folded(column)))
  adoptTypes(all, types)
  const verification = {
    format: 'csv',
    database,
    isLenient: options.isLenient,
    sampleRows: options.sampleRows,
  } as const
  const [{ path, sample } = groups[0]!] = filled
  const typeWarnings = await withSampleErrors('csv', path, sample.path, verifyTypes(all, verification))
  for (const { column, type } of all) types.set(folded(column), type)
  const typed = ({ name, type }: Column): Column => ({ name, type: types.get(folded(name)) ?? type })
  const columns = common.columns.map(typed)
  const hasText = all.some(({ type, isEmpty }) => type === 'VARCHAR' && isEmpty !== true)
  const forms = groups.flatMap(kind =>
    [...kind.warnings, ...formWarnings(kind, inferredColumns.get(kind) ?? [], hasText)].map(
      text => `${kind.path}: ${text}`,
    ),
  )
  return {
    columns,
    readings: groups.map(kind =>
      readingOf(kind, kind.columns.map(typed), inferredColumns.get(kind) ?? [], options),
    ),
    warnings: [...forms, ...common.warnings, ...typeWarnings],
  }
}

/** One for each column without a declared type. */
function inferredColumnsOf(kind: HeaderGroup, options: ReaderOptions): InferredColumn[] {
  const { marks } = options
  const asText = columnsOption(kind.columns.map(({ name }) => ({ name, type: 'VARCHAR' })))
  const sample: TextSample = {
    path: kind.path,
    rows: reader('csv', [kind.sample.path], [...kind.options, ...kind.headOptions, asText]),
    isComplete: kind.sample.isComplete,
    ...(kind.columns.length > 1 && { delimiter: kind.quoting.delimiter }),
  }
  const named = namedColumns(kind.columns, options)
  return kind.columns.flatMap(({ name, type }): InferredColumn[] => {
    if (named.has(folded(name)) || hasNamedFormat(type, options)) return []
    const format = kind.formats.get(type)
    const isNumber = /^(?:BIGINT|DOUBLE|VARCHAR)$/.test(type)
    return [
      {
        sample,
        column: name,
        path: [],
        type,
        ...(format && { format }),
        ...(isNumber && marks && { marks }),
      },
    ]
  })
}

/** The folded names of the columns with a declared type. DuckDB converts these unchecked. */
function namedColumns(columns: readonly Column[], { passed, isAllText }: ReaderOptions): Set<string> {
  const named = folded(TYPE_OPTIONS.map(name => passed.get(name) ?? '').join(''))
  const keys = Array.from(
    named.matchAll(/(?:'((?:[^']|'')*)'|"([^"]*)"|([\p{L}\p{N}_]+))\s*:/gu),
    ([, ...forms]) => forms.join('').replaceAll("''", "'"),
  )
  if (keys.length > 0 && !isAllText) return new Set(keys)
  // A list has the types of the first columns.
  const listed = /^(?:\[|(?:\w+\.)?list_value\()/.test(named)
    ? named.match(/'(?:[^']|'')*'/g)?.length
    : undefined
  const count = isAllText ? Infinity : named === '' ? 0 : listed
  return new Set(columns.slice(0, count).map(({ name }) => folded(name)))
}

/** Applies the table's types. A column that was empty also gets the date format of the other files. */
function adoptTypes(inferredColumns: readonly InferredColumn[], types: ReadonlyMap<string, string>): void {
  for (const [name, alike] of Map.groupBy(inferredColumns, ({ column }) => folded(column))) {
    const type = types.get(name)!
    const format = alike.find(inferred => inferred.format !== undefined)?.format
    const isTime = /^(?:DATE|TIME)/.test(type)
    for (const inferred of alike) {
      if (isTime) delete inferred.marks
      if (!isTime) delete inferred.format
      else if (inferred.type === 'VARCHAR' && format !== undefined) inferred.format = format
      inferred.type = type
    }
  }
}

function formWarnings(
  kind: HeaderGroup,
  inferredColumns: readonly InferredColumn[],
  hasText: boolean,
): string[] {
  const { columns, quoting, isSpaced, hasHeader } = kind
  const warnings: string[] = []
  const { name } = columns.at(-1)!
  if (
    hasHeader &&
    /^column\d+$/.test(name) &&
    inferredColumns.some(inferred => inferred.column === name && inferred.isEmpty)
  )
    warnings.push(
      `its lines end with a delimiter, which makes an empty column "${name}"; SELECT * EXCLUDE (${name}) leaves it out, ` +
        `and read_csv(path, types = {'${name}': 'VARCHAR'}) keeps it without this warning`,
    )
  if (isSpaced && hasText)
    warnings.push(
      `it has a space after each delimiter, which stays at the start of texts; read_csv(path, delim = '${quoting.delimiter} ') ` +
        `leaves it out, and delim = '${quoting.delimiter}' keeps it without this warning`,
    )
  return warnings
}

/** With %Y in a user's format, 25/03/24 would be read as the year 24. */
function yearChecks(kind: HeaderGroup, columns: readonly Column[], options: ReaderOptions): ValueCheck[] {
  const named = namedColumns(columns, options)
  return columns.flatMap(({ name, type }, index): ValueCheck[] => {
    const format = kind.formats.get(type)
    const isNamed = hasNamedFormat(type, options) && kind.columns[index]!.type === type
    return isNamed && !named.has(folded(name)) && format?.includes('%Y')
      ? [{ column: name, path: [], kind: 'parsed', type, format }]
      : []
  })
}

function hasNamedFormat(type: string, { passed }: ReaderOptions): boolean {
  const names = type === 'DATE' ? DATE_OPTIONS : type.startsWith('TIMESTAMP') ? TIMESTAMP_OPTIONS : []
  return names.some(name => passed.has(name))
}

function readingOf(
  kind: HeaderGroup,
  columns: readonly Column[],
  inferredColumns: readonly InferredColumn[],
  options: ReaderOptions,
): Reading {
  const { isLenient, skipsEmptyRows, footerLines } = options
  const checks = [
    ...inferredColumns.flatMap(inferred => checkOf(inferred, 'csv') ?? []),
    ...yearChecks(kind, columns, options),
  ]
  const asText = new Set(checks.map(({ column }) => column))
  const read = columns.map(({ name, type }) => ({ name, type: asText.has(name) ? 'VARCHAR' : type }))
  return {
    names: columns.map(({ name }) => name),
    options: [...kind.options, columnsOption(read)],
    headOptions: kind.headOptions,
    quoting: kind.quoting,
    headLines: kind.headLines,
    checks,
    isLenient,
    ...(columns.length === 1 && columns[0]!.type !== 'VARCHAR' && { spacesAreNull: true }),
    ...(skipsEmptyRows !== undefined && { skipsEmptyRows }),
    ...(footerLines !== undefined && { footerLines }),
  }
}
