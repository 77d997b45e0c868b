import { closeSync, openSync, readSync } from 'node:fs'
import { optionNeeded } from '../../../base/content/bad-content.ts'
import type { Reading } from '../../../rdd/plan/fragment.ts'
import { VARCHAR, type DataType, type TypedColumn } from '../../../rows/types/data-type.ts'
import type { Database } from '../../duckdb/database.ts'
import { syntaxOf } from '../../duckdb/reader-syntax.ts'
import { ignoreDuckError } from '../../duckdb/sql-errors.ts'
import { columnsOption, folded, identifier, reader } from '../../duckdb/sql-text.ts'
import { parseCheck, type TypedCheck } from '../../duckdb/typed-plan.ts'
import type { Staged } from '../files/joined-files.ts'
import { mismatchError } from '../inference/type-mismatch.ts'
import { leavesAt } from '../inference/value-checks.ts'

/**
 * DuckDB's JSON reader gives 1 for a `true` among fractions. Reading all fractions as text would double the cost of a scan,
 * so that is done only where a search of the bytes finds what may be such a value.
 */

const CHUNK_BYTES = 64 * 1024
/** A step of a path, such as `.unit price`, whose key no writer escapes. */
const PLAIN_KEY = /^\.([\w -]{1,200})$/
/** Chunks overlap by more than such a key and the spaces after it. */
const OVERLAP_BYTES = 1024

/** @throws BAD_CONTENT for a boolean in a used column that was inferred as DOUBLE */
export async function refuseBooleans(
  staged: Staged,
  reading: Reading,
  used: readonly TypedColumn[],
  database: Database,
): Promise<void> {
  const names = new Set(used.map(({ name }) => folded(name)))
  const checks = (reading.checks ?? [])
    .filter(({ kind, column }) => kind === 'double' && names.has(folded(column)))
    .map(parseCheck)
  if (checks.length === 0 || !mayHaveBoolean(staged.path, checks)) return
  for (const check of checks) {
    const value = await booleanIn(staged, reading, check, database)
    if (value === undefined) continue
    for (const each of (await staged.split?.()) ?? []) await refuseBooleans(each, reading, used, database)
    const mismatch = { check, value, isParsed: true }
    throw optionNeeded(staged.file.path, mismatchError('json', syntaxOf(reading), mismatch, check.type))
  }
}

function mayHaveBoolean(path: string, checks: readonly TypedCheck[]): boolean {
  const pattern = new RegExp(`(?:${[...new Set(checks.map(textBefore))].join('|')})(?:true|false)`)
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
  const file = openSync(path, 'r')
  try {
    for (let position = 0; ; position += CHUNK_BYTES - OVERLAP_BYTES) {
      const bytes = chunk.subarray(0, readSync(file, chunk, 0, CHUNK_BYTES, position))
      const hasWord = bytes.includes('true') || bytes.includes('false')
      if (hasWord && pattern.test(bytes.toString('latin1'))) return true
      if (bytes.length < CHUNK_BYTES) return false
    }
  } finally {
    closeSync(file)
  }
}

/** A pattern for what precedes the values at a path: `"price": ` for a field, and `[` or `,` for the items of a list. */
function textBefore({ column, path }: TypedCheck): string {
  // Values that are not objects get this name, and have no key.
  if (column === 'json' && path.length === 0) return ''
  const step = path.at(-1) ?? `.${column}`
  if (step === '[]') return String.raw`[[,]\s*`
  const key = PLAIN_KEY.exec(step)?.[1]
  return String.raw`${key === undefined ? '' : `"${key}`}"\s*:\s*`
}

async function booleanIn(
  { path: file }: Staged,
  { options }: Reading,
  { column, path }: TypedCheck,
  database: Database,
): Promise<string | undefined> {
  const columns = columnsOption([{ name: column, type: path.reduceRight(holding, VARCHAR) }])
  const asText = options.map(option => (option.startsWith('columns = ') ? columns : option))
  const values = `SELECT unnest(${leavesAt(path, identifier(column))}) AS v FROM ${reader('json', [file], asText)}`
  // The query itself reports a malformed record.
  const found = await database
    .rows<[string]>(`FROM (${values}) WHERE v IN ('true', 'false') LIMIT 1`)
    .catch(ignoreDuckError)
  return found?.[0]?.[0]
}

/** The type that has `inner` at this step of a path. */
function holding(inner: DataType, step: string): DataType {
  if (step === '[]') return { kind: 'list', item: inner }
  if (step === '{}') return { kind: 'map', key: VARCHAR, value: inner }
  return { kind: 'struct', fields: [{ name: step.slice(1), type: inner }] }
}
