import { withUniqueNames } from '../duckdb/sql-text.ts'
import { haveSameTypes } from '../planner/aggregates/aggregation.ts'
import type { PlanBranch } from '../planner/subqueries/branches.ts'
import { QueryAnalysis } from '../planner/query-analysis.ts'
import { checkRunsFirst, isFenced, resultOf } from '../planner/subqueries/inner-queries.ts'
import { isLargeInput, partsOfTables, type PlannerContext } from '../planner/planner-context.ts'
import type { Step } from '../planner/steps/step.ts'
import { argumentsOf, table, withArguments } from '../parser/nodes.ts'
import { copied, expressionsIn, isQuery, queriesIn, tablesIn, type Query } from '../parser/tree.ts'
import { ifDistributable, NotDistributable } from '../parser/not-distributable.ts'
import { OPTIMIZER_RULES } from './rules.ts'
import type { OptimizerRule, RuleContext } from './optimizer-rule.ts'

/**
 * Tries the optimizer rules of a stage, and plans the first valid result. Undefined if no rule applies.
 * @param plan Plans a query from the start, so that further rules apply to it.
 */
export async function planOptimized(
  stage: OptimizerRule['stage'],
  query: Query,
  planning: PlannerContext,
  plan: PlanBranch,
): Promise<Step | undefined> {
  const { binder, catalog } = planning
  const columns = await binder.describe(query)
  const planOther = async (other: Query, branch = planning): Promise<Step> =>
    await plan(await normalized(other, branch), branch)
  const context: RuleContext = {
    ...planning,
    columns,
    plan: planOther,
    run: async other => table(await catalog.add(await resultOf(await planOther(other), planning))),
  }
  for (const rule of OPTIMIZER_RULES.filter(each => each.stage === stage)) {
    const result = await ifDistributable(async () => {
      const made = await applied(rule, copied(query), context)
      return made && isQuery(made) ? await checked(await normalized(made, planning), context) : made
    })
    if (result === undefined) continue
    const step = isQuery(result) ? await plan(result, planning) : result
    const rules = [...new Set([rule.name, ...(step.rules ?? [])])]
    return { ...step, rules, columns: withUniqueNames(columns) }
  }
  return undefined
}

async function applied(
  rule: OptimizerRule,
  query: Query,
  context: RuleContext,
): Promise<Query | Step | undefined> {
  if (rule.stage !== 'select') return await rule.apply(query, context)
  if (query.type !== 'SELECT_NODE') return undefined
  let analysis: QueryAnalysis | undefined
  const analysisOf = (): QueryAnalysis => (analysis ??= new QueryAnalysis(query, context))
  return await rule.apply(query, {
    ...context,
    get analysis() {
      return analysisOf()
    },
    isLarge: input => isLargeInput(input, partsOfTables(analysisOf().occurrences, context), context),
  })
}

/** Returns a copy with flattened AND and OR, as the parser produces, and a unique name for each table reference. */
async function normalized(query: Query, { catalog }: PlannerContext): Promise<Query> {
  const tree = copied(query)
  for (const node of expressionsIn(tree).toReversed()) {
    if (node.class !== 'CONJUNCTION') continue
    const operands = argumentsOf(node).flatMap(each => (each.type === node.type ? argumentsOf(each) : [each]))
    Object.assign(node, withArguments(node, operands))
  }
  const seen = new Set<string>()
  for (const each of tablesIn(tree)) {
    if (seen.has(each.table_name) && catalog.relations.has(each.table_name))
      each.table_name = await catalog.addAgain(each.table_name)
    seen.add(each.table_name)
  }
  return tree
}

/** Cancels a rewrite that does not bind, changes the result's types, or cannot be planned as it intends. @throws NotDistributable */
async function checked(query: Query, context: RuleContext): Promise<Query> {
  if (!haveSameTypes(await context.binder.describe(query), context.columns))
    throw new NotDistributable('a rewrite would change its types')
  // A rule adds OFFSET 0 as a fence to a query that must run first. If it cannot, the rule would match again. One that reads a
  // CTE cannot bind yet.
  const readsNoCte = (inner: Query): boolean =>
    tablesIn(inner).every(each => context.catalog.relations.has(each.table_name))
  for (const inner of queriesIn(Object.values(query)))
    if (isFenced(inner) && readsNoCte(inner)) await checkRunsFirst(inner, context)
  return query
}
