import { noRows } from '../../duckdb/sql-text.ts'
import type { Column, ValueCheck } from '../../plan/fragment.ts'
import { CHECKED_TYPE, checkOf, type Guess, type TextSample } from '../inference/guess.ts'
import { withLeaves } from '../inference/nested-types.ts'
import { verifyGuesses } from '../inference/verify-guesses.ts'
import { DATE_OPTIONS, TIMESTAMP_OPTIONS } from './csv-dialect.ts'
import type { FileLook } from './file-look.ts'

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
 */
export async function jsonColumns(
  detected: readonly Column[],
  sampled: Omit<TextSample, 'rows'>,
  rowsAs: (columns: Column[]) => string,
  { database, options }: FileLook,
): Promise<JsonColumns> {
  const { library } = database
  const row = await database.typeOf(`SELECT __row FROM (${noRows(detected)}) AS __row`)
  const types = row instanceof library.DuckDBStructType ? row.entryTypes : []
  const keyOf = (column: string, path: readonly string[]): string => JSON.stringify([column, path])
  const mapped = (replace: (type: string, column: string, path: string[]) => string): Column[] =>
    detected.map(({ name }, index) => ({
      name,
      type: withLeaves(library, types[index]!, (type, path) => replace(type, name, path)),
    }))
  const sample = { ...sampled, rows: rowsAs(mapped(() => 'VARCHAR')) }
  const hasFormat = [...DATE_OPTIONS, ...TIMESTAMP_OPTIONS].some(name => options.passed.has(name))
  const guesses = new Map<string, Guess>()
  mapped((type, column, path) => {
    const isOpen = /^(?:DATE|TIMESTAMP)/.test(type)
      ? !hasFormat
      : CHECKED_TYPE.test(type) ||
        type === 'VARCHAR' ||
        (type === 'JSON' && !options.passed.has('maximum_depth'))
    if (isOpen) guesses.set(keyOf(column, path), { sample, column, path, type })
    return type
  })
  const warnings = await verifyGuesses([...guesses.values()], {
    format: 'json',
    database,
    isLenient: options.isLenient,
    sampleRows: options.sampleRows,
  })
  const checks = [...guesses.values()].flatMap(guess => checkOf(guess, 'json') ?? [])
  const verified = (type: string, column: string, path: string[]): string =>
    guesses.get(keyOf(column, path))?.type ?? type
  return {
    // In DuckDB's own spelling.
    columns: await database.describe(noRows(mapped(verified))),
    readFor: wanted => {
      const asText = new Set(
        wanted.filter(({ kind }) => kind === 'parsed').map(({ column, path }) => keyOf(column, path)),
      )
      return mapped((type, column, path) =>
        asText.has(keyOf(column, path)) ? 'VARCHAR' : verified(type, column, path),
      )
    },
    checks,
    warnings,
  }
}
