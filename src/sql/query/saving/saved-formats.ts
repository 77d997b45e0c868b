import { INSTANT_KEY } from '../../../rdd/io/formats/parquet/parquet-types.ts'
import {
  DECIMAL_DIGITS_MAX,
  decimalType,
  isInstant,
  isUnnamedStruct,
  TIMESTAMP,
  VARCHAR,
  transformType,
  type DataType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { parseDeclaredType } from '../../../rows/types/declared-types.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import type { TableFiles, VectorFiles } from '../../delta/write/table-layout.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { identifier, literal, renamed, withUniqueNames } from '../../duckdb/sql-text.ts'
import type { CsvSaveOptions } from '../../../rdd/io/formats/csv/csv-text.ts'
import { escapeFormula } from '../../../rdd/io/formats/formulas.ts'
import { storedColumns } from '../../../rdd/io/formats/named-files.ts'
import type { ParquetSaveOptions } from '../../../rdd/io/formats/parquet/parquet-bytes.ts'
import type { CompressionOptions, PartitionOptions } from '../../../rdd/lineage/saved-lineage.ts'
import type { FragmentOutput } from '../../../rdd/plan/fragment.ts'
import type { Step } from '../../planner/steps/step.ts'
import { castOperand } from '../../conversions/time-casts.ts'
import { atUtc, dayOf, withNestedZones } from '../../duckdb/values/instants.ts'
import type { PointZeroFolders } from '../../../rdd/io/formats/point-zero-folders.ts'
import { withIntervalsChecked } from './parquet-intervals.ts'
import {
  checkFolderType,
  inCsv,
  inFolder,
  inJson,
  withFormulaEscaped,
  type SavedValue,
} from './saved-values.ts'

/** What decides the spelling of values, besides their types and the user's options. */
interface Spelling {
  /** The query is that of a DataFrame. */
  isFrame?: boolean
  /** SQL for the text of a column in CSV. @default Shoal's own spelling */
  textOf?: (column: TypedColumn) => string
  /** The files get a first column of zeros. */
  hasConstant?: boolean
  /** Those of the directory that the files are appended to. */
  pointZeroFolders?: PointZeroFolders
}

/** A format that DuckDB writes, with the options that datasets have for it. */
export type SavedFormat = PartitionOptions &
  Spelling &
  (
    | ({ format: 'parquet' } & ParquetSaveOptions)
    | ({ format: 'csv' } & CsvSaveOptions & CompressionOptions)
    | ({ format: 'json' } & CompressionOptions)
  )

/** Projects a step to the data columns followed by the partition columns as text, and chooses its file output. */
export function savedAs(
  step: Step,
  saved: SavedFormat | TableFiles | VectorFiles,
): { step: Step; output: FragmentOutput } {
  if (saved.format === 'vectors') return { step, output: { kind: 'vectors', files: saved.files } }
  if (saved.format === 'delta')
    return {
      step: { ...step, columns: saved.columns, sql: saved.select(step.sql) },
      output: {
        kind: 'file',
        options: copyOptions({ format: 'parquet' }),
        partitionBy: saved.partitionBy,
        statistics: true,
      },
    }
  const partitionBy = [saved.partitionBy ?? []].flat()
  const all = columnsOf(step.columns, saved)
  const stored = storedColumns(
    all.map(({ name }) => name),
    partitionBy,
  )
  const columns = all.filter(({ name }) => stored.includes(name))
  const values = [
    ...columns.map(column => fileValue(findColumn(step.columns, column.name), column, saved)),
    ...partitionBy.map(name => folderValue(findColumn(step.columns, name), all, saved)),
  ]
  const isEscaped = saved.format === 'csv' && saved.escapeFormulas === true
  const written = [...columns.map(({ name }) => name), ...partitionBy].map((name, at) => ({
    name: isEscaped ? escapeFormula(name) : name,
    type: values[at]!.type,
  }))
  if (saved.hasConstant === true) {
    values.unshift({ sql: `'0'`, type: VARCHAR })
    written.unshift({ name: 'constant', type: VARCHAR })
  }
  return {
    step: {
      ...step,
      columns: withUniqueNames(written),
      sql: `SELECT ${values.map(({ sql }) => sql).join(', ')} FROM ${renamed(step.sql, step.columns)}`,
    },
    output: {
      kind: 'file',
      options: copyOptions(saved, columns),
      ...(partitionBy.length > 0 && { partitionBy }),
    },
  }
}

/** @param wanted The column as the options of a Parquet save declare it. */
function fileValue(given: TypedColumn, wanted: TypedColumn, saved: SavedFormat): SavedValue {
  switch (saved.format) {
    case 'json':
      return inJson(given)
    case 'csv': {
      if (saved.textOf !== undefined) return { sql: saved.textOf(given), type: VARCHAR }
      const value = inCsv(given, saved.isFrame === true)
      return saved.escapeFormulas === true ? withFormulaEscaped(value, given) : value
    }
    case 'parquet': {
      const { name, type } = wanted
      const sql =
        isInstant(type) && !isSameType(given.type, type) ? atUtc(identifier(name)) : castTo(type, given)
      return { sql: withIntervalsChecked(sql, wanted), type }
    }
  }
}

/** @param declared The column may have another type there. */
function folderValue(given: TypedColumn, declared: readonly TypedColumn[], saved: SavedFormat): SavedValue {
  checkFolderType(given)
  const wanted = declared.find(({ name }) => name === given.name) ?? given
  return inFolder(castTo(wanted.type, given), wanted, saved.pointZeroFolders ?? [])
}

function castTo(wanted: DataType, { name, type }: TypedColumn): string {
  if (isSameType(wanted, type)) return identifier(name)
  return type.kind === 'timestamptz' && wanted.kind === 'date'
    ? dayOf(identifier(name))
    : `${castOperand(identifier(name), type, wanted)}::${sqlName(wanted)}`
}

function findColumn(all: readonly TypedColumn[], name: string): TypedColumn {
  const found = all.find(each => each.name === name)
  if (found !== undefined) return found
  throw sqlInvalid(
    `the query has no column "${name}" to save; it has ${all.map(each => each.name).join(', ')}`,
  )
}

function columnsOf(all: TypedColumn[], saved: SavedFormat): TypedColumn[] {
  const find = (name: string): TypedColumn => findColumn(all, name)
  if (saved.format === 'json') return all
  if (saved.format === 'csv') return saved.columns?.map(find) ?? all
  if (saved.columns === undefined)
    return all.map(({ name, type }) => ({ name, type: transformType(withNestedZones(type), parquetType) }))
  return Object.entries(saved.columns).map(([name, typeName]) => {
    const given = find(name).type
    const declared = parseDeclaredType(name, typeName)
    // Declaring TIMESTAMP does not turn wall-clock times into instants.
    const hasInstants = isInstant(given) || given.kind === 'timestamptz'
    return { name, type: isInstant(declared) && !hasInstants ? TIMESTAMP : declared }
  })
}

function parquetType(type: DataType): DataType {
  // DuckDB would write HUGEINT, the type of all integer sums, as DOUBLE.
  if (type.kind === 'integer' && type.bits === 128) return decimalType(DECIMAL_DIGITS_MAX, 0)
  if (type.kind !== 'struct' || !isUnnamedStruct(type)) return type
  // Fields without names could not be read back. DuckDB 2.0 gives them the same names.
  return { ...type, fields: type.fields.map((field, at) => ({ ...field, name: `element${at + 1}` })) }
}

function copyOptions(saved: SavedFormat, columns: readonly TypedColumn[] = []): string[] {
  const options = [
    `format ${literal(saved.format)}`,
    ...(saved.codec === undefined ? [] : [`compression ${literal(saved.codec.toLowerCase())}`]),
  ]
  if (saved.format === 'parquet' && saved.rowGroupRows !== undefined)
    options.push(`row_group_size ${literal(String(saved.rowGroupRows))}`)
  const marks = columns
    .filter(each => isInstant(each.type))
    .map(({ name }) => `${literal(INSTANT_KEY + name)}: ''`)
  if (saved.format === 'parquet' && marks.length > 0) options.push(`kv_metadata {${marks.join(', ')}}`)
  if (saved.format !== 'csv') return options
  const { header = true, delimiter = ',', quote = '"' } = saved
  return [
    ...options,
    `header ${header ? 'true' : 'false'}`,
    `delimiter ${literal(delimiter)}`,
    `quote ${literal(quote)}`,
    `escape ${literal(quote)}`,
  ]
}
