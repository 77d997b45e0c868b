import { refuse } from '../refusal.ts'
import { groupable } from '../rules/comparisons.ts'
import type { Node, NodeOf } from '../tree/nodes.ts'
import { commonShape, withShape } from '../values/common-shape.ts'
import { cast, columnName, Value, type Operand } from '../values/value.ts'
import { implicitCast } from './casts.ts'
import { typeName, type Relation, type Scope } from './scope.ts'

const OPERATORS = ['', 'UNION', 'INTERSECT', 'EXCEPT']

/** Unlike PostgreSQL, DuckDB needs at least one column. */
export function selectList(items: readonly Operand[]): string {
  return (items.length === 0 ? ['1'] : items).map((each, at) => `${each} AS ${columnName(at)}`).join(', ')
}

/** @param onAnchor For a recursive query. Gets the columns before the right side is printed. */
export function setOperation(
  node: NodeOf<'SETOPERATIONSTMT'>,
  scope: Scope,
  onAnchor?: (columns: readonly Value[]) => void,
): Relation {
  const types = node.colTypes.map(oid => typeName(oid, scope))
  const left = operand(node.larg, types, scope)
  if (onAnchor !== undefined) {
    // DuckDB gives all rows the types of the first, so these must not be narrow decimals.
    left.columns = left.columns.map(each => new Value(cast(each, each.shape), each.shape))
    onAnchor(left.columns)
  }
  const right = operand(node.rarg, types, scope)
  const shapes = left.columns.map((column, at) => {
    const shape = commonShape([column, right.columns[at]!])
    // The recursive part has been printed for the form of the first rows.
    return onAnchor === undefined ? shape : { ...shape, isLong: column.shape.isLong }
  })
  if (onAnchor !== undefined && shapes.some(({ scale }, at) => scale !== left.columns[at]!.shape.scale))
    refuse('a recursion that adds decimals', 'cast both of its parts to one type, such as numeric(30, 6)')
  const operator = `${OPERATORS[node.op]!}${node.all ? ' ALL' : ''}`
  const sides = [left, right].map(({ sql, columns }) => {
    const items = columns
      .map((each, at) => withShape(each, shapes[at]!))
      .map(each => (operator === 'UNION ALL' ? each : groupable(each)))
    return items.every((each, at) => each.sql === columnName(at))
      ? `(${sql})`
      : `(SELECT ${selectList(items)} FROM (${sql}))`
  })
  return {
    sql: sides.join(` ${operator} `),
    columns: shapes.map((shape, at) => new Value(columnName(at), shape)),
    order: [],
  }
}

/** One side, with the expressions that convert its columns. The tree leaves these casts to PostgreSQL's planner. */
function operand(node: Node, types: readonly string[], scope: Scope): Pick<Relation, 'sql' | 'columns'> {
  if (node.node !== 'RANGETBLREF' && node.node !== 'SETOPERATIONSTMT')
    refuse(`${node.node} in a set operation`)
  const { sql, columns } =
    node.node === 'RANGETBLREF'
      ? scope.printQuery(scope.query.rtable[node.rtindex - 1]!.subquery!, scope, 'result')
      : setOperation(node, scope)
  const converted = columns.map(({ shape, facts }, at) =>
    implicitCast(new Value(columnName(at), shape, { isNull: facts.isNull === true }), types[at]!),
  )
  return { sql, columns: converted }
}
