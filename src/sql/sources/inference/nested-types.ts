import { identifier } from '../../duckdb/sql-text.ts'
import type { Column } from '../../../rdd/plan/fragment.ts'
import { parseSqlType, type SqlType } from '../../duckdb/sql-types.ts'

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

/** @param columns As DESCRIBE gives them for JSON, so without fixed-size arrays. */
export function nestedColumns(columns: readonly Column[]): NestedColumns {
  const types = columns.map(({ type }) => parseSqlType(type))
  const mapped: NestedColumns['mapped'] = replace =>
    columns.map(({ name }, index) => ({
      name,
      type: withLeaves(types[index]!, (type, path) => replace({ column: name, path, type })),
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
  type: SqlType,
  replace: (leaf: string, path: string[]) => string,
  path: string[] = [],
): string {
  const below = (inner: SqlType, step: string): string => withLeaves(inner, replace, [...path, step])
  if (type.kind === 'scalar') return replace(type.text, path)
  if (type.kind === 'list') return `${below(type.item, '[]')}[]`
  if (type.kind === 'map') return `MAP(VARCHAR, ${below(type.value, '{}')})`
  const fields = type.fields.map(field => `${identifier(field.name)} ${below(field.type, `.${field.name}`)}`)
  return `STRUCT(${fields.join(', ')})`
}
