/**
 * Star expansion: expands COLUMNS, and `*` in an aggregate query, so that each select item is one column.
 *
 * Before:
 *   SELECT max(COLUMNS('^price')) FROM t
 * After:
 *   SELECT max(t.price_net) AS price_net, max(t.price_gross) AS price_gross FROM t
 */
import { folded } from '../../duckdb/sql-text.ts'
import type { PlannerContext } from '../../planner/planner-context.ts'
import { argumentsOf, itemName, select, withArguments } from '../../parser/nodes.ts'
import {
  copied,
  ownExpressions,
  rewritten,
  type Expression,
  type ExpressionOf,
  type From,
  type Select,
} from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { FromColumns, withoutStars } from '../from-columns.ts'
import type { OptimizerRule } from '../optimizer-rule.ts'
import { named } from '../trees.ts'

export const expandStars: OptimizerRule = {
  name: 'expand-stars',
  stage: 'inlined',
  async apply(query, context) {
    if (query.type !== 'SELECT_NODE') return undefined
    const stars = ownExpressions(query.select_list).filter(each => each.class === 'STAR')
    // Elsewhere the planner needs no item for each column, and leaves a plain `*` to DuckDB.
    const needsExpansion = stars.some(each => each.columns === true || context.functions.isGrouped(query))
    return needsExpansion ? await withPlainItems(query, context) : undefined
  },
}

/** The same SELECT with one item for each of its columns. Its tables get aliases. @throws NotDistributable */
export async function withPlainItems(query: Select, planning: PlannerContext): Promise<Select> {
  const { from_table: from } = query
  const columns = await planning.binder.describe(query)
  const items: Expression[] = []
  for (const item of query.select_list) {
    if (starIn(item) === undefined) items.push(item)
    else
      for (const each of await expansionOf(await unpacked(item, from, planning), from, planning))
        items.push(named(each, columns[items.length]?.name ?? ''))
  }
  if (items.length !== columns.length) throw new NotDistributable('an item gives several columns')
  return { ...query, select_list: items }
}

function starIn(tree: unknown): ExpressionOf<'STAR'> | undefined {
  return ownExpressions(tree).find(each => each.class === 'STAR')
}

/** `greatest(*COLUMNS(…))` with one argument for each column. */
async function unpacked(item: Expression, from: From, planning: PlannerContext): Promise<Expression> {
  const isUnpack = ({ type }: Expression): boolean => type === 'OPERATOR_UNPACK'
  const copy = copied(item)
  for (const call of ownExpressions(copy).filter(each => argumentsOf(each).some(isUnpack))) {
    const expanded: Expression[] = []
    for (const each of argumentsOf(call))
      expanded.push(...(isUnpack(each) ? await expansionOf(argumentsOf(each)[0]!, from, planning) : [each]))
    Object.assign(call, withArguments(call, expanded))
  }
  return copy
}

/** One expression for each column of its star. DuckDB demands that all COLUMNS in it are the same. */
async function expansionOf(
  expression: Expression,
  from: From,
  planning: PlannerContext,
): Promise<Expression[]> {
  const star = starIn(expression)
  if (star === undefined) return [expression]
  // In `* LIKE 'a%'`, the operator applies to the names of the columns, not to their values.
  if (star !== expression && !star.columns) throw new NotDistributable('it filters a star by a pattern')
  const values = await columnsOfStar(star, from, planning)
  return values.map(value =>
    rewritten(expression, each => (each.class === 'STAR' ? copied(value) : undefined)),
  )
}

async function columnsOfStar(
  star: ExpressionOf<'STAR'>,
  from: From,
  planning: PlannerContext,
): Promise<Expression[]> {
  // The values name their tables by these aliases.
  await FromColumns.of(from, planning)
  const plain = select([{ ...star, alias: '', columns: false, expr: null }], from)
  const all = (await withoutStars(plain, planning)).select_list
  if (!star.expr) return all
  const chosen = await planning.binder.describe(select([named(star, '')], from))
  return chosen.map(({ name }) => {
    const [only, other] = all.filter(each => folded(itemName(each)) === folded(name))
    if (only === undefined || other !== undefined)
      throw new NotDistributable(`COLUMNS matches ${name}, which is not the name of exactly one column`)
    return only
  })
}
