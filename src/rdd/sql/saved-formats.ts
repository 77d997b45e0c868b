import { sqlInvalid } from '../duckdb/sql-errors.ts'
import { identifier, literal, renamed, withUniqueNames } from '../duckdb/sql-text.ts'
import type { CsvSaveOptions } from '../engine/formats/csv/csv-text.ts'
import { escapeFormula, FORMULA_START, NEGATIVE_NUMBER } from '../engine/formats/formulas.ts'
import type { ParquetSaveOptions } from '../engine/formats/parquet-bytes.ts'
import { sqlTypeOf } from '../engine/formats/parquet-types.ts'
import type { PackedOptions } from '../lineage/saved-lineage.ts'
import type { Column } from '../plan/fragment.ts'
import type { Step } from './steps/step.ts'

/** A format that DuckDB writes, with the options that datasets have for it. */
export type SavedFormat =
  | ({ format: 'parquet' } & ParquetSaveOptions)
  | ({ format: 'csv' } & CsvSaveOptions & PackedOptions)
  | ({ format: 'json' } & PackedOptions)

/** The step with the columns that the file is to have, and the options of its COPY. */
export function savedAs(step: Step, saved: SavedFormat): { step: Step; options: string[] } {
  const columns = columnsOf(step.columns, saved)
  const items = columns.map(
    ({ name, type }) =>
      identifier(name) +
      (step.columns.some(each => each.name === name && each.type === type) ? '' : `::${type}`),
  )
  const chosen = {
    ...step,
    columns,
    sql: `SELECT ${items.join(', ')} FROM ${renamed(step.sql, step.columns)}`,
  }
  const isEscaped = saved.format === 'csv' && saved.escapeFormulas === true
  return { step: isEscaped ? withFormulasEscaped(chosen) : chosen, options: copyOptions(saved) }
}

const NUMERIC = /^(?:U?(?:TINYINT|SMALLINT|INTEGER|BIGINT|HUGEINT)|BIGNUM|FLOAT|DOUBLE|DECIMAL\([\d, ]+\))$/

/** Applies `escapeFormula` to the names and, in SQL, to all values but numbers. */
function withFormulasEscaped(step: Step): Step {
  const items = step.columns.map(({ name, type }) => {
    if (NUMERIC.test(type)) return identifier(name)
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

function columnsOf(all: Column[], saved: SavedFormat): Column[] {
  const find = (name: string): Column => {
    const found = all.find(each => each.name === name)
    if (found === undefined)
      throw sqlInvalid(
        `the query has no column "${name}" to save; it has ${all.map(each => each.name).join(', ')}`,
      )
    return found
  }
  if (saved.format === 'json') return all
  if (saved.format === 'csv') return saved.columns?.map(find) ?? all
  if (saved.columns !== undefined)
    return Object.entries(saved.columns).map(([name, type]) => ({
      ...find(name),
      type: sqlTypeOf(name, type),
    }))
  // DuckDB would write whole numbers of 128 bits, as all sums are, as DOUBLE.
  const exact = (type: string): string =>
    type.replaceAll(/"[^"]*"|'[^']*'|\bU?HUGEINT\b(?! )/g, found =>
      /^['"]/.test(found) ? found : 'DECIMAL(38,0)',
    )
  return all.map(({ name, type }) => ({ name, type: exact(type) }))
}

function copyOptions(saved: SavedFormat): string[] {
  const options = [
    `format ${literal(saved.format)}`,
    ...(saved.codec === undefined ? [] : [`compression ${literal(saved.codec.toLowerCase())}`]),
  ]
  if (saved.format === 'parquet' && saved.rowGroupRows !== undefined)
    options.push(`row_group_size ${literal(String(saved.rowGroupRows))}`)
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
