import type { DataType } from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import type { Binder } from '../binding/binder.ts'
import { argumentsOf, calledName, parameterOf, withColumns } from '../nodes.ts'
import { isExpression, ownExpressions, replaceNode, type Expression, type Query } from '../tree.ts'
import { inBindOrder, typeIn } from '../binding/type-probe.ts'

/** DuckDB searches a list anew for each row. In WHERE, a longer one becomes a subquery, which it hashes. */
const SEARCHED_MAX = 10_000

/** How texts are converted to the type that they are compared with. */
interface TextRules {
  /** The type in which to compare `value` with these texts. */
  typeFor(texts: string[], value: Expression, valueType: DataType): Promise<DataType>
  /** A text with the checks that it needs before a cast to this type. */
  checked(text: Expression, to: DataType): Promise<Expression>
}

/** The parts of `value IN $list` or `value = ANY($list)`. */
interface Membership {
  value: Expression
  list: Expression
  /** What the parameter is bound to. */
  items: readonly unknown[]
}

/** Makes `value IN $list` and `value = ANY($list)` convert text as `value = $item` does, and hashes long lists. */
export async function rewriteListParameters(
  query: Query,
  parameters: ReadonlyMap<string, unknown>,
  binder: Binder,
  rules: TextRules,
): Promise<void> {
  if (!parameters.values().some(Array.isArray)) return
  // A query that binds needs no conversion, so DuckDB is not asked for the types of its operands.
  const isMistyped = (await binder.failureOf(query)) !== undefined
  for (const [test, scope] of inBindOrder(query, query)) {
    if (!isExpression(test)) continue
    const membership = asMembership(test, parameters)
    if (membership === undefined) continue
    if (isMistyped) await castTextSide(membership, query, binder, rules)
    if (membership.items.length > SEARCHED_MAX && mayBecomeSubquery(test, scope))
      await hashList(test, membership, binder)
  }
}

function asMembership(test: Expression, parameters: ReadonlyMap<string, unknown>): Membership | undefined {
  const [list, value] = listAndValue(test)
  const items = list && parameters.get(parameterOf(list))
  return list && value && Array.isArray(items) ? { value, list, items } : undefined
}

/** The parser makes `contains(list, value)` of IN, and `value = ANY(SELECT unnest(list))` of ANY. */
function listAndValue(test: Expression): Expression[] {
  if (calledName(test) === 'contains') return argumentsOf(test)
  if (test.class !== 'SUBQUERY') return []
  const { subquery, child } = test
  const item = subquery.node.type === 'SELECT_NODE' ? subquery.node.select_list[0] : undefined
  return child && calledName(item) === 'unnest' ? [argumentsOf(item)[0]!, child] : []
}

/**
 * If only one side has text, it takes the type of the other.
 *
 *   day IN $texts      →  day IN $texts::DATE[]
 *   code IN $integers  →  ‹code, with its checks›::INTEGER IN $integers
 */
async function castTextSide(
  { value, list, items }: Membership,
  query: Query,
  binder: Binder,
  rules: TextRules,
): Promise<void> {
  const cast = async (operand: Expression, to: DataType): Promise<Expression> =>
    withColumns(await binder.expression(`operand::${sqlName(to)}`), { operand })
  const valueType = await typeIn(query, value, binder)
  if (valueType === undefined) return
  const texts = items.filter(item => typeof item === 'string')
  if (texts.length > 0 && valueType.kind !== 'text') {
    const type = await rules.typeFor(texts, value, valueType)
    if (!isCastTarget(type)) return
    replaceNode(list, await cast(list, { kind: 'list', item: type }))
    // A search would round the list to the places of a long decimal.
    if (valueType.kind === 'decimal' && type !== valueType) replaceNode(value, await cast(value, type))
  } else if (texts.length === 0 && valueType.kind === 'text') {
    const listType = await typeIn(query, list, binder)
    if (listType?.kind === 'list' && isCastTarget(listType.item))
      replaceNode(value, await cast(await rules.checked(value, listType.item), listType.item))
  }
}

function isCastTarget({ kind }: DataType): boolean {
  return kind !== 'null' && kind !== 'enum'
}

/** Whether the test is in WHERE, which has no lambda that it could be inside of. The form with ANY is a subquery already. */
function mayBecomeSubquery(test: Expression, scope: Query): boolean {
  if (test.class !== 'FUNCTION' || scope.type !== 'SELECT_NODE') return false
  const parts = ownExpressions(scope.where_clause)
  return parts.includes(test) && !parts.some(each => each.class === 'LAMBDA')
}

/**
 * Like the search, `list_distinct` ignores the NULLs of the list.
 *
 *   id IN $many  →  id IN (SELECT unnest(list_distinct($many)))
 */
async function hashList(test: Expression, { value, list }: Membership, binder: Binder): Promise<void> {
  const subquery = await binder.expression('tested IN (SELECT unnest(list_distinct(items)))')
  replaceNode(test, withColumns(subquery, { tested: value, items: list }))
}
