import { DOUBLE, UUID } from '../../../rows/types/data-type.ts'
import { renamed, withUniqueNames } from '../../duckdb/sql-text.ts'
import { planModifiers, resultModifiersOf } from '../../planner/result-modifiers.ts'
import { resultOf } from '../../planner/subqueries/inner-queries.ts'
import { rescan, type PlannerContext } from '../../planner/planner-context.ts'
import type { Step } from '../../planner/steps/step.ts'
import { isRandomCall } from '../../parser/functions.ts'
import {
  argumentsOf,
  calledName,
  column,
  conjuncts,
  constant,
  operationName,
  positionOf,
  select,
  table,
} from '../../parser/nodes.ts'
import {
  copied,
  ownExpressions,
  queriesIn,
  replaceNode,
  rewritten,
  type Expression,
  type Select,
} from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import type { RuleContext } from '../optimizer-rule.ts'
import { conjunction, named } from '../trees.ts'
import { termsOf } from './push-random-down.ts'
import { callsRandom, numberedByValues, ROW_NUMBER, seededValue } from './seeded-values.ts'
import { isMethodCall } from '../../parser/rewrites/method-calls.ts'

/**
 * Plans a SELECT with random calls over its output rows. The rest is planned as usual, and each task numbers its rows.
 *
 * Before:
 *   SELECT k, sum(n) * random() FROM t GROUP BY k
 * After:
 *   SELECT v0, v1 * r0 FROM (
 *     SELECT *, fraction(hash(seed, task, row_number() OVER ())) AS r0 FROM (SELECT k AS v0, sum(n) AS v1 …))
 *
 * @throws NotDistributable
 */
export async function planRandomProjection(query: Select, context: RuleContext): Promise<Step> {
  const { binder, catalog, functions } = context
  const { inner, outer, calls } = split(copied(query), await binder.describe(query), context)
  if (callsRandom(inner))
    throw new NotDistributable('it draws in a join, a subquery, HAVING or QUALIFY, whose rows get no numbers')
  const isLinear = queriesIn(inner).every(each => functions.isLinear(each))
  const keepsOrder =
    inner.modifiers.some(({ type }) => type === 'ORDER_MODIFIER') ||
    !(functions.isGrouped(inner) || inner.from_table.type === 'JOIN')
  const source = await unsliced(await context.plan(inner), context)
  // A scan gives its rows in the same order in every attempt. Other rows must be sorted before they are numbered.
  const isScan = isLinear && source.inputs.length <= 1 && source.inputs.every(input => 'splits' in input)
  const values = source.columns.map(({ type }, at) => ({ name: `__v${at}`, type }))
  const randomColumns = calls.map((call, at) => ({
    name: `__r${at}`,
    type: call === 'random' ? DOUBLE : UUID,
  }))
  const name = await catalog.declare([...values, ...randomColumns])
  outer.from_table = table(name)
  const modifiers = await resultModifiersOf(outer, binder)
  const body: Select = { ...outer, select_list: [...outer.select_list, ...modifiers.hidden], modifiers: [] }
  const rows = renamed(source.sql, values)
  const numbered = isScan
    ? `SELECT *, ${ROW_NUMBER} AS __row FROM ${rows}`
    : numberedByValues(rows, values, keepsOrder)
  const items = calls.map((call, at) => `${seededValue(call, '__row')} AS __r${at}`)
  const step: Step = {
    ...source,
    inputs: source.inputs.map(input => ({ ...input, isLinear: false })),
    what: `${source.what}, with random values`,
    sql: `WITH ${name} AS (SELECT ${['*', ...items].join(', ')} FROM (${numbered})) ${await binder.print(body)}`,
    columns: withUniqueNames(await binder.describe(body)),
  }
  return await planModifiers(step, modifiers, context)
}

/** `outer` has no FROM yet. It reads the columns of `inner` as `__v0…`, and the values of the calls as `__r0…`. */
function split(
  query: Select,
  columns: readonly { name: string }[],
  planning: PlannerContext,
): { inner: Select; outer: Select; calls: string[] } {
  const { random = [], deterministic = [] } = Object.groupBy(conjuncts(query.where_clause), each =>
    callsRandom(each) ? 'random' : 'deterministic',
  )
  const staysInside = (item: Expression): boolean => random.length === 0 && !callsRandom(item)
  // GROUP BY and ORDER BY may name items by their positions.
  const values = query.select_list.map(item => (staysInside(item) ? item : constant(0)))
  const calls: string[] = []
  const lifted = (tree: Expression): Expression =>
    rewritten(tree, each => {
      if (isRandomCall(each)) return column(`__r${calls.push(calledName(each)) - 1}`)
      if (!isValue(each, tree, planning)) return undefined
      return column(`__v${values.push(named(each, `__v${values.length}`)) - 1}`)
    })
  const items = query.select_list.map((item, at) =>
    named(staysInside(item) ? column(`__v${at}`) : lifted(item), columns[at]!.name),
  )
  const terms = termsOf(query)
  // ORDER BY and LIMIT run before the draws, unless random values decide which rows remain or how they sort.
  const endsInside =
    random.length === 0 &&
    query.modifiers.every(({ type }) => type !== 'DISTINCT_MODIFIER') &&
    terms.every(
      term => term.class !== 'STAR' && !callsRandom(query.select_list[positionOf(term) ?? -1] ?? term),
    )
  if (!endsInside)
    for (const term of terms)
      if (term.class !== 'CONSTANT' && term.class !== 'STAR') replaceNode(term, lifted(copied(term)))
  const outer = {
    ...select(items),
    where_clause: conjunction(random.map(lifted)),
    modifiers: endsInside ? [] : query.modifiers,
  }
  const inner = {
    ...query,
    select_list: values,
    where_clause: conjunction(deterministic),
    modifiers: endsInside ? query.modifiers : [],
  }
  return { inner, outer, calls }
}

const VALUE_CLASSES = new Set(['COLUMN_REF', 'POSITIONAL_REFERENCE', 'SUBQUERY', 'WINDOW'])
const GUARDS = /^(?:CASE_EXPR|CONJUNCTION_\w+|OPERATOR_COALESCE|OPERATOR_TRY|ifnull|nullif)$/

/**
 * Whether the inner query computes this subexpression. It computes as little as possible, because it evaluates every
 * row, whereas a CASE may guard a cast that fails for some. @throws NotDistributable
 */
function isValue(part: Expression, whole: Expression, { functions }: PlannerContext): boolean {
  if (
    VALUE_CLASSES.has(part.class) ||
    part.type === 'GROUPING_FUNCTION' ||
    functions.isAggregate(part) ||
    functions.isUnnesting(part)
  )
    return true
  // Lambda parameters look like columns, and the receiver of a method call does not.
  if (!isMethodCall(part) && ![part, ...argumentsOf(part)].some(each => each.class === 'LAMBDA')) return false
  if (ownExpressions(whole).some(each => GUARDS.test(operationName(each))))
    throw new NotDistributable('a condition guards a lambda or a method beside a random value')
  return true
}

/** Runs a step first if a task that lacks memory could run it in slices, because each slice would number its rows from 1. */
async function unsliced(step: Step, planning: PlannerContext): Promise<Step> {
  const [only, other] = step.inputs
  if (step.parts === 1 || (other === undefined && only?.hash === undefined)) return step
  return rescan(await resultOf(step, planning), 'an inner result', planning, true)
}
