import { folded } from '../../duckdb/sql-text.ts'
import { nameOf } from '../../parser/table-names.ts'
import type { Expression, From, Query } from '../../parser/tree.ts'

/** The columns of a table or query in their order, each with what is known about its values. */
export type ColumnFacts<Facts> = { name: string; facts: Facts | undefined }[]

/** Undefined if even the names of the columns are unknown. */
type Lookup<Facts> = (table: string) => ColumnFacts<Facts> | undefined

interface Input<Facts> {
  alias: string
  columns: ColumnFacts<Facts>
}

/**
 * Follows the columns that a query passes on unchanged, through joins, subqueries and WITH. A computed column has no facts.
 * @returns undefined for a set operation, a PIVOT and the like
 */
export function pickedColumns<Facts>(query: Query, tables: Lookup<Facts>): ColumnFacts<Facts> | undefined {
  if (query.type !== 'SELECT_NODE') return undefined
  const visible = query.cte_map.map.reduce((outer: Lookup<Facts>, { key, value }) => {
    const columns = renamed(pickedColumns(value.query.node, outer), value.aliases)
    return name => (folded(name) === folded(key) ? columns : outer(name))
  }, tables)
  const inputs = inputsOf(query.from_table, visible)
  const items = inputs && query.select_list.map(item => columnsOf(item, inputs))
  return items?.every(each => each !== undefined) ? items.flat() : undefined
}

/** Of equal names, the first keeps its name in a query's result. */
export function columnNamed<Facts>(
  columns: ColumnFacts<Facts>,
  name: string,
): ColumnFacts<Facts>[0] | undefined {
  return columns.find(each => folded(each.name) === folded(name))
}

function inputsOf<Facts>(from: From, tables: Lookup<Facts>): Input<Facts>[] | undefined {
  if (from.type === 'JOIN') {
    const left = inputsOf(from.left, tables)
    const right = inputsOf(from.right, tables)
    // The column of USING has the values of both sides.
    const mergesColumns = from.using_columns.length > 0 || from.ref_type === 'NATURAL'
    if (mergesColumns && !['INNER', 'LEFT', 'SEMI', 'ANTI'].includes(from.join_type)) return undefined
    return ['SEMI', 'ANTI'].includes(from.join_type) ? left : left && right && [...left, ...right]
  }
  if (from.type !== 'BASE_TABLE' && from.type !== 'SUBQUERY') return undefined
  const isTable = from.type === 'BASE_TABLE'
  const own = isTable ? tables(nameOf(from)) : pickedColumns(from.subquery.node, tables)
  const columns = renamed(own, from.column_name_alias)
  return columns && [{ alias: from.alias || (isTable ? from.table_name : ''), columns }]
}

/** Positions are uncertain where names repeat, as after USING. */
function renamed<Facts>(
  columns: ColumnFacts<Facts> | undefined,
  names: string[],
): ColumnFacts<Facts> | undefined {
  if (columns === undefined || names.length === 0) return columns
  if (new Set(columns.map(({ name }) => folded(name))).size < columns.length) return undefined
  return columns.map(({ name, facts }, at) => ({ name: names[at] ?? name, facts }))
}

function columnsOf<Facts>(item: Expression, inputs: readonly Input<Facts>[]): ColumnFacts<Facts> | undefined {
  const within = (table: string): ColumnFacts<Facts> =>
    inputs.flatMap(({ alias, columns }) => (table === '' || folded(alias) === folded(table) ? columns : []))
  if (item.class === 'COLUMN_REF') {
    const name = item.column_names.at(-1)!
    const found = columnNamed(within(item.column_names.slice(0, -1).join('.')), name)
    return [{ name: item.alias || name, facts: found?.facts }]
  }
  if (item.class !== 'STAR') return [{ name: item.alias, facts: undefined }]
  if (item.columns || item.rename_list.length + item.qualified_exclude_list.length > 0) return undefined
  const excluded = item.exclude_list.map(folded)
  const replaced = item.replace_list.map(({ key }) => folded(key))
  return within(item.relation_name)
    .filter(({ name }) => !excluded.includes(folded(name)))
    .map(({ name, facts }) => ({ name, facts: replaced.includes(folded(name)) ? undefined : facts }))
}
