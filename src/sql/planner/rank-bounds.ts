import { ignoreDuckError } from '../duckdb/sql-errors.ts'
import { folded } from '../duckdb/sql-text.ts'
import { isUnnest } from '../parser/functions.ts'
import {
  argumentsOf,
  columnPath,
  conjuncts,
  itemName,
  leavesOf,
  nameParts,
  operation,
  select,
  star,
} from '../parser/nodes.ts'
import { ifDistributable } from '../parser/not-distributable.ts'
import {
  copied,
  expressionsIn,
  ownExpressions,
  type Expression,
  type From,
  type Select,
} from '../parser/tree.ts'
import { isConstant } from './aggregates/grouping.ts'
import type { PlannerContext } from './planner-context.ts'
import { sidesOf } from './query-analysis.ts'

/** Conditions that keep only the first rows of each window partition, such as `row_number() OVER (…) <= 3`. */

/** A condition is true only where the integer `value` is at most `max`. */
export interface RankBound {
  value: Expression
  max: number
}

const RANKINGS = new Set(['WINDOW_ROW_NUMBER', 'WINDOW_RANK', 'WINDOW_RANK_DENSE'])

/** Whether the expression is a window that only counts the rows before each row. */
export function isRanking(value: Expression): boolean {
  return value.class === 'WINDOW' && RANKINGS.has(value.type) && value.arg_orders.length === 0
}

/** The upper bounds that the conjuncts of a condition put on columns and rankings. */
export async function boundsIn(condition: Expression | null, planning: PlannerContext): Promise<RankBound[]> {
  const bounds: RankBound[] = []
  for (const { value, limits, isStrict } of conjuncts(condition).flatMap(comparisonsOf)) {
    if (value.class !== 'COLUMN_REF' && !isRanking(value)) continue
    const max = await greatestOf(limits, planning)
    if (max !== undefined) bounds.push({ value, max: Math.max(1, isStrict ? max - 1 : max) })
  }
  return bounds
}

function comparisonsOf(conjunct: Expression): { value: Expression; limits: Expression[]; isStrict?: true }[] {
  switch (conjunct.type) {
    case 'COMPARE_LESSTHAN':
      return [{ value: conjunct.left, limits: [conjunct.right], isStrict: true }]
    case 'COMPARE_LESSTHANOREQUALTO':
      return [{ value: conjunct.left, limits: [conjunct.right] }]
    case 'COMPARE_GREATERTHAN':
      return [{ value: conjunct.right, limits: [conjunct.left], isStrict: true }]
    case 'COMPARE_GREATERTHANOREQUALTO':
      return [{ value: conjunct.right, limits: [conjunct.left] }]
    case 'COMPARE_EQUAL':
      return [
        { value: conjunct.left, limits: [conjunct.right] },
        { value: conjunct.right, limits: [conjunct.left] },
      ]
    case 'COMPARE_BETWEEN':
      return [{ value: conjunct.input, limits: [conjunct.upper] }]
    case 'COMPARE_IN':
      return [{ value: argumentsOf(conjunct)[0]!, limits: argumentsOf(conjunct).slice(1) }]
    default:
      return []
  }
}

/** Rounded up. Undefined unless all are constant numbers, which parameters are too. */
async function greatestOf(
  limits: Expression[],
  { binder, functions }: PlannerContext,
): Promise<number | undefined> {
  const varies = (each: Expression): boolean =>
    each.class === 'WINDOW' || functions.isAggregate(each) || functions.isVolatile(each)
  if (!limits.every(isConstant) || ownExpressions(limits).some(varies)) return undefined
  // The planner's DuckDB never runs udfs.
  if (binder.callsUdf(limits)) return undefined
  const sql = `SELECT ceil(greatest(*COLUMNS(*)))::INTEGER FROM (${await binder.print(select(limits))})`
  const rows = await binder.database.rows<[number | null]>(sql).catch(ignoreDuckError)
  return rows?.[0]?.[0] ?? undefined
}

/**
 * Repeats the bounds of WHERE and ON in the derived tables that compute the rankings, which will run first. Mutates the tree.
 *
 *   FROM (SELECT *, rank() OVER w AS r FROM t) WHERE r < 4
 *
 *   FROM (SELECT *, rank() OVER w AS r FROM t QUALIFY rank() OVER w <= 3) WHERE r < 4
 */
export async function pushRankBounds(query: Select, planning: PlannerContext): Promise<void> {
  const { from_table: from } = query
  if (!expressionsIn(from).some(isRanking)) return
  // A sample is drawn before WHERE, and would be drawn from fewer rows.
  if (query.sample !== null) return
  const filters = [
    { condition: query.where_clause, from, leaves: filterableLeaves(from) },
    ...joinFilters(from),
  ]
  for (const filter of filters)
    await ifDistributable(async () => {
      for (const bound of await boundsIn(filter.condition, planning)) await pushDown(bound, filter, planning)
    })
}

interface Filter {
  condition: Expression | null
  /** The tables that the condition can name. */
  from: From
  /** Those whose rows have no effect if they fail a bound. */
  leaves: From[]
}

function joinFilters(from: From): Filter[] {
  if (from.type !== 'JOIN') return []
  const leaves = sidesOf(from).filtered.flatMap(side => filterableLeaves(from[side]))
  return [{ condition: from.condition, from, leaves }, ...joinFilters(from.left), ...joinFilters(from.right)]
}

/** Both sides of an outer join count, because the NULL that replaces a dropped row fails the bound too. */
function filterableLeaves(from: From): From[] {
  if (from.sample !== null) return []
  if (from.type !== 'JOIN') return [from]
  // Without a row, these joins would pair others differently.
  if (from.ref_type === 'ASOF' || from.ref_type === 'POSITIONAL') return []
  // The right side of these joins gives no columns to test.
  const isSemi = from.join_type === 'SEMI' || from.join_type === 'ANTI'
  return (isSemi ? [from.left] : [from.left, from.right]).flatMap(filterableLeaves)
}

/** @throws NotDistributable */
async function pushDown(
  { value, max }: RankBound,
  { from, leaves }: Omit<Filter, 'condition'>,
  planning: PlannerContext,
): Promise<void> {
  const { binder, functions } = planning
  const leaf = await leafOf(value, from, planning)
  if (leaf?.type !== 'SUBQUERY' || !leaves.includes(leaf)) return
  // In `(…) AS d(a, r)`, the name says nothing of the item.
  if (leaf.column_name_alias.length > 0) return
  const inner = leaf.subquery.node
  if (inner.type !== 'SELECT_NODE') return
  // LIMIT and DISTINCT ON would choose among fewer rows.
  if (inner.modifiers.some(({ type }) => type !== 'ORDER_MODIFIER')) return
  const item = await itemNamed(nameParts(value).at(-1)!, inner, planning)
  if (item === undefined) return
  // The copy of the item in QUALIFY could have another value.
  if (expressionsIn(item).some(each => functions.isVolatile(each))) return
  if (isRanking(item)) {
    const bound = { ...(await binder.expression(`0 <= ${max}`)), left: { ...copied(item), alias: '' } }
    const qualify = inner.qualify ? operation('CONJUNCTION_AND', [...conjuncts(inner.qualify), bound]) : bound
    // DuckDB refuses QUALIFY beside GROUP BY ALL.
    if (await binder.binds({ ...inner, qualify })) inner.qualify = qualify
  } else if (functions.isLinear(inner)) {
    // It has no groups or windows, so dropping a row below it changes no other.
    const { from_table: below } = inner
    await pushDown({ value: item, max }, { from: below, leaves: filterableLeaves(below) }, planning)
  }
}

/** The table of a column reference, if only one is possible. @throws NotDistributable */
async function leafOf(
  reference: Expression,
  from: From,
  { binder }: PlannerContext,
): Promise<From | undefined> {
  const [name, alias, ...rest] = nameParts(reference).map(folded).toReversed()
  if (name === undefined || rest.length > 0) return undefined
  const having: From[] = []
  for (const leaf of leavesOf(from)) {
    if (alias !== undefined && folded(leaf.alias) !== alias) continue
    const columns = await binder.describe(select([star()], leaf))
    if (columns.some(each => folded(each.name) === name)) having.push(leaf)
  }
  return having.length === 1 ? having[0] : undefined
}

/** The expression of an output column, if that is certain. @throws NotDistributable */
async function itemNamed(
  name: string,
  query: Select,
  { binder }: PlannerContext,
): Promise<Expression | undefined> {
  const names = (await binder.describe(query)).map(each => folded(each.name))
  // DuckDB renames a second `r` to `r_1`, which may be the name of a later column.
  const mayCollide = (other: string): boolean => folded(name).startsWith(other)
  const repeated = names.filter((each, at) => names.indexOf(each) < at)
  if (repeated.some(mayCollide)) return undefined
  // `unnest` names columns after the fields of a struct.
  if (ownExpressions(query.select_list).some(isUnnest)) return undefined
  const item = query.select_list.find(each => folded(itemName(each)) === folded(name))
  if (item !== undefined) return item
  // Otherwise it must come from the only star, and that must pass it on unchanged.
  const [only, other] = ownExpressions(query.select_list).filter(each => each.class === 'STAR')
  if (only === undefined || other !== undefined) return undefined
  if (only.columns || only.replace_list.length > 0 || only.rename_list.length > 0) return undefined
  return columnPath(only.relation_name ? [only.relation_name, name] : [name])
}
