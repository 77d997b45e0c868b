import type { ExpressionNode } from '../compiler/expression-tree.ts'
import type { NamedNodes } from '../compiler/step.ts'
import { checkArgument } from '../methods/arguments.ts'
import { evaluate } from './callback.ts'
import type { PivotValue } from './derived-steps.ts'
import { Expr, nodeOf } from './expr.ts'

/** Checks the arguments of a DataFrame's steps, and runs their callbacks. */

export type Warn = (text: string) => void

export function namesOf(method: string, given: readonly unknown[]): string[] {
  const names = given.filter(name => typeof name === 'string')
  checkArgument(
    names.length > 0 && names.length === given.length,
    method,
    `names of columns, such as 'id'`,
    given,
  )
  return names
}

export function pivotValues(given: readonly PivotValue[]): PivotValue[] {
  const isValid = Array.isArray(given) && given.length > 0 && given.every(value => Object(value) !== value)
  checkArgument(
    isValid,
    'pivot',
    "a column and a list of its texts, numbers or booleans, such as ('kind', ['buy', 'view'])",
    given,
  )
  return [...given]
}

export function isRecord(value: unknown): boolean {
  return Object.prototype.toString.call(value) === '[object Object]' && !(value instanceof Expr)
}

export function namedNodes(
  method: string,
  callback: (columns: never) => Readonly<Record<string, Expr<unknown>>>,
  warn: Warn,
  perColumn?: (...given: never[]) => unknown,
): NamedNodes {
  const named = evaluate(method, callback, warn, perColumn)
  checkArgument(
    isRecord(named),
    method,
    'a callback that returns named columns, such as e => ({ id: e.id })',
    named,
  )
  return Object.entries(named).map(([name, column]) => [name, expressionOf(method, column)])
}

export function conditionOf(
  method: string,
  callback: (...sides: never[]) => Expr<boolean | null>,
  warn: Warn,
): ExpressionNode {
  return expressionOf(method, evaluate(method, callback, warn))
}

/** A plain value is refused, because `e.a === 5` and `!e.a` give one. */
function expressionOf(method: string, column: unknown): ExpressionNode {
  const node = nodeOf(column)
  const expected = 'column expressions, such as e.a.eq(5), e.a.not() or lit(5)'
  checkArgument(column instanceof Expr, method, expected, column)
  return node
}
