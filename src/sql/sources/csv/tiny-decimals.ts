import { closeSync, openSync, readSync } from 'node:fs'
import type { Reading } from '../../../rdd/plan/fragment.ts'
import { VARCHAR, type TypedColumn } from '../../../rows/types/data-type.ts'
import { columnsOption, folded } from '../../duckdb/sql-text.ts'
import { printCheck } from '../../duckdb/typed-plan.ts'

const NEGATIVE_EXPONENT = /[\d.][eE]-\d+(?![\w-])/
const MARKS = [`decimal_separator = ','`, 'thousands']
const CHUNK_BYTES = 64 * 1024
/** Chunks overlap, so that one of them has all of `5e-0`. */
const OVERLAP_BYTES = 3

/**
 * DuckDB's reader converts declared decimals, and makes 0.01 of 5e-05. A check corrects that, but slows the scan, so it is
 * added only for a staged file with such an exponent. Undefined if the reading needs no change.
 */
export function withTinyDecimals(
  path: string,
  reading: Reading,
  used: readonly TypedColumn[],
): Reading | undefined {
  const { names, quoting, checks = [], options, dropsMalformed } = reading
  // With these options, the planner adds the checks.
  const hasMarks = options.some(option => MARKS.some(start => option.replaceAll('"', '').startsWith(start)))
  if (quoting === undefined || dropsMalformed || hasMarks) return undefined
  const types = new Map(used.map(({ name, type }) => [folded(name), type]))
  for (const { column } of checks) types.delete(folded(column))
  const columns = names.map(name => ({ name, type: types.get(folded(name)) ?? VARCHAR }))
  const decimals = columns.filter(({ type }) => type.kind === 'decimal')
  if (decimals.length === 0 || !hasNegativeExponent(path)) return undefined
  const read = columns.map(column => (decimals.includes(column) ? { ...column, type: VARCHAR } : column))
  const added = decimals.map(({ name, type }) =>
    printCheck({ kind: 'parsed', column: name, path: [], type, isDeclared: true }),
  )
  return {
    ...reading,
    options: options.map(option => (option.startsWith('columns = ') ? columnsOption(read) : option)),
    checks: [...checks, ...added],
  }
}

function hasNegativeExponent(path: string): boolean {
  const chunk = Buffer.allocUnsafe(CHUNK_BYTES)
  const file = openSync(path, 'r')
  try {
    for (let position = 0; ; position += CHUNK_BYTES - OVERLAP_BYTES) {
      const bytes = chunk.subarray(0, readSync(file, chunk, 0, CHUNK_BYTES, position))
      if (bytes.includes('-') && NEGATIVE_EXPONENT.test(bytes.toString('latin1'))) return true
      if (bytes.length < CHUNK_BYTES) return false
    }
  } finally {
    closeSync(file)
  }
}
