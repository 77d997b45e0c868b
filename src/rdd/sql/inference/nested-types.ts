import type { DuckDBType } from '@duckdb/node-api'
import type { Library } from '../../duckdb/library.ts'
import { identifier } from '../../duckdb/sql-text.ts'

/** A type as SQL, with each type at the end of a path replaced. @param path As in a ValueCheck. */
export function withLeaves(
  duckdb: Library,
  type: DuckDBType,
  replace: (leaf: string, path: string[]) => string,
  path: string[] = [],
): string {
  const below = (inner: DuckDBType, step: string): string =>
    withLeaves(duckdb, inner, replace, [...path, step])
  if (type instanceof duckdb.DuckDBListType) return `${below(type.valueType, '[]')}[]`
  if (type instanceof duckdb.DuckDBMapType) return `MAP(VARCHAR, ${below(type.valueType, '{}')})`
  if (!(type instanceof duckdb.DuckDBStructType)) return replace(type.alias ?? type.toString(), path)
  const fields = type.entryNames.map(
    (name, index) => `${identifier(name)} ${below(type.entryTypes[index]!, `.${name}`)}`,
  )
  return `STRUCT(${fields.join(', ')})`
}
