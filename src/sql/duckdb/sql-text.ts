import type { Scan } from '../../rdd/plan/fragment.ts'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import { castName, sqlName } from '../../rows/types/duckdb-types.ts'

/** SQL quoting. Every name or string from a user or a file enters a query through these functions. */

export function identifier(name: string): string {
  return `"${name.replaceAll('"', '""')}"`
}

export function literal(text: string | null): string {
  return text === null ? 'NULL' : `'${text.replaceAll("'", "''")}'`
}

export function blobLiteral(hex: string): string {
  return `unhex(${literal(hex)})`
}

export function literalList(texts: readonly (string | null)[]): string {
  return `[${texts.map(literal).join(', ')}]`
}

/** Case-folds an identifier. Only ASCII letters are folded, because DuckDB distinguishes Ä from ä. */
export function folded(name: string): string {
  // Planning folds each name many times, and most have no capital letter.
  return /[A-Z]/.test(name) ? name.replaceAll(/[A-Z]+/g, letters => letters.toLowerCase()) : name
}

export function nameList(columns: readonly TypedColumn[]): string {
  return columns.map(({ name }) => identifier(name)).join(', ')
}

/** Wraps a query as a derived table with these column names. */
export function renamed(sql: string, columns: readonly TypedColumn[]): string {
  return `(${sql}) AS __q(${nameList(columns)})`
}

/** A query with these columns and no row. @param valueOf Gives an expression of a type. */
export function noRows(columns: readonly TypedColumn[]): string {
  const items = columns.map(({ name, type }) => `NULL::${castName(type)} AS ${identifier(name)}`)
  return `SELECT ${items.join(', ')} WHERE false`
}

/** A call of DuckDB's reader function over local files. */
export function reader(format: Scan['format'], paths: readonly string[], options: readonly string[]): string {
  // DuckDB refuses a repeated option, so a later one replaces an earlier one.
  const byName = new Map(['hive_partitioning = false', ...options].map(each => [/\w+/.exec(each)?.[0], each]))
  return `read_${format}(${[literalList(paths), ...byName.values()].join(', ')})`
}

/** The option of a reader that names columns and types. */
export function columnsOption(columns: readonly TypedColumn[]): string {
  return `columns = {${columns.map(({ name, type }) => `${literal(name)}: ${literal(sqlName(type))}`).join(', ')}}`
}

/** Deduplicates column names for rows and files. A second `k` becomes `k_1`, as in DuckDB's subqueries. */
export function withUniqueNames<Named extends { name: string }>(columns: readonly Named[]): Named[] {
  const taken = new Set<string>()
  return columns.map(column => {
    let { name } = column
    for (let number = 1; taken.has(folded(name)); number++) name = `${column.name}_${number}`
    taken.add(folded(name))
    return { ...column, name }
  })
}

/** The prefix of a udf's non-volatile twin. TRY and the keys of windows refuse volatile functions, but can call the twin. */
export const TRY_PREFIX = '__udf_try_'
