/**
 * Moves the udf calls below a grouping, window, sort or set operation into a derived table, for `spread-calls`. Whole
 * expressions move, so that a CASE or TRY still guards its calls.
 *
 * Before:
 *   SELECT k, sum(f(x) + 1) FROM t WHERE g(x) GROUP BY k
 * After:
 *   SELECT k, sum(q) FROM (SELECT k, f(x) + 1 AS q FROM t WHERE g(x)) GROUP BY k
 */
import { resultsOf, windowsOf } from '../../parser/functions.ts'
import {
  copied,
  isExpression,
  isQuery,
  ownExpressions,
  walk,
  type Expression,
  type Query,
} from '../../parser/tree.ts'
import { standInFor } from '../../planner/null-columns.ts'
import type { OptimizerRule, RuleContext } from '../optimizer-rule.ts'
import { resolveSelect, type ResolvedSelect } from '../resolve-select.ts'
import { computeFirst } from '../windows/window-analysis.ts'
import { hasLimit, readsAllFirst } from './early-stop.ts'

export const callsFirst: OptimizerRule = {
  name: 'calls-first',
  stage: 'costly',
  async apply(given, context) {
    const { binder, functions } = context
    if (given.type === 'SET_OPERATION_NODE' && binder.callsUdf([given.left, given.right]))
      return {
        ...given,
        left: await computedSide(given.left, context),
        right: await computedSide(given.right, context),
      }
    if (given.type !== 'SELECT_NODE') return undefined
    // `spread-calls` takes a SELECT that only filters and projects as it is.
    if (functions.isLinear(given)) return undefined
    // One task stops at the LIMIT, whereas a derived table would make the calls for all rows.
    if (hasLimit(given) && !readsAllFirst(given, functions)) return undefined
    const resolved = await resolveSelect(given, context)
    const query = copied(resolved.query)
    const calls = perRowOfFrom({ ...resolved, query }, context).filter(each => binder.callsUdf(each))
    // No call is made for each row of FROM.
    if (!binder.callsUdf([calls, query.from_table, query.where_clause])) return undefined
    return await computeFirst({ ...resolved, query }, calls, context)
  },
}

/** The sides of a chain stay separate, because its types come from all of them. */
async function computedSide(side: Query, context: RuleContext): Promise<Query> {
  if (!context.binder.callsUdf(side)) return side
  if (side.type === 'SET_OPERATION_NODE' && side.modifiers.length === 0 && side.cte_map.map.length === 0)
    return {
      ...side,
      left: await computedSide(side.left, context),
      right: await computedSide(side.right, context),
    }
  return await standInFor(side, (await context.run(side)).table_name, context)
}

/** The largest expressions that DuckDB evaluates for every row that passes WHERE. */
function perRowOfFrom({ query, meaningOf }: ResolvedSelect, { functions }: RuleContext): Expression[] {
  const results = resultsOf(query)
  const operandsOf = (call: Expression): Expression[] => outermost(Object.values(call), () => true)
  if (functions.isGrouped(query)) {
    const keys = new Set(query.group_expressions.map(meaningOf))
    const isInput = (each: Expression): boolean => functions.isAggregate(each) || keys.has(meaningOf(each))
    const inputs = outermost([query.group_expressions, results], isInput)
    return inputs.flatMap(each => (functions.isAggregate(each) ? operandsOf(each) : [each]))
  }
  const windows = windowsOf(query)
  if (windows.length > 0) return windows.flatMap(operandsOf)
  // The unnests of one SELECT advance together, so none may move away from the others.
  const clauses = [query.select_list, query.modifiers.filter(({ type }) => !type.startsWith('LIMIT'))]
  return outermost(clauses, each => !ownExpressions(each).some(part => functions.isUnnesting(part)))
}

function outermost(tree: unknown, matches: (expression: Expression) => boolean): Expression[] {
  const found: Expression[] = []
  walk(tree, node => {
    if (!isExpression(node) || !matches(node)) return !isQuery(node)
    found.push(node)
    return false
  })
  return found
}
