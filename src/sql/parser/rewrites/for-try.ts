import { TRY_PREFIX } from '../../duckdb/sql-text.ts'
import type { Binder } from '../binding/binder.ts'
import { argumentsOf, constant, isCall, withArguments } from '../nodes.ts'
import {
  copied,
  expressionsIn,
  replaceNode,
  type Expression,
  type FunctionCall,
  type WindowCall,
} from '../tree.ts'
import { withoutMethodCalls } from './method-calls.ts'

/** A copy that may stand inside TRY or be the key of a window, because it calls the twins of its udfs (see `TRY_PREFIX`). */
export function forTry(expression: Expression, { udfs }: Binder): Expression {
  const copy = copied(expression)
  // Inner calls come first, since an outer one copies its arguments.
  for (const call of expressionsIn(copy).filter(isCall).reverse()) {
    const twin = TRY_PREFIX + call.function_name
    if (udfs.some(({ name }) => name === twin)) replaceNode(call, twinCall(withoutMethodCalls(call), twin))
  }
  return copy
}

/**
 * If DuckDB believes that a call cannot fail, it evaluates it on a column's whole dictionary and caches the results. An
 * error leaves that cache unfilled, and later rows get arbitrary values. The C API cannot declare that a function may
 * fail, but DuckDB infers it from the arguments. So each passes through `list_extract`, which is declared that way.
 */
function twinCall(call: FunctionCall | WindowCall, twin: string): Expression {
  const callOf = (name: string, operands: Expression[]): Expression =>
    withArguments({ ...call, alias: '', function_name: name }, operands)
  const fallible = (argument: Expression): Expression =>
    callOf('list_extract', [callOf('list_value', [argument]), constant(1)])
  return { ...callOf(twin, argumentsOf(call).map(fallible)), alias: call.alias }
}
