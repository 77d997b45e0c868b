import { queriesIn, type Query } from '../parser/tree.ts'

/** Shuffled and stored rows have no collations, so a query that reads another one's result compares its texts exactly. */

export const LOST_COLLATION =
  `a COLLATE on a column has no effect where its query is the source of a MERGE, or a table of another query: ` +
  `put it on the comparison, as in a = b COLLATE NOCASE`

/** Whether it, or a view or subquery in it, gives a column a collation. */
export function collatesColumns(tree: Query): boolean {
  return queriesIn(tree).some(
    query => query.type === 'SELECT_NODE' && query.select_list.some(item => item.class === 'COLLATE'),
  )
}
