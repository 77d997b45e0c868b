import type { DataType } from '../../rows/types/data-type.ts'
import { parseSqlType } from '../../rows/types/duckdb-types.ts'
import type { Binder } from '../parser/binding/binder.ts'
import { column, isNullLiteral, select, star, table } from '../parser/nodes.ts'
import { queriesIn, type Query, type Select } from '../parser/tree.ts'
import type { PlannerContext } from './planner-context.ts'

/**
 * Builds the query that reads a materialized result. An untyped NULL column adapts to its context, but becomes INTEGER
 * when materialized, so it is replaced by a NULL literal again.
 *
 *   SELECT max(note) FROM (SELECT k, NULL AS note FROM t GROUP BY k)
 *
 *   SELECT max(note) FROM (SELECT k, NULL AS note FROM result)
 *
 * @param result The catalog table that holds the query's rows.
 */
export async function standInFor(
  query: Query,
  result: string,
  { binder, catalog }: PlannerContext,
): Promise<Select> {
  const types = hasBareNull(query) ? await boundTypes(query, binder) : []
  if (!types.some(({ kind }) => kind === 'null')) return select([star()], table(result))
  const nothing = await binder.expression('NULL')
  return select(
    catalog.relations
      .get(result)!
      .columns.map(({ name }, at) =>
        types[at]?.kind === 'null' ? { ...nothing, alias: name } : column(name),
      ),
    table(result),
  )
}

export function hasBareNull(query: Query): boolean {
  return queriesIn(query).some(each => each.type === 'SELECT_NODE' && each.select_list.some(isNullLiteral))
}

/** Whether a column of the result is an untyped NULL. */
export async function hasNullColumn(query: Query, binder: Binder): Promise<boolean> {
  return hasBareNull(query) && (await boundTypes(query, binder)).some(({ kind }) => kind === 'null')
}

/** DESCRIBE would say INTEGER. */
async function boundTypes(query: Query, binder: Binder): Promise<DataType[]> {
  const noRows = `FROM (${await binder.print(query)}) LIMIT 0`
  const [types] = await binder.database.rows<string[]>(
    `SELECT typeof(COLUMNS(q.*)) FROM (SELECT 1) LEFT JOIN (${noRows}) q ON true`,
  )
  return types!.map(parseSqlType)
}
