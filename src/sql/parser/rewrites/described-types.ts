import { parseSqlType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { ignoreDuckError } from '../../duckdb/sql-errors.ts'
import { literal } from '../../duckdb/sql-text.ts'
import type { Binder } from '../binding/binder.ts'
import { derivedTable, select, star } from '../nodes.ts'
import { queriesIn, replaceNode, type Query } from '../tree.ts'

/** Makes DESCRIBE and SUMMARIZE spell types as `Table.columns` does: `STRUCT(INTEGER)` where DuckDB has `TUPLE(INTEGER)`. */
export async function respellDescribedTypes(tree: Query, binder: Binder): Promise<void> {
  for (const query of queriesIn(tree)) {
    const from = query.type === 'SELECT_NODE' ? query.from_table : undefined
    if (from?.type !== 'SHOW_REF' || from.query === null) continue
    const described = await binder.print({
      ...select([star()], derivedTable(from.query)),
      cte_map: tree.cte_map,
    })
    // A query that does not bind is reported later.
    const rows = await binder.database.rows<[string, string]>(`DESCRIBE ${described}`).catch(ignoreDuckError)
    const cases = (rows ?? []).flatMap(([, type]) => {
      const name = sqlName(parseSqlType(type))
      return name === type ? [] : `WHEN ${literal(type)} THEN ${literal(name)}`
    })
    if (cases.length === 0) continue
    const item = await binder.expression(
      `* REPLACE (CASE column_type ${cases.join(' ')} ELSE column_type END AS column_type)`,
    )
    replaceNode(query, select([item], derivedTable({ ...query })))
  }
}
