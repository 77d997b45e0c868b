import { folded } from '../../duckdb/sql-text.ts'
import { nameOf } from '../../parser/table-names.ts'
import type { Expression, From, Query } from '../../parser/tree.ts'

/** The columns of a table or query in their order, each with what is known about its values. */
export type Origins<Origin> = { name: string; origin: Origin | undefined }[]

/** Undefined if even the names of the columns are unknown. */
type Lookup<Origin> = (table: string) => Origins<Origin> | undefined

interface Input<Origin> {
  alias: string
  columns: Origins<Origin>
}

/**
 * Follows the columns that a query passes on unchanged, through joins, subqueries and WITH. A computed column has no origin.
 * @returns undefined for a set operation, a PIVOT and the like
 */
export function pickedColumns<Origin>(query: Query, tables: Lookup<Origin>): Origins<Origin> | undefined {
  if (query.type !== 'SELECT_NODE') return undefined
  const visible = query.cte_map.map.reduce((outer: Lookup<Origin>, { key, value }) => {
    const columns = renamed(pickedColumns(value.query.node, outer), value.aliases)
    return name => (folded(name) === folded(key) ? columns : outer(name))
  }, tables)
  const inputs = inputsOf(query.from_table, visible)
  const items = inputs && query.select_list.map(item => columnsOf(item, inputs))
  return items?.every(each => each !== undefined) ? items.flat() : undefined
}

/** Of equal names, the first keeps its name in a query's result. */
export function columnNamed<Origin>(columns: Origins<Origin>, name: string): Origins<Origin>[0] | undefined {
  return columns.find(each => folded(each.name) === folded(name))
}

function inputsOf<Origin>(from: From, tables: Lookup<Origin>): Input<Origin>[] | undefined {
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
function renamed<Origin>(columns: Origins<Origin> | undefined, names: string[]): Origins<Origin> | undefined {
  if (columns === undefined || names.length === 0) return columns
  if (new Set(columns.map(({ name }) => folded(name))).size < columns.length) return undefined
  return columns.map(({ name, origin }, at) => ({ name: names[at] ?? name, origin }))
}

function columnsOf<Origin>(item: Expression, inputs: readonly Input<Origin>[]): Origins<Origin> | undefined {
  const within = (table: string): Origins<Origin> =>
    inputs.flatMap(({ alias, columns }) => (table === '' || folded(alias) === folded(table) ? columns : []))
  if (item.class === 'COLUMN_REF') {
    const name = item.column_names.at(-1)!
    const found = columnNamed(within(item.column_names.slice(0, -1).join('.')), name)
    return [{ name: item.alias || name, origin: found?.origin }]
  }
  if (item.class !== 'STAR') return [{ name: item.alias, origin: undefined }]
  if (item.columns || item.rename_list.length + item.qualified_exclude_list.length > 0) return undefined
  const excluded = item.exclude_list.map(folded)
  const replaced = item.replace_list.map(({ key }) => folded(key))
  return within(item.relation_name)
    .filter(({ name }) => !excluded.includes(folded(name)))
    .map(({ name, origin }) => ({ name, origin: replaced.includes(folded(name)) ? undefined : origin }))
}
