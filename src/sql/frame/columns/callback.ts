import { types } from 'node:util'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { ExpressionNode } from '../compiler/expression-tree.ts'
import { Expr } from './expr.ts'
import { runningCallbacks } from './guards.ts'
import { checkArgument, NODES, nodeText } from './nodes.ts'
import type { Stored } from './value-types.ts'
import { SortOrder } from './windows.ts'

/** What the callback of a step gets: an expression for each column. Without a row type, any name compiles. */
export type Columns<Row> = string extends keyof Row
  ? // oxlint-disable-next-line typescript/no-explicit-any -- An index signature would add undefined to each column.
    any
  : { readonly [Name in keyof Row]-?: Expr<Stored<Row[Name]>> }

/** Calls the callback of a step with the columns of its inputs. @throws SQL_INVALID if it misuses them */
export function evaluate<R>(method: string, callback: (...sides: never[]) => R): R {
  const isSync = typeof callback === 'function' && !types.isAsyncFunction(callback)
  checkArgument(isSync, method, 'a synchronous function of the columns, such as e => e.cents.gt(0)', callback)
  const own = new Set<ExpressionNode>()
  const conditions: ExpressionNode[] = []
  runningCallbacks.push(conditions)
  let result: R
  try {
    result = Reflect.apply(callback, undefined, [columnsOf(0, own), columnsOf(1, own)])
  } finally {
    runningCallbacks.pop()
  }
  const used = nodesIn(result)
  const foreign = used.values().find(node => node.kind === 'column' && !own.has(node))
  if (foreign !== undefined)
    throw sqlInvalid(
      `${method}() got the column ${nodeText(foreign)} of another callback: share a function of the columns instead`,
    )
  const dropped = conditions.findLast(node => !used.has(node))
  // A condition in a variable may be left out on purpose.
  if (dropped !== undefined && !/\b(?:const|let|var)\b/.test(String(callback)))
    throw sqlInvalid(
      `the callback of ${method}() builds ${nodeText(dropped)} but does not use it: write a.and(b), a.or(b), a.not() and when(a, x).otherwise(y) for &&, ||, ! and ?:`,
    )
  return result
}

function columnsOf(side: number, own: Set<ExpressionNode>): object {
  const refuseListing = (): never => {
    throw sqlInvalid(
      'the columns are not known until an action runs, so they cannot be listed or spread: withColumns() keeps them all',
    )
  }
  const get = (_: object, name: string | symbol): unknown => {
    if (typeof name === 'symbol') return undefined
    const node = { kind: 'column', name, side } as const
    own.add(node)
    return new Expr(node)
  }
  return new Proxy({}, { get, has: refuseListing, ownKeys: refuseListing })
}

/** All nodes of a callback's result, which is an expression, a sort key, or an array or object of them. */
function nodesIn(result: unknown): Set<ExpressionNode> {
  const parts = result instanceof Expr || result instanceof SortOrder ? [result] : Object.values(result ?? {})
  const nodes = new Set(
    parts.flatMap(part => (part instanceof SortOrder ? part.key.node : (NODES.get(part) ?? []))),
  )
  // The loop also visits what it adds.
  for (const node of nodes) if (node.kind === 'call') for (const operand of node.operands) nodes.add(operand)
  return nodes
}
