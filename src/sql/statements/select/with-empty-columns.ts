import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { isPlainStar } from '../../parser/nodes.ts'
import type { Query } from '../../parser/tree.ts'

/**
 * Keeps the mark of columns without values in `SELECT * FROM table`, which is the query of `mesh.read`.
 * @param tables By their names in the tree.
 */
export function withEmptyColumns(
  columns: TypedColumn[],
  tree: Query,
  tables: ReadonlyMap<string, readonly TypedColumn[]>,
): TypedColumn[] {
  if (tree.type !== 'SELECT_NODE' || tree.from_table.type !== 'BASE_TABLE') return columns
  if (!tree.select_list.every(isPlainStar)) return columns
  const stored = tables.get(tree.from_table.table_name) ?? []
  return columns.map((column, at) => {
    const own = stored[at]
    const isEmpty = own?.name === column.name && 'meaning' in own.type && own.type.meaning === 'no-values'
    return isEmpty ? { ...column, type: own.type } : column
  })
}
