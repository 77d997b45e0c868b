import type { TypedColumn } from '../../rows/types/data-type.ts'
import { sqlName } from '../../rows/types/duckdb-types.ts'
import { identifier, renamed } from '../duckdb/sql-text.ts'
import { weightOfAll } from './steps/relation.ts'
import { checkExchangeable } from './steps/step-runner.ts'
import { keyText, type Input, type Step } from './steps/step.ts'
import type { Query, SetOperation } from '../parser/tree.ts'
import { NotDistributable } from '../parser/not-distributable.ts'
import { inBranches, type PlanBranch } from './branches.ts'
import { planModifiers, resultModifiersOf } from './result-modifiers.ts'
import { bucketsFor, byKey, hashCut, type PlannerContext } from './planner-context.ts'

/** Plans the sides concurrently. UNION ALL concatenates their partitions, and other operators hash on whole rows. */
export async function planSetOperation(
  query: SetOperation,
  planning: PlannerContext,
  plan: PlanBranch,
): Promise<Step> {
  const { binder, runner } = planning
  if (query.setop_type === 'UNION_BY_NAME') throw new NotDistributable('it has UNION BY NAME')
  const modifiers = await resultModifiersOf(query, binder)
  const { columns } = modifiers
  const operator = query.setop_type + (query.setop_all ? ' ALL' : '')
  checkExchangeable(columns)
  const queries = sidesOf(query, query).map(side => ({ query: side }))
  const planSide = async (side: { query: Query }, branch: PlannerContext): Promise<Step> =>
    asSide(await plan(side.query, branch), columns, !query.setop_all)
  const views = queries.map((_, index) => ({ name: `__side${index}`, columns }))
  const common = {
    what: operator,
    columns,
    sql: views.map(({ name }) => `FROM ${name}`).join(` ${operator} `),
  }
  if (operator !== 'UNION ALL') {
    const sides = await inBranches(queries, planning, planSide)
    const parts = Math.max(...sides.map(side => side.parts))
    const buckets = bucketsFor(parts, weightOfAll(sides.flatMap(side => side.inputs)), planning)
    const cut = hashCut(columns.map(keyText), buckets, planning, true)
    const exchanges = await Promise.all(
      sides.map(async (side, index) => ({ view: views[index]!, relation: await runner.exchange(side, cut) })),
    )
    return await planModifiers({ ...common, ...byKey(exchanges, parts, planning) }, modifiers, planning)
  }
  const sides = await inBranches(queries, planning, async (side, branch) => {
    const step = await planSide(side, branch)
    return { parts: step.parts, result: await branch.runner.exchange(step, { by: 'part' }) }
  })
  const results = sides.map(({ result }) => result)
  const inputs = results.map((relation, index): Input => ({
    ...views[index]!,
    relation,
    buckets: results.flatMap(each => each.filled.map(bucket => (each === relation ? [bucket] : []))),
  }))
  return await planModifiers(
    { ...common, how: 'in place', parts: sides.reduce((sum, { parts }) => sum + parts, 0), inputs },
    modifiers,
    planning,
  )
}

/** A chain of equal unions is one operation, whose types come from all its sides. */
function sidesOf(query: Query, top: SetOperation): Query[] {
  if (query.type !== 'SET_OPERATION_NODE') return [query]
  const isPlain = query.modifiers.length === 0 && query.cte_map.map.length === 0
  const isLink =
    isPlain && top.setop_type === 'UNION' && query.setop_type === 'UNION' && query.setop_all === top.setop_all
  return query === top || isLink ? [query.left, query.right].flatMap(side => sidesOf(side, top)) : [query]
}

function asSide(step: Step, columns: TypedColumn[], isDistinct: boolean): Step {
  const items = columns.map(({ name, type }) => `${identifier(name)}::${sqlName(type)}`)
  return {
    ...step,
    columns,
    sql: `SELECT ${isDistinct ? 'DISTINCT ' : ''}${items.join(', ')} FROM ${renamed(step.sql, columns)}`,
  }
}
