import type { DuckDBType } from '@duckdb/node-api'
import type { Database } from '../../duckdb/database.ts'
import type { Library } from '../../duckdb/library.ts'
import { identifier, noRows } from '../../duckdb/sql-text.ts'
import type { Column } from '../../../rdd/plan/fragment.ts'

/** A scalar type, at any depth of a column. */
export interface Leaf {
  column: string
  /** As in a ValueCheck. */
  path: string[]
  type: string
}

export interface NestedColumns {
  leaves: Leaf[]
  /** The columns with another type for each leaf. */
  mapped: (replace: (leaf: Leaf) => string) => Column[]
}

export async function nestedColumns(columns: readonly Column[], database: Database): Promise<NestedColumns> {
  const { library } = database
  const row = await database.typeOf(`SELECT __row FROM (${noRows(columns)}) AS __row`)
  const types = row instanceof library.DuckDBStructType ? row.entryTypes : []
  const mapped: NestedColumns['mapped'] = replace =>
    columns.map(({ name }, index) => ({
      name,
      type: withLeaves(library, types[index]!, (type, path) => replace({ column: name, path, type })),
    }))
  const leaves: Leaf[] = []
  mapped(leaf => {
    leaves.push(leaf)
    return leaf.type
  })
  return { leaves, mapped }
}

/** A type as SQL, with each type at the end of a path replaced. */
function withLeaves(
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
