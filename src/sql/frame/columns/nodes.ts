import { inspect, types } from 'node:util'
import { DOUBLE, type DataType } from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import type { SqlValue } from '../../duckdb/parameters.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { asCommon, asNumber } from '../compiler/conversions.ts'
import type { CallNode, ExpressionNode, Term } from '../compiler/expression-tree.ts'
import { commonShape, itemShape, shapeOf, valueShape, type Shape } from '../compiler/shape.ts'

/** The tree of each `Expr`. */
export const NODES = new WeakMap<object, ExpressionNode>()

/** The conditions that each running callback has built. The innermost callback is last. */
export const runningCallbacks: ExpressionNode[][] = []

/** The tree of a column expression or a value. @throws SQL_INVALID if it is neither */
export function nodeOf(operand: unknown): ExpressionNode {
  const node = NODES.get(Object(operand)) ?? { kind: 'value', value: copied(operand) }
  // Numbers beyond 32 bits are bound as BIGINT, and those in a list would arrive as bigints.
  let item = node.kind === 'value' ? valueShape(node.value) : 'other'
  let type: DataType = DOUBLE
  for (; typeof item === 'object'; item = itemShape(item)) type = { kind: 'list', item: type }
  if (item !== 'wide' || type.kind !== 'list') return node
  const render = ([x]: readonly Term[]): Term => ({
    sql: `CAST(${x!.sql} AS ${sqlName(type)})`,
    shape: shapeOf(type),
  })
  return { kind: 'call', name: 'lit', role: 'scalar', operands: [node], render }
}

/** The query runs later, and must not see changes to the value. */
function copied(value: unknown): SqlValue {
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return value
  if (typeof value === 'number' || typeof value === 'bigint') return value
  if (types.isDate(value) && !Number.isNaN(value.getTime())) return new Date(value)
  if (types.isUint8Array(value)) return Uint8Array.from(value)
  if (Array.isArray(value)) return Array.from(value, copied)
  const advice = 'write null for NULL, array() or struct() to combine columns, and udf() for a function'
  const found = inspect(value, { depth: 0, breakLength: Infinity })
  throw sqlInvalid(`expected a column expression or a value, but got ${found}: ${advice}`)
}

export function callNode(name: string, operands: readonly unknown[], render: CallNode['render']): CallNode {
  return { kind: 'call', name, role: 'scalar', operands: operands.map(nodeOf), render }
}

/** Checks an argument that is no operand. */
export function checkArgument(isValid: boolean, method: string, expected: string, given: unknown): void {
  if (!isValid) throw sqlInvalid(`${method}() takes ${expected}, not ${inspect(given, { depth: 1 })}`)
}

/** A tree as nested calls, such as `gt(cents, 5)`. */
export function nodeText(node: ExpressionNode, depth = 4): string {
  if (node.kind === 'column') return node.name
  if (node.kind === 'value') return inspect(node.value, { maxArrayLength: 5, breakLength: Infinity })
  return `${node.name}(${depth === 0 ? '…' : node.operands.map(each => nodeText(each, depth - 1)).join(', ')})`
}

export function shapeOfAll(terms: readonly Term[]): Shape {
  return terms.map(({ shape }) => shape).reduce(commonShape, 'null')
}

/** One of the values among which a function chooses. @param shape That of all of them. */
export function alternative(name: string, term: Term, shape: Shape): Term {
  return { sql: asCommon(term, shape, `all values of ${name}()`), shape }
}

export function sqlList(terms: readonly Term[]): string {
  return terms.map(({ sql }) => sql).join(', ')
}

/** A value as it enters a list, a struct or a function, where nothing converts it later. */
export function nested(term: Term): Term {
  return term.shape === 'wide' ? { sql: asNumber(term.sql), shape: 'double' } : term
}
