import { writeFile } from 'node:fs/promises'
import { isInstant, type TypedColumn } from '../../../rows/types/data-type.ts'
import { isSameType } from '../../../rows/types/duckdb-types.ts'
import { PARQUET_MAGIC } from '../../../rdd/io/formats/parquet/footer/file-tail.ts'
import { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { folded, reader } from '../../duckdb/sql-text.ts'
import { printCheck } from '../../duckdb/typed-plan.ts'
import { commonColumns, mixedTypeWarnings, wideningChecks } from '../inference/common-columns.ts'
import type { InputSplit } from '../../planner/steps/relation.ts'
import {
  inspectEach,
  withSampleErrors,
  SMALL_FILE_BYTES,
  type InspectionContext,
  type InspectionResult,
} from '../files/file-inspection.ts'
import { passedOn } from '../files/reader-options.ts'
import { asDates, withZones } from '../../duckdb/values/instants.ts'
import { LostNanoseconds, withoutZonedNanoseconds, zonedNanosecondColumns } from './lost-nanoseconds.ts'
import { RowGroups } from './row-groups.ts'

/** Reads the footers of all files. DuckDB describes each distinct schema once. */
export async function parquetTable(inspection: InspectionContext): Promise<InspectionResult | undefined> {
  const { files, database, isZoned } = inspection
  const options = passedOn(inspection.options)
  const footers = await inspectEach(inspection, SMALL_FILE_BYTES, file => ParquetFooter.read(file))
  const kinds = new Map<
    string,
    {
      index: number
      path: string
      columns: TypedColumn[]
      instants: string[]
      zonedNanoseconds: string[]
      empty: Set<string>
      hasRows: boolean
    }
  >()
  const groups = new RowGroups({ outlivesFooters: true })
  const nanoseconds = new LostNanoseconds(inspection.options.syntax)
  const splits: InputSplit[][] = []
  const readingOf = files.map(() => -1)
  for (const [index, footer] of footers.entries()) {
    // Releases up to 0.3.0 saved an empty dataset as files without columns, which DuckDB refuses.
    if (footer.groups.length === 0 && footer.names().length === 0) continue
    const file = files[index]!
    const key = [footer.schema, ...footer.marked].join()
    let kind = kinds.get(key)
    if (kind === undefined) {
      const sample = database.newPath()
      await writeFile(sample, [PARQUET_MAGIC, footer.tailFor([])])
      const described = await withSampleErrors(
        'parquet',
        inspection.options.syntax,
        file.path,
        sample,
        database.describe(`FROM ${reader('parquet', [sample], options)}`),
      )
      const instants = footer.instants()
      const columns = described
        .map(withoutZonedNanoseconds)
        .map(each => (instants.includes(each.name) ? asDates(each) : each))
      kinds.set(
        key,
        (kind = {
          index: kinds.size,
          path: file.path,
          columns: isZoned ? withZones(columns) : columns,
          instants: columns.filter(each => isInstant(each.type)).map(({ name }) => folded(name)),
          zonedNanoseconds: inspection.options.truncatesNanoseconds ? [] : zonedNanosecondColumns(described),
          empty: new Set(columns.map(({ name }) => name)),
          hasRows: false,
        }),
      )
    }
    readingOf[index] = kind.index
    if (!inspection.options.truncatesNanoseconds) nanoseconds.add(file.path, footer, kind.columns)
    const columns = kind.columns.map(({ name, type }) => ({ name: folded(name), type }))
    kind.hasRows ||= footer.groups.length > 0
    for (const { column, isAllNull } of footer.groups.flatMap(({ chunks }) => chunks))
      if (!isAllNull) kind.empty.delete(kind.columns[column]?.name ?? '')
    // Rows are numbered from the first row group that DuckDB sees.
    splits.push(groups.add(file, index, footer, columns, !inspection.options.passed.has('file_row_number')))
  }
  if (kinds.size === 0) return undefined
  // The schema of an empty file is used only if it cannot cause a mismatch error.
  const filled = kinds.values().find(({ hasRows }) => hasRows)
  const namesOf = (columns: TypedColumn[]): string =>
    columns
      .map(({ name }) => folded(name))
      .sort()
      .join()
  const schemas = [...kinds.values()].filter(
    ({ hasRows, columns }) =>
      hasRows ||
      filled === undefined ||
      inspection.options.isByName ||
      namesOf(columns) === namesOf(filled.columns),
  )
  const common = await commonColumns(schemas, 'parquet', inspection.options, database)
  const types = new Map(common.map(({ name, type }) => [folded(name), type]))
  const instants = new Set(schemas.flatMap(kind => kind.instants))
  // Where the files differ, a cast needs a field in common with each, and checks may read any field.
  const isUniform = ({ name, type }: TypedColumn): boolean =>
    schemas.every(({ columns }) =>
      columns.every(own => folded(own.name) !== folded(name) || isSameType(own.type, type)),
    )
  return {
    ...groups.sizes(common, isUniform),
    columns: common.map(each => (instants.has(folded(each.name)) ? asDates(each) : each)),
    warnings: mixedTypeWarnings(schemas, common),
    columnFaults: nanoseconds.faults,
    readings: [...kinds.values()].map(kind => ({
      names: kind.columns.map(({ name }) => name),
      options,
      headOptions: [],
      ...(isZoned && kind.instants.length > 0 && { instants: kind.instants }),
      ...(kind.zonedNanoseconds.length > 0 && {
        zonedNanoseconds: kind.zonedNanoseconds,
        isFrame: inspection.options.syntax.isFrame,
      }),
      checks: wideningChecks(kind, types).map(printCheck),
    })),
    readingOf,
    splits: splits.flat(),
  }
}
