import type { TableFiles } from '../../delta/write/table-layout.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { identifier, literal, renamed, withUniqueNames } from '../../duckdb/sql-text.ts'
import type { CsvSaveOptions } from '../../../rdd/io/formats/csv/csv-text.ts'
import { escapeFormula, FORMULA_START, NEGATIVE_NUMBER } from '../../../rdd/io/formats/formulas.ts'
import { storedColumns } from '../../../rdd/io/formats/named-files.ts'
import type { ParquetSaveOptions } from '../../../rdd/io/formats/parquet/parquet-bytes.ts'
import type { CompressionOptions, PartitionOptions } from '../../../rdd/lineage/saved-lineage.ts'
import type { Column, FragmentOutput } from '../../../rdd/plan/fragment.ts'
import type { Step } from '../../planner/steps/step.ts'
import { INSTANT_KEY } from '../../../rdd/io/formats/schema/column-types.ts'
import { atUtc, dayOf, marked, TIMESTAMPTZ, type SourceColumn } from '../../duckdb/instants.ts'
import { sqlTypeOf } from '../../duckdb/sql-types.ts'

/** A format that DuckDB writes, with the options that datasets have for it. */
export type SavedFormat = PartitionOptions &
  (
    | ({ format: 'parquet' } & ParquetSaveOptions)
    | ({ format: 'csv' } & CsvSaveOptions & CompressionOptions)
    | ({ format: 'json' } & CompressionOptions)
  )

/** Projects a step to the data columns followed by the partition columns as text, and chooses its file output. */
export function savedAs(step: Step, saved: SavedFormat | TableFiles): { step: Step; output: FragmentOutput } {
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
  const items = columns.map(({ name, type, isInstant }) => {
    const given = findColumn(step.columns, name)
    return isInstant && given.type !== type ? atUtc(identifier(name)) : castTo(type, given)
  })
  const options = copyOptions(saved, columns)
  const keys = partitionBy.map(name => folderText(findColumn(step.columns, name), all))
  const chosen = {
    ...step,
    columns: [...columns, ...partitionBy.map(name => ({ name, type: 'VARCHAR' }))],
    sql: `SELECT ${[...items, ...keys].join(', ')} FROM ${renamed(step.sql, step.columns)}`,
  }
  const isEscaped = saved.format === 'csv' && saved.escapeFormulas === true
  return {
    step: isEscaped ? withFormulasEscaped(chosen, partitionBy) : chosen,
    output: { kind: 'file', options, ...(partitionBy.length > 0 && { partitionBy }) },
  }
}

function castTo(wanted: string, { name, type }: Column): string {
  if (wanted === type) return identifier(name)
  return type === TIMESTAMPTZ && wanted === 'DATE'
    ? dayOf(identifier(name))
    : `${identifier(name)}::${wanted}`
}

/** As in Spark, an empty string is null. @param declared The column may have another type there. */
function folderText({ name, type }: Column, declared: readonly Column[]): string {
  if (/^(?:BLOB|STRUCT|MAP|UNION)\b|\]$/.test(type))
    throw sqlInvalid(
      `partitionBy: column "${name}" is ${type}, which cannot name a folder: cast it to VARCHAR`,
    )
  const wanted = declared.find(each => each.name === name)?.type ?? type
  return `nullif((${castTo(wanted, { name, type })})::VARCHAR, '')`
}

const NUMERIC = /^(?:U?(?:TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT)|BIGNUM|FLOAT|DOUBLE|DECIMAL\([\d, ]+\))$/

/** Applies `escapeFormula` to the names and, in SQL, to all values but numbers. */
function withFormulasEscaped(step: Step, partitionBy: readonly string[]): Step {
  const items = step.columns.map(({ name, type }) => {
    if (NUMERIC.test(type) || partitionBy.includes(name)) return identifier(name)
    const text = `${identifier(name)}::VARCHAR`
    const matches = ({ source }: RegExp): string => `regexp_matches(${text}, ${literal(source)})`
    return `CASE WHEN ${matches(FORMULA_START)} AND NOT ${matches(NEGATIVE_NUMBER)} THEN '''' || ${text} ELSE ${text} END`
  })
  const columns = step.columns.map(({ name, type }) => ({
    name: escapeFormula(name),
    type: NUMERIC.test(type) ? type : 'VARCHAR',
  }))
  return {
    ...step,
    columns: withUniqueNames(columns),
    sql: `SELECT ${items.join(', ')} FROM ${renamed(step.sql, step.columns)}`,
  }
}

function findColumn(all: readonly SourceColumn[], name: string): SourceColumn {
  const found = all.find(each => each.name === name)
  if (found !== undefined) return found
  throw sqlInvalid(
    `the query has no column "${name}" to save; it has ${all.map(each => each.name).join(', ')}`,
  )
}

function columnsOf(all: Column[], saved: SavedFormat): SourceColumn[] {
  const find = (name: string): SourceColumn => findColumn(all, name)
  if (saved.format === 'json') return all
  if (saved.format === 'csv') return saved.columns?.map(find) ?? all
  const declared = Object.entries(saved.columns ?? {}).map(([name, type]) => {
    const { type: given, isInstant = given === TIMESTAMPTZ } = find(name)
    return marked({ name, type: sqlTypeOf(name, type) }, isInstant && !/NTZ/i.test(type))
  })
  if (saved.columns !== undefined) return declared
  // DuckDB would write HUGEINT, the type of all integer sums, as DOUBLE.
  const exact = (type: string): string =>
    type.replaceAll(/"[^"]*"|'[^']*'|\bU?HUGEINT\b(?! )/g, found =>
      /^['"]/.test(found) ? found : 'DECIMAL(38,0)',
    )
  return all.map(own => ({ ...own, type: exact(own.type) }))
}

function copyOptions(saved: SavedFormat, columns: readonly SourceColumn[] = []): string[] {
  const options = [
    `format ${literal(saved.format)}`,
    ...(saved.codec === undefined ? [] : [`compression ${literal(saved.codec.toLowerCase())}`]),
  ]
  if (saved.format === 'parquet' && saved.rowGroupRows !== undefined)
    options.push(`row_group_size ${literal(String(saved.rowGroupRows))}`)
  const marks = columns.filter(each => each.isInstant).map(({ name }) => `${literal(INSTANT_KEY + name)}: ''`)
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
