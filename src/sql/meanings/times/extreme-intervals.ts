import { containsKind } from '../../../rows/types/data-type.ts'
import { argumentsOf, calledName, functionCall, isCall, withArguments } from '../../parser/nodes.ts'
import { ownExpressions, queriesIn, replaceNode, type Expression, type Query } from '../../parser/tree.ts'
import type { CheckedQuery } from '../loss-warnings.ts'
import { OperandTypes } from '../operand-types.ts'

/**
 * Four functions of DuckDB compare intervals part by part, and so put `1 day` above `100 hours`. Their relatives do not.
 *
 *   greatest(a, b)  →  list_max([a, b])
 *   max(a, 3)       →  arg_max(a, a, 3)
 */
export async function orderIntervalsByLength(query: CheckedQuery): Promise<void> {
  const types = new OperandTypes(query)
  const calls = []
  for (const scope of queriesIn(query.tree))
    for (const call of ownExpressions(Object.values(scope)))
      if (await comparesIntervals(call, scope, types)) calls.push(call)
  for (const call of calls.toReversed()) replaceNode(call, corrected(call))
}

async function comparesIntervals(call: Expression, scope: Query, types: OperandTypes): Promise<boolean> {
  const operands = comparedBy(call)
  if (operands.length === 0) return false
  // One operand that is known to be no interval, text or NULL spares the probe.
  const isOther = (part: Expression): boolean => {
    const type = types.traced({ part })
    return type !== undefined && !containsKind(type, 'interval', 'text', 'null')
  }
  if (operands.some(part => typeof types.valueOf(part) === 'number' || isOther(part))) return false
  const type = await types.of({ part: call }, scope)
  return type !== undefined && containsKind(type, 'interval')
}

function comparedBy(call: Expression): Expression[] {
  const name = calledName(call)
  const operands = argumentsOf(call)
  if (name === 'greatest' || name === 'least') return operands
  return (name === 'max' || name === 'min') && operands.length === 2 ? operands.slice(0, 1) : []
}

function corrected(call: Expression): Expression {
  const name = calledName(call)
  const operands = argumentsOf(call)
  if (isCall(call) && (name === 'max' || name === 'min'))
    return withArguments({ ...call, function_name: `arg_${name}` }, [
      structuredClone(operands[0]!),
      ...operands,
    ])
  const list = functionCall('list_value', operands)
  return { ...functionCall(name === 'least' ? 'list_min' : 'list_max', [list]), alias: call.alias }
}
