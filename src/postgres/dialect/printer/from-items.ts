import { identifier } from '../../../sql/duckdb/sql-text.ts'
import { refuse } from '../refusal.ts'
import type { Node, NodeOf } from '../tree/nodes.ts'
import { unified } from '../values/common-shape.ts'
import { columnName, fieldsOf, itemShape, Value, type Shape } from '../values/value.ts'
import { functionCall } from './calls.ts'
import { MARKER } from './columns.ts'
import { declaredValue } from './mirror-columns.ts'
import { nested, newAlias, outerScope, print, type Range, type Relation, type Scope } from './scope.ts'
import { selectList } from './set-operations.ts'
import { printFilter } from './subqueries.ts'

type Entry = NodeOf<'RANGETBLENTRY'>

const JOINS = ['INNER', 'LEFT', 'FULL', 'RIGHT']
const TABLE_ENTRY = 0

/** Adds the item's columns to the scope. @returns a function that gives its SQL, once all its uses are known */
export function fromItem(node: Node, scope: Scope): () => string {
  if (node.node === 'JOINEXPR') {
    const left = fromItem(node.larg, scope)
    const right = fromItem(node.rarg, scope)
    const condition = node.quals ? printFilter(node.quals, scope) : 'true'
    return () => `(${left()} ${JOINS[node.jointype]!} JOIN ${right()} ON ${condition})`
  }
  if (node.node !== 'RANGETBLREF') refuse(`${node.node} in FROM`)
  const entry = scope.query.rtable[node.rtindex - 1]!
  const alias = newAlias(scope)
  const { sql, columns, order } =
    entry.rtekind === TABLE_ENTRY
      ? table(entry, alias, scope)
      : qualified(
          nested(scope, () => derivedTable(entry, scope)),
          alias,
        )
  const range: Range = { alias, columns, order, needsMarker: false }
  scope.ranges.set(node.rtindex, range)
  // DuckDB needs no LATERAL.
  return () => `${range.needsMarker ? `(SELECT *, true AS ${MARKER} FROM ${sql})` : sql} AS ${alias}`
}

function table({ relid, eref }: Entry, alias: string, { statement }: Scope): Relation {
  const { name, columns } =
    statement.tables.get(relid!) ?? refuse(`the catalog's table ${eref.aliasname!} in this query`)
  const values = columns.map(column =>
    declaredValue(`${alias}.${identifier(column.name)}`, column, statement.ownTypes),
  )
  return { sql: identifier(name), columns: values, order: [] }
}

function qualified({ sql, columns, order }: Relation, alias: string): Relation {
  return {
    sql,
    columns: columns.map(({ shape }, at) => new Value(`${alias}.${columnName(at)}`, shape)),
    order: order.map(key => ({ ...key, sql: `${alias}.${key.sql}` })),
  }
}

function derivedTable(entry: Entry, scope: Scope): Relation {
  if (entry.ctename !== undefined) return outerScope(scope, entry.ctelevelsup!).ctes.get(entry.ctename)!
  if (entry.values_lists.length > 0) return valuesList(entry.values_lists, scope)
  if (entry.functions.length > 0) return functionRows(entry, scope)
  const relation = scope.printQuery(entry.subquery ?? refuse('this item of FROM'), scope, 'table')
  return { ...relation, sql: `(${relation.sql})` }
}

function valuesList(rows: readonly Node[][], scope: Scope): Relation {
  const byColumn = rows[0]!.map((_, at) => unified(rows.map(row => print(row[at]!, scope))))
  const tuples = rows.map((_, row) => `(${byColumn.map(column => column[row]).join(', ')})`)
  const sql = `(FROM (VALUES ${tuples.join(', ')}) AS __values(${byColumn.map((_, at) => columnName(at)).join(', ')}))`
  return { sql, columns: byColumn.map(column => column[0]!), order: [] }
}

/** Each function gives an array. These are unnested side by side, with their positions. */
function functionRows({ functions, funcordinality }: Entry, scope: Scope): Relation {
  const lists = functions.map(each => rowsAsList(each, scope))
  const alias = newAlias(scope)
  const inputs = lists.map(({ sql }) => sql)
  const names = inputs.map((_, at) => `${alias}.${columnName(at)}`)
  const positions = `generate_series(1, greatest(${names.map(name => `len(${name})`).join(', ')}))`
  const unnested = `SELECT ${selectList([...names, positions].map(each => `unnest(${each})`))} FROM (SELECT ${selectList(inputs)}) AS ${alias}`
  const items = lists.map(({ item }, at) => new Value(names[at]!, item))
  const columns = items.flatMap(item => (item.type === 'record' ? fieldsOf(item) : item))
  const all = [...columns, new Value(`${alias}.${columnName(names.length)}`, 'int8')]
  return {
    sql: `(SELECT ${selectList(all)} FROM (${unnested}) AS ${alias})`,
    columns: funcordinality ? all : columns,
    order: [{ sql: columnName(columns.length), direction: 'ASC NULLS LAST' }],
  }
}

function rowsAsList(
  { funcexpr, funccolnames }: NodeOf<'RANGETBLFUNCTION'>,
  scope: Scope,
): { sql: string; item: Shape } {
  if (funccolnames.length > 0) refuse('a function with a list of column types')
  const returnsRows = funcexpr.node === 'FUNCEXPR' && funcexpr.funcretset
  const { sql, shape } = returnsRows ? functionCall(funcexpr, scope) : print(funcexpr, scope)
  return returnsRows ? { sql, item: itemShape(shape) } : { sql: `[${sql}]`, item: shape }
}
