import { inspect, types } from 'node:util'
import { copyDate } from '../../../base/values/date-remainder.ts'
import { describeTemporal, isTemporal } from '../../../base/values/temporal.ts'
import { DOUBLE, type DataType } from '../../../rows/types/data-type.ts'
import type { SqlValue } from '../../duckdb/parameters.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { CallNode, ExpressionNode } from '../compiler/expression-tree.ts'
import { itemShape, shapeOf, valueShape, type Shape } from '../tree/shape.ts'
import { parameter, sql, typeName } from '../tree/sql.ts'

/** The tree of each `Expr`. */
export const NODES = new WeakMap<object, ExpressionNode>()

/** The calls that each running callback has built. The innermost callback is last. */
export const runningCallbacks: CallNode[][] = []

/** The tree of a column expression or a value. @throws SQL_INVALID if it is neither */
export function nodeOf(operand: unknown): ExpressionNode {
  return NODES.get(Object(operand)) ?? valueNode(copied(operand))
}

/** Numbers beyond 32 bits are bound as BIGINT. Those in a list would arrive as bigints, so such a list is cast. */
function valueNode(value: SqlValue): ExpressionNode {
  const node = { kind: 'value', value } as const
  const type = Array.isArray(value) ? typeOfLargeNumbers(valueShape(value)) : undefined
  if (type === undefined) return node
  const list = { sql: sql`CAST(${parameter(value)} AS ${typeName(type)})`, shape: shapeOf(type) }
  return { kind: 'call', name: 'lit', role: 'scalar', operands: [node], render: () => list }
}

function typeOfLargeNumbers(shape: Shape): DataType | undefined {
  if (typeof shape === 'string') return shape === 'wide' ? DOUBLE : undefined
  const item = typeOfLargeNumbers(itemShape(shape))
  return item && { kind: 'list', item }
}

/** The query runs later, and must not see changes to the value. */
function copied(value: unknown): SqlValue {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return value
  if (typeof value === 'number' || typeof value === 'bigint') return value
  if (types.isDate(value) && !Number.isNaN(value.getTime())) return copyDate(value)
  if (isTemporal(value)) return value
  if (types.isUint8Array(value)) return Uint8Array.from(value)
  if (Array.isArray(value) || types.isTypedArray(value)) return Array.from<unknown, SqlValue>(value, copied)
  const advice = 'write null for NULL, array() or struct() to combine columns, and udf() for a function'
  const found = inspect(value, { depth: 0, breakLength: Infinity })
  throw sqlInvalid(`expected a column expression or a value, but got ${found}: ${advice}`)
}

/** What sets a call apart from a plain function of one row. */
export type CallTraits = Partial<Omit<CallNode, 'kind' | 'name' | 'operands' | 'render'>>

export function callNode(
  name: string,
  operands: readonly ExpressionNode[],
  render: CallNode['render'],
  traits: CallTraits = {},
): CallNode {
  const node: CallNode = { role: 'scalar', ...traits, kind: 'call', name, operands, render }
  runningCallbacks.at(-1)?.push(node)
  return node
}

/** A tree as nested calls, such as `gt(cents, 5)`. */
export function nodeText(node: ExpressionNode, depth = 4): string {
  if (node.kind === 'column') return node.name
  if (node.kind === 'element') return 'element'
  if (node.kind === 'value' && isTemporal(node.value)) return describeTemporal(node.value)
  if (node.kind === 'value') return inspect(node.value, { maxArrayLength: 5, breakLength: Infinity })
  return `${node.name}(${depth === 0 ? '…' : node.operands.map(each => nodeText(each, depth - 1)).join(', ')})`
}
