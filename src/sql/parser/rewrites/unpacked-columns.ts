import type { Binder } from '../binding/binder.ts'
import { argumentsOf, functionCall, itemName, operation, select, withArguments } from '../nodes.ts'
import { ifDistributable } from '../not-distributable.ts'
import { copied, ownExpressions, queriesIn, rewritten, type Expression, type Query } from '../tree.ts'

/** The planner's trees do not show how a call was written. These nearly always come from special syntax, such as `[a, b]` or `(a, b)`. */
const USUALLY_SPECIAL = new Set(['list_value', 'row', 'trim', 'substring'])

/**
 * `hash(*COLUMNS(*))` is named `hash(a := t.a, b := t.b)`, so it gets its alias only once the binder knows the tables.
 * An item that does not bind by itself keeps DuckDB's name.
 */
export async function nameUnpackedColumns(tree: Query, binder: Binder): Promise<void> {
  for (const query of queriesIn(tree).toReversed()) {
    if (query.type !== 'SELECT_NODE') continue
    const expandStar = async (star: Expression): Promise<Expression[]> => {
      const row = functionCall('row', [operation('OPERATOR_UNPACK', [star])])
      const [column] = await binder.describe({ ...select([row], query.from_table), cte_map: tree.cte_map })
      return argumentsOf(await binder.expression(column!.name))
    }
    for (const item of query.select_list)
      if (item.alias === '' && ownExpressions(item).some(isUnpack))
        item.alias = (await ifDistributable(() => nameAfterUnpacking(copied(item), expandStar, binder))) ?? ''
  }
}

/** @param item A copy, in which each `*COLUMNS(…)` is replaced by its columns. */
async function nameAfterUnpacking(
  item: Expression,
  expandStar: (star: Expression) => Promise<Expression[]>,
  binder: Binder,
): Promise<string> {
  for (const call of ownExpressions(item).toReversed()) {
    if (call.class === 'FUNCTION' && USUALLY_SPECIAL.has(call.function_name)) call.schema ||= 'main'
    if (!argumentsOf(call).some(isUnpack)) continue
    const operands: Expression[] = []
    for (const operand of argumentsOf(call)) {
      const star = isUnpack(operand) && ownExpressions(operand).find(each => each.class === 'STAR')
      if (!star) operands.push(operand)
      for (const column of star ? await expandStar(star) : []) {
        const value = rewritten(argumentsOf(operand)[0]!, each => (each === star ? column : undefined))
        operands.push({ ...value, alias: call.class === 'FUNCTION' ? itemName(column) : '' })
      }
    }
    Object.assign(call, withArguments(call, operands))
  }
  const named = await binder.parseNamed(await binder.print(select([item])))
  return named?.type === 'SELECT_NODE' ? named.select_list[0]!.alias : ''
}

function isUnpack({ type }: Expression): boolean {
  return type === 'OPERATOR_UNPACK'
}
