import type { QueryTraits } from '../../../rdd/plan/fragment.ts'
import { isHolistic } from '../../duckdb/guessed-traits.ts'
import { isDynamicSql } from '../../parser/functions.ts'
import { argumentsOf, calledName, isCall, parameterOf } from '../../parser/nodes.ts'
import { expressionsIn, fromsIn, type Query } from '../../parser/tree.ts'

/** What a task must know of its query. Undefined if a part of the query is in a string. */
export function traitsOf(query: Query): QueryTraits | undefined {
  const calls = expressionsIn(query).filter(isCall)
  if (calls.some(isDynamicSql)) return undefined
  // The lists that merge partial states, such as those of variances, are short.
  const reduced = new Set(
    calls.filter(call => call.function_name === 'list_reduce').map(call => argumentsOf(call)[0]),
  )
  const names = calls.filter(call => !reduced.has(call)).map(calledName)
  return {
    readsPartNumber: calls.some(call => parameterOf(call) === '__part'),
    callsMax: calls.some(call => call.function_name === 'max'),
    hasPivotFilter: false,
    hasWindow: calls.some(call => call.class === 'WINDOW'),
    hasJoin: fromsIn(query).some(from => from.type === 'JOIN'),
    holistic: [...new Set(names)].filter(isHolistic),
  }
}
