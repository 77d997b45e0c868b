import { inspect, types } from 'node:util'
import type { SqlValue } from '../../duckdb/parameters.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { CallNode, ExpressionNode, RenderContext, Term, ValueNode } from '../compiler/expression-tree.ts'
import { itemShape, valueShape, type Shape } from '../compiler/shape.ts'

/** Makes the SQL of a call from that of its operands. */
export type Render = (...operands: Term[]) => Term

/** An aggregate or window function. `over` is its OVER clause, and `orderBy` the order of a group. Either may be empty. */
export type WindowRender = (operands: readonly Term[], over: string, orderBy: string) => Term

/** The tree of each `Expr`. */
export const NODES = new WeakMap<object, ExpressionNode>()

/** The tree of a column expression or a value. @throws SQL_INVALID if it is neither */
export function nodeOf(operand: unknown): ExpressionNode {
  const node = NODES.get(Object(operand)) ?? valueNode(operand)
  if (node.kind !== 'value' || !Array.isArray(node.value)) return node
  // Numbers beyond 32 bits are bound as BIGINT, and those in a list would arrive as bigints.
  let [item, brackets] = [valueShape(node.value), '']
  for (; typeof item === 'object'; item = itemShape(item)) brackets += '[]'
  if (item !== 'wide') return node
  const render: Render = list => ({ sql: `CAST(${list.sql} AS DOUBLE${brackets})`, shape: { item: 'other' } })
  return { kind: 'call', name: 'lit', role: 'scalar', operands: [node], render: ([list]) => render(list!) }
}

export function valueNode(value: unknown): ValueNode {
  return { kind: 'value', value: copied(value) }
}

/** The query runs later, and must not see changes to the value. */
function copied(value: unknown): SqlValue {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return value
  if (typeof value === 'number' || typeof value === 'bigint') return value
  if (types.isDate(value) && !Number.isNaN(value.getTime())) return new Date(value)
  if (types.isUint8Array(value)) return Uint8Array.from(value)
  if (Array.isArray(value)) return Array.from(value, copied)
  const hints: Record<string, string> = {
    undefined: 'NULL is written null',
    function: 'call it, or make it a column function with udf()',
    WindowFunction: 'a window function needs over({ partitionBy, orderBy })',
    SortOrder: 'asc() and desc() are only for orderBy',
    Expr: 'make a list of columns with array()',
    Object: 'make a struct with struct()',
    Date: 'it is invalid',
  }
  const hint = hints[typeof value === 'object' ? value.constructor?.name : typeof value]
  const found = inspect(value, { depth: 0, breakLength: Infinity })
  throw sqlInvalid(`expected a column expression or a value, but got ${found}${hint ? `: ${hint}` : ''}`)
}

export function callNode(
  name: string,
  operands: readonly unknown[],
  render: (operands: readonly Term[], context: RenderContext) => Term,
  role: CallNode['role'] = 'scalar',
): CallNode {
  return { kind: 'call', name, role, operands: operands.map(nodeOf), render }
}

/** Renders a pattern in which `$0` is the first operand. The pattern must hold no text of the user's. */
export function pattern(sql: string, shape: Shape | ((...operands: Shape[]) => Shape) = 'other'): Render {
  return (...operands) => ({
    sql: sql.replaceAll(/\$(\d)/g, (_, at: string) => operands[Number(at)]!.sql),
    shape: typeof shape === 'function' ? shape(...operands.map(each => each.shape)) : shape,
  })
}

/** Checks an argument that becomes part of the query's text. */
export function checkArgument(isValid: boolean, method: string, expected: string, given: unknown): void {
  if (!isValid) throw sqlInvalid(`${method}() takes ${expected}, not ${inspect(given, { depth: 1 })}`)
}

/** A tree as nested calls, such as `gt(cents, 5)`. */
export function nodeText(node: ExpressionNode, depth = 4): string {
  if (node.kind === 'column') return node.name
  if (node.kind === 'value') return inspect(node.value, { maxArrayLength: 5, breakLength: Infinity })
  return `${node.name}(${depth === 0 ? '…' : node.operands.map(each => nodeText(each, depth - 1)).join(', ')})`
}
