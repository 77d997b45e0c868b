/** Random values as pure functions of a seed and a row's number, so that each attempt of a task computes the same ones. */
import { randomBytes } from 'node:crypto'
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { nameList } from '../../duckdb/sql-text.ts'
import { PART_NUMBER } from '../../../rdd/plan/fragment.ts'
import { isRandomCall } from '../../parser/functions.ts'
import { expressionsIn } from '../../parser/tree.ts'

/** Unique across a step's tasks, provided that each reads its rows in one pass and in a repeatable order. */
export const ROW_NUMBER = `(${PART_NUMBER}::UBIGINT << 44) + (row_number() OVER ())::UBIGINT`

/**
 * Adds `ROW_NUMBER` as `__row` to rows whose order may vary between attempts, as after a spilled join or aggregation.
 * Rows are numbered in value order. Floats only break ties, because their sums may differ in the last digits.
 * @param keepsOrder Restores the input order afterwards.
 */
export function numberedByValues(rows: string, columns: readonly TypedColumn[], keepsOrder: boolean): string {
  const { floats = [], exact = [] } = Object.groupBy(columns, ({ type }) =>
    type.kind === 'float' ? 'floats' : 'exact',
  )
  const terms = [exact.length > 0 && `hash(${nameList(exact)})`, nameList(floats)].filter(Boolean)
  const placed = keepsOrder ? `(SELECT *, row_number() OVER () AS __place FROM ${rows})` : rows
  const numbered = `SELECT *, ${ROW_NUMBER} AS __row FROM (FROM ${placed} ORDER BY ${terms.join(', ')})`
  return keepsOrder ? `${numbered} ORDER BY __place` : numbered
}

/** The replacement for one `random()` or `uuid()` call, with a new seed. @param row A column with `ROW_NUMBER`. */
export function seededValue(name: string, row: string): string {
  if (name === 'random') {
    const seed = randomBytes(8).readBigUInt64LE()
    return `(hash(xor(hash(${row}), ${seed}::UBIGINT)) >> 11)::DOUBLE / ${2 ** 53}`
  }
  const digits = `sha256('${randomBytes(16).toString('hex')}' || ${row})`
  const variant = `translate(${digits}[17], '0123456789abcdef', '89ab89ab89ab89ab')`
  return `(${digits}[1:12] || '4' || ${digits}[14:16] || ${variant} || ${digits}[18:32])::UUID`
}

/** Whether it calls `random()` or `uuid()`, also in a subquery. */
export function callsRandom(tree: unknown): boolean {
  return expressionsIn(tree).some(isRandomCall)
}
