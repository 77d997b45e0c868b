import { sqlRefused } from '../duckdb/sql-errors.ts'
import { identifier } from '../duckdb/sql-text.ts'
import type { Binder } from '../parser/binding/binder.ts'
import { boundCollations } from '../parser/binding/bound-collations.ts'
import { derivedTable } from '../parser/nodes.ts'
import { nameOf, outerTables } from '../parser/table-names.ts'
import { expressionsIn, replaceNode, tablesIn, type Query } from '../parser/tree.ts'
import { mayUseColumn } from '../planner/needed-columns.ts'
import type { TableColumn } from '../sources/table-source.ts'

/** Shuffled and stored rows have no collations. So the columns of a result remember theirs, and its readers apply them again. */

/** The columns of a query, with the collations that DuckDB derives for them. */
export async function withCollations(
  columns: TableColumn[],
  tree: Query,
  binder: Binder,
): Promise<TableColumn[]> {
  if (!expressionsIn(tree).some(each => each.class === 'COLLATE')) return columns
  const collations = await boundCollations(tree, binder)
  return columns.map((column, at) => {
    const collation = collations[at]
    return collation ? { ...column, collation } : column
  })
}

/**
 * Replaces each table by a subquery with COLLATE, if the query may use a column that needs it.
 *
 *   FROM people  →  FROM (SELECT * REPLACE (name COLLATE nocase AS name) FROM people) AS people
 */
export async function applyCollations(
  tree: Query,
  binder: Binder,
  describe: (name: string) => Promise<{ alias: string; columns: readonly TableColumn[] }>,
): Promise<void> {
  for (const table of outerTables(tree)) {
    const { alias, sample, column_name_alias: names } = table
    const described = await describe(nameOf(table))
    const items = described.columns.flatMap(({ name, collation }, at) =>
      collation !== undefined && mayUseColumn(tree, names[at] ?? name)
        ? `${identifier(name)} COLLATE ${collation.split('.').map(identifier).join('.')} AS ${identifier(name)}`
        : [],
    )
    if (items.length === 0) continue
    const body = (await binder.parse(`SELECT * REPLACE (${items.join(', ')}) FROM t`))!
    replaceNode(tablesIn(body)[0]!, { ...table, sample: null, column_name_alias: [] })
    replaceNode(table, { ...derivedTable(body, alias || described.alias, names), sample })
  }
}

/** For a query that runs as its text. @throws SQL_REFUSED */
export function refuseCollations(columns: readonly TableColumn[], reason: string): void {
  const column = columns.find(({ collation }) => collation !== undefined)
  if (column !== undefined)
    throw sqlRefused(
      `the COLLATE of the column ${identifier(column.name)} would be lost, because ${reason}: move it from that table's query into this one`,
    )
}
