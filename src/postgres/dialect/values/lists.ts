import { literal } from '../../../sql/duckdb/sql-text.ts'
import type { Operand } from './value.ts'
import { lambda } from './variables.ts'

/** DuckDB's lists, as steps within a rule. Each helper mentions its list once. */

export function transformed(list: Operand, convert: (item: string) => Operand): string {
  return `list_transform(${list}, ${lambda(convert)})`
}

export function filtered(list: Operand, test: (item: string) => Operand): string {
  return `list_filter(${list}, ${lambda(test)})`
}

/** Computes an expression once. Like any lambda, the body may only use variables and constants. */
export function letting(value: Operand, body: (variable: string) => Operand): string {
  return `${transformed(`[${value}]`, body)}[1]`
}

/** Skips NULLs, and is NULL only if the list is. */
export function joined(texts: Operand, separator: string): string {
  const all = `list_aggr([''] || ${texts}, 'string_agg', ${literal(separator)})`
  return separator === '' ? all : `substr(${all}, ${Array.from(separator).length + 1})`
}

export function enclosed(open: string, texts: Operand, separator: string, close: string): string {
  return `(${literal(open)} || ${joined(texts, separator)} || ${literal(close)})`
}
