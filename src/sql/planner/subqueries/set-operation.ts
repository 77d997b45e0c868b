import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { identifier, renamed } from '../../duckdb/sql-text.ts'
import { weightOfAll } from '../steps/relation.ts'
import { checkExchangeable } from '../steps/step-runner.ts'
import { keyText, type Input, type Step } from '../steps/step.ts'
import type { Query, SetOperation } from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { inBranches, type PlanBranch } from './branches.ts'
import { planModifiers, resultModifiersOf } from '../result-modifiers.ts'
import { bucketsFor, byKey, hashCut, type PlannerContext } from '../planner-context.ts'

/**
 * Plans the sides concurrently. UNION ALL concatenates their partitions. Other operators shuffle both sides by whole
 * rows, so that equal rows meet in one task.
 *
 *   SELECT a FROM t EXCEPT SELECT b FROM u
 *
 *   side0, hashed by a: SELECT DISTINCT a::BIGINT FROM t
 *   side1, hashed by b: SELECT DISTINCT b::BIGINT FROM u
 *   each task:          FROM side0 EXCEPT FROM side1
 *
 * @throws NotDistributable
 */
export async function planSetOperation(
  query: SetOperation,
  planning: PlannerContext,
  plan: PlanBranch,
): Promise<Step> {
  // The sides are matched by position below. The rule `union-by-position` has converted those that it can.
  if (query.setop_type === 'UNION_BY_NAME') throw new NotDistributable('it has UNION BY NAME')
  const modifiers = await resultModifiersOf(query, planning.binder)
  const { columns } = modifiers
  checkExchangeable(columns)
  const sides = await planSides(query, columns, planning, plan)
  const operator = query.setop_type + (query.setop_all ? ' ALL' : '')
  if (operator === 'UNION ALL')
    return await planModifiers(await concatenated(sides, planning), modifiers, planning)
  const parts = Math.max(...sides.map(side => side.parts))
  const buckets = bucketsFor(parts, weightOfAll(sides.flatMap(side => side.inputs)), planning)
  const cut = hashCut(columns.map(keyText), buckets, planning, true)
  const exchanges = await Promise.all(
    sides.map(async (side, index) => ({
      view: { name: sideName(index), columns },
      relation: await planning.runner.exchange(side, cut),
    })),
  )
  const step = { ...combining(sides, operator), ...byKey(exchanges, parts, planning) }
  return await planModifiers(step, modifiers, planning)
}

/** Runs all steps of each side but the last. @param columns Those of the result, to which the sides are cast. */
export async function planSides(
  query: SetOperation,
  columns: TypedColumn[],
  planning: PlannerContext,
  plan: PlanBranch,
): Promise<Step[]> {
  const sides = sidesOf(query, query).map(side => ({ query: side }))
  return await inBranches(sides, planning, async (side, branch) =>
    asSide(await plan(side.query, branch), columns, !query.setop_all),
  )
}

/** Runs steps with the same columns. @returns the step that reads their rows in order */
export async function concatenated(sides: readonly Step[], { runner }: PlannerContext): Promise<Step> {
  const results = await Promise.all(sides.map(side => runner.exchange(side, { by: 'part' })))
  const inputs = results.map((relation, index): Input => ({
    name: sideName(index),
    columns: relation.columns,
    relation,
    buckets: results.flatMap(each => each.filled.map(bucket => (each === relation ? [bucket] : []))),
  }))
  const parts = sides.reduce((sum, side) => sum + side.parts, 0)
  return { ...combining(sides, 'UNION ALL'), how: 'in place', parts, inputs }
}

function combining(sides: readonly Step[], operator: string): Pick<Step, 'what' | 'columns' | 'sql'> {
  const sql = sides.map((_, index) => `FROM ${sideName(index)}`).join(` ${operator} `)
  return { what: operator, columns: sides[0]!.columns, sql }
}

function sideName(index: number): string {
  return `__side${index}`
}

/** A chain of equal unions is one operation, whose types come from all its sides. */
function sidesOf(query: Query, top: SetOperation): Query[] {
  if (query.type !== 'SET_OPERATION_NODE') return [query]
  const isPlain = query.modifiers.length === 0 && query.cte_map.map.length === 0
  const isLink =
    isPlain && top.setop_type === 'UNION' && query.setop_type === 'UNION' && query.setop_all === top.setop_all
  return query === top || isLink ? [query.left, query.right].flatMap(side => sidesOf(side, top)) : [query]
}

/** Casts a side to the types of the result, because equal values have equal hashes only in one type. */
function asSide(step: Step, columns: TypedColumn[], isDistinct: boolean): Step {
  const items = columns.map(({ name, type }) => `${identifier(name)}::${sqlName(type)}`)
  return {
    ...step,
    columns,
    sql: `SELECT ${isDistinct ? 'DISTINCT ' : ''}${items.join(', ')} FROM ${renamed(step.sql, columns)}`,
  }
}
