import { refuse } from '../refusal.ts'
import { comparedOperands, COMPARISON_OPERATORS } from '../rules/comparisons.ts'
import type { Node, NodeOf } from '../tree/nodes.ts'
import { arrayShape, columnName, Value } from '../values/value.ts'
import { collatedOperands } from './collated.ts'
import { areSortable } from './conditions.ts'
import { orderBy } from './keys.ts'
import { nested, newAlias, print, type Scope } from './scope.ts'

/** PostgreSQL's `SubLinkType`. */
const KIND = { exists: 0, all: 1, any: 2, row: 3, scalar: 4, array: 6 } as const

/** A condition of WHERE, ON or HAVING, where NULL counts as false. */
export function printFilter(node: Node, scope: Scope): string {
  if (node.node === 'BOOLEXPR' && node.boolop !== 'not')
    return `(${node.args.map(each => printFilter(each, scope)).join(` ${node.boolop} `)})`
  return node.node === 'SUBLINK' && node.subLinkType === KIND.any
    ? comparison(node, scope, true)
    : print(node, scope).sql
}

export function subquery(node: NodeOf<'SUBLINK'>, scope: Scope): Value {
  const { subLinkType: kind, subselect } = node
  if (node.testexpr !== undefined) return new Value(comparison(node, scope, false), 'bool')
  const { sql, columns, order } = nested(scope, () =>
    scope.printQuery(subselect, scope, kind === KIND.array ? 'table' : 'result'),
  )
  if (kind === KIND.exists) return new Value(`(EXISTS (${sql}))`, 'bool')
  const { shape } = columns[0]!
  if (kind === KIND.scalar) return new Value(`(${sql})`, shape)
  if (kind === KIND.array)
    return new Value(`coalesce((SELECT list(c1${orderBy(order)}) FROM (${sql})), [])`, arrayShape(shape))
  return refuse('this kind of subquery')
}

/** IN, ANY, ALL, or the comparison of a row with a subquery. */
function comparison(
  { subLinkType: kind, subselect, testexpr }: NodeOf<'SUBLINK'>,
  scope: Scope,
  isFilter: boolean,
): string {
  const { sql, columns } = nested(scope, () => scope.printQuery(subselect, scope, 'result'))
  const alias = newAlias(scope)
  const from = `FROM (${sql}) AS ${alias}`
  const subqueryColumns = columns.map(({ shape }, at) => new Value(`${alias}.${columnName(at)}`, shape))
  const inner = { ...scope, subqueryColumns }
  const isAny = kind === KIND.any
  if (testexpr?.node === 'OPEXPR' && kind !== KIND.row) {
    const operator = scope.statement.operators.get(testexpr.opno)!
    const pair = testexpr.args.map(each => print(each, inner))
    if (COMPARISON_OPERATORS.includes(operator) && areSortable(pair)) {
      const [left, right] = comparedOperands(
        operator,
        collatedOperands(operator, pair, testexpr.inputcollid, scope),
      )
      return `(${left!} ${operator} ${isAny ? 'ANY' : 'ALL'} (${right === subqueryColumns[0]!.sql ? sql : `SELECT ${right!} ${from}`}))`
    }
  }
  const test = print(testexpr!, inner)
  // The test moves into a subquery.
  if (test.facts.isVolatile)
    refuse('this comparison of a random value with a subquery', 'compute the value in a WITH query')
  if (kind === KIND.row) return `(SELECT ${test} ${from})`
  const exists = (where: string): string => `EXISTS (SELECT 1 ${from} WHERE ${where})`
  // The search for NULL compares all pairs of rows.
  if (isFilter) return exists(test.sql)
  return `CASE WHEN ${exists(isAny ? test.sql : `NOT ${test}`)} THEN ${isAny} WHEN NOT ${exists(`${test} IS NULL`)} THEN ${!isAny} END`
}
