import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { ExpressionNode } from '../compiler/expression-tree.ts'
import { nodeText } from './nodes.ts'

/** JavaScript's operators cannot be overloaded. These checks turn their use on a column into errors. */

/** The conditions that each running callback has built. The innermost callback is last. */
export const runningCallbacks: ExpressionNode[][] = []

export function noteCondition(node: ExpressionNode): void {
  runningCallbacks.at(-1)?.push(node)
}

/** @param hint That of `Symbol.toPrimitive`, which is all that is known of the operator. */
export function operatorError(node: ExpressionNode, hint: string): Error {
  const spellings: Record<string, string> = {
    number:
      '.gt(x), .ge(x), .lt(x) or .le(x) for >, >=, < or <=, and .sub(x), .mul(x), .div(x) or .mod(x) for -, *, / or %',
    default: '.add(x) or concat(a, b) for +, and .eq(x) or .ne(x) for == or !=',
    string: 'concat(a, b) to join texts, or udf() to call JavaScript',
  }
  return sqlInvalid(`${nodeText(node)} is a column expression, not a value: write ${spellings[hint]}`)
}
