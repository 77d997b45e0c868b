import { argumentsOf, calledName, isCall, withArguments } from '../../parser/nodes.ts'
import { rewritten, type Expression } from '../../parser/tree.ts'

/**
 * A fold merges partial states that no DuckDB aggregate can merge. Its result is a state, and can be folded again.
 *
 *   each task: SELECT k, {n: count(x), x: avg(x), xx: var_pop(x) * count(x)} AS state FROM t GROUP BY k
 *   merge:     SELECT k, list_reduce(list(state), lambda a, b: {n: a.n + b.n, …}) FROM partial GROUP BY k
 */

/**
 * @param state A group's partial state, or NULL for empty input.
 * @param sum Combines the states `a` and `b`. It must be associative and commutative.
 */
export function fold(state: string, sum: string): string {
  return `list_reduce(${listOf(state)}, lambda a, b: ${sum})`
}

/** The fold of states that are sets. */
export function union(state: string): string {
  return `list_distinct(flatten(${listOf(state)}))`
}

function listOf(state: string): string {
  return `list(${state}) FILTER (${state} IS NOT NULL)`
}

/** Only for a SELECT that merges partial results: there each `list` without DISTINCT comes from a formula. */
export function isFold(call: Expression): boolean {
  const [first] = argumentsOf(call)
  const isUnion = calledName(call) === 'list_distinct' && calledName(first) === 'flatten'
  return isUnion ? isList(argumentsOf(first)[0]) : calledName(call) === 'list_reduce' && isList(first)
}

function isList(call: Expression | undefined): boolean {
  return isCall(call) && call.function_name === 'list' && !call.distinct
}

/** The same fold over other states. */
export function foldOver(same: Expression, state: Expression): Expression {
  return rewritten(same, each =>
    each.class === 'FUNCTION' && isList(each)
      ? { ...withArguments(each, [state]), filter: withArguments(each.filter!, [state]) }
      : undefined,
  )
}
