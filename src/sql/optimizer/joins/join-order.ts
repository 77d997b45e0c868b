import { sidesOf } from '../../planner/query-analysis.ts'
import type { PlannerContext } from '../../planner/planner-context.ts'
import type { TableOccurrence } from '../../planner/scope.ts'
import { conjuncts, constant, select, signature, trueLiteral } from '../../parser/nodes.ts'
import { replaceNode, type From, type Join, type Select } from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { expandStars, FromColumns, isMergedBeside, joinsOf } from '../from-columns.ts'
import { conjunction } from '../trees.ts'
import { readBy } from './partitioning-estimate.ts'

/**
 * Reorders the leading inner joins so that these tables, here a and c, are joined first. Mutates the tree.
 *
 * Before:
 *   FROM a JOIN b ON a.x = b.x JOIN c ON a.y = c.y
 * After:
 *   FROM a CROSS JOIN c CROSS JOIN b WHERE a.y = c.y AND a.x = b.x
 *
 * @returns the join of the tables
 * @throws NotDistributable
 */
export async function joinedFirst(
  query: Select,
  tables: readonly TableOccurrence[],
  planning: PlannerContext,
): Promise<From> {
  let top = query.from_table
  while (top.type === 'JOIN' && !isMovable(top) && sidesOf(top).linear[0] === 'left') top = top.left
  const joins = movableJoinsOf(top)
  const units = unitsOf(top)
  const first = units.filter(unit => readBy(unit, tables).length > 0)
  if (first.length < 2)
    throw new NotDistributable('the tables do not meet in inner joins that can be reordered')
  // A correlated reference in ON could resolve to a different column in WHERE.
  await planning.binder.describe(select([constant(1)], query.from_table))
  await expandStars(query, planning)
  await FromColumns.of(query.from_table, planning)
  if (joins.some(join => isMergedBeside(join.condition, join, query.from_table)))
    throw new NotDistributable('a name in ON would mean a column of USING')
  const conditions = joins.flatMap(join => conjuncts(join.condition))
  query.where_clause = conjunction([
    ...conditions.filter(each => signature(each) !== signature(trueLiteral())),
    ...conjuncts(query.where_clause),
  ])
  const crossed = (left: From, right: From): From => ({ ...joins[0]!, left, right, condition: trueLiteral() })
  const part = first.reduce(crossed)
  const rest = units.filter(unit => !first.includes(unit))
  replaceNode(top, rest.reduce(crossed, part))
  return rest.length === 0 ? top : part
}

/**
 * `a, unnest(a.tags) JOIN b ON …` joins the unnest to b first, although it cannot run without a.
 * @returns the joins from the right side of such a comma down to its first item, or none for any other join
 */
export function joinsAfterComma(comma: Join): Join[] {
  if (!isMovable(comma) || signature(comma.condition) !== signature(trueLiteral())) return []
  const joins: Join[] = []
  let first = comma.right
  for (; first.type === 'JOIN' && sidesOf(first).linear[0] === 'left'; first = first.left) joins.push(first)
  return first.type === 'TABLE_FUNCTION' || first.type === 'SUBQUERY' ? joins : []
}

/**
 * Makes a comma that `joinsAfterComma` accepts bind as CROSS JOIN does. Mutates the tree.
 *
 * Before:
 *   FROM a, unnest(a.tags) u(tag) JOIN b ON b.tag = u.tag
 * After:
 *   FROM a CROSS JOIN unnest(a.tags) u(tag) JOIN b ON b.tag = u.tag
 *
 * @returns the cross join
 * @throws NotDistributable
 */
export async function commaFirst(query: Select, comma: Join, planning: PlannerContext): Promise<From> {
  const { from_table: from } = query
  // A correlated name in ON could come to mean a column from the left of the comma, so FROM must bind alone.
  await planning.binder.describe(select([constant(1)], from))
  await FromColumns.of(from, planning)
  if (joinsOf(comma.left).some(join => join.using_columns.length > 0))
    throw new NotDistributable('a name in ON might mean a column of USING')
  const last = joinsAfterComma(comma).at(-1)!
  const crossed = { ...comma, right: last.left }
  last.left = crossed
  replaceNode(comma, comma.right)
  return crossed
}

/** Other joins depend on their order, or merge columns by name. */
function isMovable(join: Join): boolean {
  return join.join_type === 'INNER' && join.ref_type === 'REGULAR' && join.using_columns.length === 0
}

function movableJoinsOf(from: From): Join[] {
  if (from.type !== 'JOIN' || !isMovable(from)) return []
  return [from, ...movableJoinsOf(from.left), ...movableJoinsOf(from.right)]
}

/** The subtrees that the movable joins connect, and that move as a whole. */
function unitsOf(from: From): From[] {
  return from.type === 'JOIN' && isMovable(from) ? [...unitsOf(from.left), ...unitsOf(from.right)] : [from]
}
