import { VARCHAR, type TypedColumn } from '../../../rows/types/data-type.ts'
import { DuckError } from '../../duckdb/sql-errors.ts'
import { folded, noRows } from '../../duckdb/sql-text.ts'
import { constantNames } from '../files/file-constants.ts'
import type { InspectionContext } from '../files/file-inspection.ts'
import { givenIn } from '../inference/column-notations.ts'
import { DeclaredColumns, timeChecks } from '../inference/declared-columns.ts'
import type { TextSample } from '../inference/inferred-column.ts'
import { longFractionWarnings } from '../inference/long-fractions.ts'
import { nestedColumns } from '../inference/nested-types.ts'
import { nameOf } from '../inference/type-mismatch.ts'
import { verifyTypes } from '../inference/verify-types.ts'
import type { JsonColumns, JsonSample } from './json-columns.ts'

/** Verifies the columns that the option `schema` declares, at any depth. */
export async function jsonSchema(
  columns: TypedColumn[],
  sampled: JsonSample,
  context: InspectionContext,
): Promise<JsonColumns> {
  const { database, options } = context
  const { syntax, isLenient, sampleRows } = options
  const { path, isComplete } = sampled
  const { leaves, mapped } = nestedColumns(columns)
  const asText = mapped(() => VARCHAR)
  const verify = async (sample: TextSample, recordWarnings: string[]): Promise<JsonColumns> => {
    const declared = new DeclaredColumns(
      leaves.map(leaf => ({ ...leaf, sample })),
      context,
    )
    const warnings = await verifyTypes([], {
      format: 'json',
      database,
      syntax,
      isLenient,
      sampleRows,
      declared,
      given: givenIn(options),
    })
    return {
      columns: columns.map(column => declared.withMeaning(column)),
      checks: declared.checksOf(sample),
      warnings: [...recordWarnings, ...warnings],
      readFor: checks => {
        const checked = new Set(checks.map(nameOf))
        return mapped(leaf => (checked.has(nameOf(leaf)) ? VARCHAR : leaf.type))
      },
    }
  }
  try {
    const keyWarnings = await absentKeyWarnings(columns, sampled, context)
    const sample = { path, isComplete, rows: sampled.rowsAs(asText) }
    const exact = leaves
      .filter(({ type }) => type.kind === 'decimal' || type.kind === 'text')
      .map(leaf => ({ ...leaf, sample }))
    const fractionWarnings = await longFractionWarnings(
      exact,
      sampled.records,
      database,
      syntax,
      'declaring DOUBLE',
    )
    return await verify(sample, [...keyWarnings, ...fractionWarnings])
  } catch (error) {
    if (!(error instanceof DuckError)) throw error
    // The sample ends within a long array, or has a malformed record, which a task will report. Tasks check all values.
    return await verify({ path, isComplete: false, rows: `(${noRows(asText)})` }, [])
  }
}

/** The columns of the option `columns`. DuckDB converts all but their dates and times. */
export function uncheckedColumns(columns: TypedColumn[], { options }: InspectionContext): JsonColumns {
  const { leaves } = nestedColumns(columns)
  return {
    columns,
    checks: timeChecks(leaves, options),
    warnings: [],
    readFor: checks =>
      columns.map(column => {
        const checked = new Set(checks.filter(check => check.column === column.name).map(nameOf))
        if (checked.size === 0) return column
        return nestedColumns([column]).mapped(leaf => (checked.has(nameOf(leaf)) ? VARCHAR : leaf.type))[0]!
      }),
  }
}

/** A declared key may be optional, so its absence is suspect only beside a key that is not declared. */
async function absentKeyWarnings(
  columns: readonly TypedColumn[],
  { path, isComplete, records }: JsonSample,
  { database, options }: InspectionContext,
): Promise<string[]> {
  const found = await database.rows<[string]>(
    `SELECT DISTINCT unnest(json_keys(json)) FROM ${records} ORDER BY 1`,
  )
  const keys = new Set(found.flat())
  const names = new Set(columns.map(({ name }) => name))
  const undeclared = [...keys].filter(key => !names.has(key))
  const constants = constantNames(path, options)
  return [...names].flatMap(name => {
    if (keys.has(name) || constants.has(folded(name)) || undeclared.length === 0) return []
    const alike = undeclared.find(key => lettersOf(key) === lettersOf(name))
    if (alike === undefined && !isComplete) return []
    return (
      `${path}: column "${name}" is NULL in ${isComplete ? 'all' : 'the first'} records, which lack that key; ` +
      `correct its name, or, if it is optional, declare their other keys too, such as "${alike ?? undeclared[0]}"`
    )
  })
}

function lettersOf(key: string): string {
  return key.toLowerCase().replaceAll(/[\s_-]/g, '')
}
