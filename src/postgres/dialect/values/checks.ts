import { literal } from '../../../sql/duckdb/sql-text.ts'
import { failingCondition } from '../../../sql/serving.ts'
import { raisedPrefix, type Condition } from '../../errors.ts'
import { refusalText } from '../refusal.ts'
import type { Operand } from './value.ts'

/** Errors that depend on a row's values, so that tasks raise them. */

/** A WHEN clause that fails. @param shown A text to quote after the message. */
export function failWhen(test: string, condition: Condition, message: string, shown?: Operand): string {
  const start = literal(raisedPrefix(condition) + message)
  const text = shown === undefined ? start : `concat(${start}, ': "', left(${shown}, 100), '"')`
  // DuckDB may evaluate a constant early, and the message is NULL unless the test holds.
  return `WHEN ${failingCondition(`CASE WHEN ${test} THEN ${text} END`)} THEN NULL`
}

/** A WHEN clause that refuses the values for which the result would differ from PostgreSQL's. */
export function refuseWhen(test: string, what: string, remedy?: string): string {
  return failWhen(test, 'notSupported', refusalText(what, remedy))
}

/** The result, unless one of the WHEN clauses applies. */
export function checked(result: Operand, ...clauses: string[]): string {
  return `CASE ${clauses.join(' ')} ELSE ${result} END`
}

/** For the functions of DuckDB that do not return NULL for NULL. */
export function unlessNull(operands: readonly Operand[], result: Operand): string {
  return `CASE WHEN ${operands.map(each => `${each} IS NOT NULL`).join(' AND ')} THEN ${result} END`
}
