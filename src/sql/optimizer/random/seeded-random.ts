/**
 * Counter-based random numbers: computes `random()`, `uuid()` and samples in separate steps, from a seed and the row
 * number. Volatile functions would otherwise differ between task retries, and between tasks that read the same rows.
 *
 * Before:
 *   SELECT * FROM t JOIN (SELECT k FROM u WHERE random() < 0.1) USING (k)
 * After:
 *   sampled: SELECT k FROM (SELECT k, row_number() OVER () AS n FROM u) WHERE fraction(hash(seed, task, n)) < 0.1
 *   then:    SELECT * FROM t JOIN sampled USING (k)
 */
import { inTurn } from '../../planner/subqueries/branches.ts'
import { InnerQueries, resultOf, unfenced } from '../../planner/subqueries/inner-queries.ts'
import { standInFor } from '../../planner/null-columns.ts'
import type { Step } from '../../planner/steps/step.ts'
import { isRandomCall } from '../../parser/functions.ts'
import { copied, expressionsIn, fromsIn, isQuery, type Query } from '../../parser/tree.ts'
import { NotDistributable, withFallback } from '../../parser/not-distributable.ts'
import { withPlainItems } from '../expansions/expand-stars.ts'
import type { OptimizerRule, RuleContext } from '../optimizer-rule.ts'
import { pushRandomDown, withPositions } from './push-random-down.ts'
import { planRandomProjection } from './random-projection.ts'
import { randomInputOf, groupedInPlace } from './grouped-in-place.ts'
import { replaceSamples } from './samples.ts'
import { callsRandom } from './seeded-values.ts'

export const seededRandom: OptimizerRule = {
  name: 'seeded-random',
  stage: 'written',
  async apply(query, context) {
    // A shuffle would drop a collation, and other volatile functions have no seed. So no step may run early.
    const needsOneTask = expressionsIn(query).some(
      each => each.class === 'COLLATE' || (context.functions.isVolatile(each) && !isRandomCall(each)),
    )
    if (needsOneTask) return undefined
    await replaceSamples(query, context)
    return callsRandom(query) ? await asQuery(query, context) : undefined
  },
}

async function asQuery(query: Query, context: RuleContext): Promise<Query> {
  const made = await withSeededValues(copied(query), context)
  return isQuery(made) ? made : await reading(made, query, context)
}

async function asStep(query: Query, context: RuleContext): Promise<Step> {
  const made = await withSeededValues(query, context)
  return isQuery(made) ? await context.plan(made) : made
}

/** Runs the last step of a query. @returns a query over its result */
async function reading(step: Step, query: Query, context: RuleContext): Promise<Query> {
  const name = await context.catalog.add(await resultOf(step, context))
  return await standInFor(query, name, context)
}

/**
 * Returns a query without random calls, over steps that have computed their values, or else the step that computes the
 * last ones, whose rows must be written so that all readers see the same. Mutates the tree. @throws NotDistributable
 */
async function withSeededValues(query: Query, context: RuleContext): Promise<Query | Step> {
  if (!callsRandom(query)) return query
  const rows = randomInputOf(query, context)
  if (rows !== undefined && query.type === 'SELECT_NODE') {
    const source = await asStep(unfenced(rows.node), context)
    return await withFallback<Query | Step>(
      async () => groupedInPlace(await withPlainItems(query, context), source, context),
      async () => {
        rows.node = await reading(source, rows.node, context)
        return query
      },
    )
  }
  // Its own steps use this context, not that of a branch.
  const inner = new InnerQueries(context, each => asStep(each, context), inTurn)
  await inner.materialize(query, await inner.find(query))
  if (query.type === 'RECURSIVE_CTE_NODE' || query.cte_map.map.length > 0)
    throw new NotDistributable('its WITH is recursive, or cannot run by itself')
  if (!callsRandom(query)) return query
  if (query.type === 'SET_OPERATION_NODE') {
    if (callsRandom(query.modifiers))
      throw new NotDistributable('the rows of a set operation get no numbers for its random order')
    return { ...query, left: await asQuery(query.left, context), right: await asQuery(query.right, context) }
  }
  const summary = fromsIn(query).find(
    each => each.type === 'SHOW_REF' && each.show_type === 'SUMMARY' && callsRandom(each),
  )
  if (summary?.type === 'SHOW_REF') {
    summary.query = await asQuery(summary.query!, context)
    return await withSeededValues(query, context)
  }
  const plain = await withPositions(await withPlainItems(query, context), context)
  const outer = await pushRandomDown(plain, context)
  return outer === plain ? await planRandomProjection(plain, context) : await withSeededValues(outer, context)
}
