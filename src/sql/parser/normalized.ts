import { constantText, showsWidth } from './constant-text.ts'
import { caseWhen, derivedTable, functionCall, select, signature, star, trueLiteral, typed } from './nodes.ts'
import {
  copied,
  isExpression,
  isFrom,
  isQuery,
  replaceNode,
  walk,
  type ComparisonType,
  type Expression,
  type Query,
  type Select,
  type SetOperation,
} from './tree.ts'

/**
 * DuckDB's parser has several trees for one meaning, and prints some trees as others. The planner gets one form of each,
 * which survives printing and parsing.
 */

export const OPPOSITES: Record<ComparisonType, ComparisonType> = {
  COMPARE_EQUAL: 'COMPARE_NOTEQUAL',
  COMPARE_NOTEQUAL: 'COMPARE_EQUAL',
  COMPARE_DISTINCT_FROM: 'COMPARE_NOT_DISTINCT_FROM',
  COMPARE_NOT_DISTINCT_FROM: 'COMPARE_DISTINCT_FROM',
  COMPARE_LESSTHAN: 'COMPARE_GREATERTHANOREQUALTO',
  COMPARE_GREATERTHANOREQUALTO: 'COMPARE_LESSTHAN',
  COMPARE_GREATERTHAN: 'COMPARE_LESSTHANOREQUALTO',
  COMPARE_LESSTHANOREQUALTO: 'COMPARE_GREATERTHAN',
}

/** A set operation as DuckDB parses it: with any number of operands, and without `left` and `right`. */
type FlatSetOperation = SetOperation & { children: Query[] }

/** Changes a parsed tree in place. */
export function normalized(query: Query): Query {
  walk(query, node => {
    if (isExpression(node)) {
      for (let plain = plainForm(node); plain !== undefined; plain = plainForm(node))
        replaceNode(node, { ...plain, alias: node.alias })
    } else if (isQuery(node)) normalizeQuery(node)
    else if (isFrom(node) && node.type === 'JOIN' && node.ref_type === 'CROSS') {
      // So every join has a condition, or names its columns.
      node.ref_type = 'REGULAR'
      node.condition = trueLiteral()
    } else if (isNamedType(node)) {
      const { expr, ...rest } = node
      replaceNode(node, { ...rest, name: expr.type_name, catalog: expr.catalog, schema: expr.schema })
    }
  })
  return query
}

/**
 * The planner's form of an expression. Undefined if it has that form already.
 *
 *   NOT a = b    →  a <> b
 *   true         →  CAST('t' AS BOOLEAN)
 *   if(a, b, c)  →  CASE WHEN a THEN b ELSE c END
 */
function plainForm(expression: Expression): Expression | undefined {
  if (expression.type === 'OPERATOR_NOT') return negated(expression.children[0]!)
  if (expression.class === 'CONSTANT') {
    const { type, value } = expression.value
    // DuckDB prints 1e9 as the cast of a decimal.
    if (type.id === 'DOUBLE') return typed(JSON.stringify(value), 'DOUBLE')
    // It prints 1. and 00.5 as casts too.
    if (type.id === 'DECIMAL' && !showsWidth(expression.value))
      return { ...typed(constantText(expression.value), 'DECIMAL'), cast_type: type }
    return type.id === 'BOOLEAN' ? typed(value === true ? 't' : 'f', 'BOOLEAN') : undefined
  }
  if (expression.class !== 'FUNCTION') return undefined
  const { function_name: name, children } = expression
  if (name === 'if' && children.length === 3 && expression.schema === '')
    return caseWhen(children[0]!, children[1]!, children[2]!)
  // count(t.*) counts rows.
  if (name === 'count' && children[0]?.class === 'STAR' && !children[0].columns)
    return { ...expression, function_name: 'count_star', children: [] }
  // LIKE with ESCAPE is printed as a call.
  return expression.is_operator && name.endsWith('like_escape') ? functionCall(name, children) : undefined
}

/** `a <> b` for NOT `a = b`, and the like. Undefined if the NOT must stay. */
function negated(condition: Expression): Expression | undefined {
  const operand = (condition.type === 'OPERATOR_NOT' && negated(condition.children[0]!)) || condition
  if (operand.class === 'COMPARISON') return { ...operand, type: OPPOSITES[operand.type] }
  return operand.type === 'COMPARE_IN' ? { ...operand, type: 'COMPARE_NOT_IN' } : undefined
}

/** A type such as JSON, which the parser leaves to the binder. As an expression, its name would be taken for an operand. */
function isNamedType(
  node: object,
): node is { expr: { type_name: string; catalog: string; schema: string; children: unknown[] } } {
  return 'type' in node && node.type === 'UNBOUND_TYPE_INFO' && 'expr' in node
}

function normalizeQuery(query: Query): void {
  if (isFlat(query)) {
    const { children: _, ...operation } = query
    replaceNode(query, paired(operation, operandsOf(query)))
  } else if (query.type === 'SELECT_NODE') {
    unwrapValues(query)
    if (query.group_sets.length > 1) sortKeys(query)
  }
}

function isFlat(query: Query): query is FlatSetOperation {
  return query.type === 'SET_OPERATION_NODE' && 'children' in query
}

/** The operands of a set operation. Those of nested unions of the same kind too, so that all operands together decide the types of the columns. */
export function operandsOf(operation: SetOperation): Query[] {
  const operands = isFlat(operation) ? operation.children : [operation.left, operation.right]
  if (!operation.setop_type.startsWith('UNION')) return operands
  return operands.flatMap(operand => {
    const isSameKind =
      operand.type === 'SET_OPERATION_NODE' &&
      operand.setop_type === operation.setop_type &&
      operand.setop_all === operation.setop_all
    const isBare = operand.modifiers.length === 0 && operand.cte_map.map.length === 0
    return isSameKind && isBare ? operandsOf(operand) : [operand]
  })
}

/** A union becomes a balanced tree, so that thousands of operands do not overflow the stack. */
function paired(operation: SetOperation, operands: Query[]): SetOperation {
  const joined = (some: Query[]): Query =>
    some.length === 1 ? some[0]! : paired({ ...operation, modifiers: [], cte_map: { map: [] } }, some)
  const middle = operation.setop_type.startsWith('UNION') ? operands.length >> 1 : operands.length - 1
  return { ...operation, left: joined(operands.slice(0, middle)), right: joined(operands.slice(middle)) }
}

/** A copy to print, whose unions have no parentheses between their operands. */
export function withFlatUnions<Tree>(tree: Tree): Tree {
  return copied(tree, node => {
    if (!isQuery(node) || node.type !== 'SET_OPERATION_NODE') return undefined
    const parts = withFlatUnions({
      cte_map: node.cte_map,
      modifiers: node.modifiers,
      children: operandsOf(node),
    })
    return { ...node, ...parts, left: null, right: null }
  })
}

/** Each printing wraps VALUES in one more subquery. */
function unwrapValues(query: Select): void {
  const { from_table: from } = query
  const inner = from.type === 'SUBQUERY' && from.alias === 'valueslist' ? from.subquery.node : undefined
  if (inner?.type !== 'SELECT_NODE' || inner.from_table.type !== 'EXPRESSION_LIST') return
  if (signature(from) === signature(derivedTable(select([star()], inner.from_table), from.alias)))
    query.from_table = inner.from_table
}

/** Grouping sets are printed one by one, so the parser numbers their keys by the first set that has them. */
function sortKeys(query: Select): void {
  const order = [...new Set(query.group_sets.flat())]
  query.group_expressions = order.map(index => query.group_expressions[index]!)
  query.group_sets = query.group_sets.map(set => set.map(index => order.indexOf(index)).sort((a, b) => a - b))
}
