/**
 * Spreads a SELECT that only filters and projects, but with costly udf calls, over all workers. The rows that reach the
 * calls are computed first, and each task gets an equal run of them, so the result keeps its order.
 *
 * Before:
 *   SELECT f(x) FROM t WHERE y > 0 AND g(x)
 * After:
 *   rows:      SELECT x FROM t WHERE y > 0
 *   each task: SELECT f(x) FROM its_rows WHERE g(x)
 */
import { BIGINT } from '../../../rows/types/data-type.ts'
import { conjuncts, derivedTable, limit, select } from '../../parser/nodes.ts'
import { fromsIn, ownExpressions, replaceNode, type From, type Join, type Select } from '../../parser/tree.ts'
import { haveSameTypes } from '../../planner/aggregates/aggregation.ts'
import { resultOf } from '../../planner/subqueries/inner-queries.ts'
import { plainInputs } from '../../planner/needed-columns.ts'
import { standInFor } from '../../planner/null-columns.ts'
import { bucketsFor, bucketsMax } from '../../planner/planner-context.ts'
import { QueryAnalysis, sidesOf } from '../../planner/query-analysis.ts'
import { countOf, peersHolding } from '../../planner/steps/locality.ts'
import { weightOf, type Exchange } from '../../planner/steps/relation.ts'
import { POSITION, reading, ROWS, type Input } from '../../planner/steps/step.ts'
import { joinsOf } from '../from-columns.ts'
import type { OptimizerRule, RuleContext } from '../optimizer-rule.ts'
import { stageSubtree } from '../staging.ts'
import { selectOf } from '../trees.ts'

/** A table function such as range() may give more rows than a disk holds. With this many, it stays in one task. */
const GENERATED_ROWS_MAX = 20_000_000

export const spreadCalls: OptimizerRule = {
  name: 'spread-calls',
  stage: 'costly',
  async apply(query, context) {
    const { binder, catalog, tuning, workers } = context
    if (query.type !== 'SELECT_NODE') return undefined
    // A subquery that aggregates the outer rows needs them all in one task.
    if (new QueryAnalysis(query, context).hasOuterAggregate) return undefined
    const found = await sourceOf(query, context)
    if (found === undefined) return undefined
    const { holder, source } = found
    const inner = await stageSubtree(holder, source, context, {
      moves: conjunct => !binder.callsUdf(conjunct),
    })
    const keepsTypes = haveSameTypes(await binder.describe(query), context.columns)
    if (!keepsTypes) return undefined
    const rows = await computed(inner, context)
    if (rows === undefined) return undefined
    const wanted = bucketsFor(tuning.parts ?? countOf(workers), weightOf(rows, rows.columns), context)
    const parts = Math.min(wanted, bucketsMax(context), rows.rows)
    // With one worker or one row, there is nothing to spread.
    if (parts < 2) return undefined
    const position = catalog.freshName(POSITION)
    const input = await divided(rows, position, parts, context)
    // DuckDB does not keep the order of the rows that it writes to buckets.
    const ordered = await selectOf(
      binder,
      `SELECT * EXCLUDE (${position}) FROM numbered ORDER BY ${position}`,
      {
        numbered: await standInFor(inner, input.name, context),
      },
    )
    replaceNode(source, derivedTable(ordered, source.alias))
    const inputs = [input, ...plainInputs(query, catalog).filter(({ name }) => name !== input.name)]
    return {
      how: 'in place',
      what: 'udf calls',
      parts,
      sql: await binder.print(query),
      columns: context.columns,
      inputs,
    }
  },
}

/**
 * A part of a FROM that has no calls and whose rows can be divided among tasks, with the SELECT that holds it. A table that
 * supplies the arguments of a call is preferred.
 */
async function sourceOf(
  query: Select,
  context: RuleContext,
): Promise<{ holder: Select; source: From } | undefined> {
  const { binder, functions } = context
  const { from_table: from, where_clause: where } = query
  // `calls-first` and `calls-last` separate the calls from groups, windows, sorts and limits.
  if (!functions.isLinear(query)) return undefined
  if (from.type === 'EMPTY') return undefined
  // Other joins may have far more rows than their tables, or than there are calls.
  if (joinsOf(from).every(isEquiJoin) && !binder.callsUdf([from, where]))
    return { holder: query, source: from }
  const leaves = linearLeavesOf(from)
  const calling = leaves.find(leaf => binder.callsUdf(leaf) && leaf.type === 'SUBQUERY')
  const inner = calling?.type === 'SUBQUERY' ? calling.subquery.node : undefined
  const within = inner?.type === 'SELECT_NODE' ? await sourceOf(inner, context) : undefined
  if (within !== undefined) return within
  const plain = leaves.filter(leaf => !binder.callsUdf(leaf))
  const calls = ownExpressions([from, where, query.select_list]).filter(each => binder.callsUdf(each))
  for (const call of calls)
    for (const source of plain)
      if (await binder.binds(select([call], source))) return { holder: query, source }
  return plain[0] && { holder: query, source: plain[0] }
}

function isEquiJoin({ using_columns: using, condition }: Join): boolean {
  return using.length > 0 || conjuncts(condition).some(({ type }) => type === 'COMPARE_EQUAL')
}

/** The items whose rows can be divided among tasks: both sides of an inner join, but only the left of a LEFT join. */
function linearLeavesOf(from: From): From[] {
  return from.type === 'JOIN' ? sidesOf(from).linear.flatMap(side => linearLeavesOf(from[side])) : [from]
}

/** Undefined if there are too many rows. @throws NotDistributable */
async function computed(query: Select, context: RuleContext): Promise<Exchange | undefined> {
  const isGenerated = fromsIn(query).some(({ type }) => type === 'TABLE_FUNCTION')
  const step = await context.plan(isGenerated ? { ...query, modifiers: [limit(GENERATED_ROWS_MAX)] } : query)
  const result = await resultOf(step, context)
  return isGenerated && result.rows >= GENERATED_ROWS_MAX ? undefined : result
}

/** Gives each task a run of the rows, with their numbers in the column `position`. */
async function divided(
  rows: Exchange,
  position: string,
  parts: number,
  { catalog, runner, workers }: RuleContext,
): Promise<Input> {
  const columns = [...rows.columns, { name: position, type: BIGINT }]
  const sql = `SELECT *, row_number() OVER () - 1 FROM ${ROWS}`
  const relation = await runner.exchange(
    { ...reading(rows, 'equal parts for the workers'), sql, columns },
    { by: 'hash', hash: `(${position} * ${parts} // ${rows.rows})`, buckets: parts, rowsMin: 0 },
    'repartition',
  )
  const buckets = Array.from({ length: parts }, (_, part) => [part])
  // Otherwise all tasks would prefer the one peer that holds the rows.
  const peers = peersHolding(new Map(), parts, workers)
  return { name: await catalog.add(relation), columns, relation, buckets, peers }
}
