import { windowsOf, type Functions } from '../../parser/functions.ts'
import { isQuery, ownExpressions, walk, type Query } from '../../parser/tree.ts'
import type { PlannerContext } from '../../planner/planner-context.ts'
import { windowKeysOf } from '../windows/window-analysis.ts'

/** Whether a single task may reach the LIMIT after a few calls, whereas separate steps would make them for all rows. */
export function mayStopEarly(query: Query, planning: PlannerContext): boolean {
  if (!hasLimit(query) || readsAllFirst(query, planning.functions)) return false
  // `calls-last` applies the LIMIT before the calls of the select list.
  const clauses = query.type === 'SELECT_NODE' ? { ...query, select_list: [] } : query
  return callsWhileStreaming(clauses, planning)
}

/** Whether a udf is called as the rows are pulled: in the query, or in an inner one that need not read all its input first. */
function callsWhileStreaming(query: Query, planning: PlannerContext): boolean {
  const { binder, functions } = planning
  const clauses = Object.values(query)
  let calls = ownExpressions(clauses).some(each => each.class === 'FUNCTION' && binder.callsUdf(each))
  walk(clauses, node => {
    if (isQuery(node)) calls ||= !readsAllFirst(node, functions) && callsWhileStreaming(node, planning)
    return !isQuery(node)
  })
  return calls
}

export function hasLimit({ modifiers }: Query): boolean {
  return modifiers.some(each => 'limit' in each && each.limit !== null)
}

/** Whether the query reads all its input before it returns a row. */
export function readsAllFirst(query: Query, functions: Functions): boolean {
  if (query.modifiers.some(({ type }) => type === 'ORDER_MODIFIER' || type === 'DISTINCT_MODIFIER'))
    return true
  if (query.type !== 'SELECT_NODE') return false
  return functions.isGrouped(query) || windowsOf(query).some(each => windowKeysOf(each).length > 0)
}
