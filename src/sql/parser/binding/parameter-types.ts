import {
  BIGINT,
  BOOLEAN,
  DOUBLE,
  INTEGER,
  isAnyTimestamp,
  TIMESTAMPTZ,
  VARCHAR,
  type DataType,
} from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import type { Binder } from './binder.ts'
import { argumentsOf, calledName, parameterOf } from '../nodes.ts'
import { copied, expressionsIn, queriesIn, type Expression, type Query } from '../tree.ts'
import { typeIn } from './type-probe.ts'

/** Infers the types of parameters from their places in a query, much as PostgreSQL does. */

const INTERVAL: DataType = { kind: 'interval' }
/** Tried in turn for the argument of a function. */
const CANDIDATES: readonly DataType[] = [VARCHAR, DOUBLE, BIGINT, INTEGER, TIMESTAMPTZ, INTERVAL, BOOLEAN]
const WITH_EQUAL_ARGUMENTS = new Set([
  '+',
  '-',
  '*',
  '/',
  '//',
  '%',
  'nullif',
  'greatest',
  'least',
  'list_value',
])

/** Stands for a parameter in the text of a query. The variable is never set, so it binds like NULL. */
export function untypedParameter(number: number): string {
  return `getvariable('?${number}')`
}

/** By number. One whose place says nothing is left out. @param query Bound, with `untypedParameter`s. */
export async function inferParameterTypes(query: Query, binder: Binder): Promise<Map<number, DataType>> {
  const types = new Map<number, DataType>()
  const isOpen = (part: Expression | null | undefined): part is Expression =>
    part != null && parameterOf(part).startsWith('?') && !types.has(numberOf(part))
  const assign = (parts: readonly (Expression | null | undefined)[], type: DataType | undefined): void => {
    if (type !== undefined && type.kind !== 'null')
      for (const part of parts.filter(isOpen)) types.set(numberOf(part), type)
  }
  const typeOf = async (part: Expression | null | undefined): Promise<DataType | undefined> =>
    part ? await typeIn(query, part, binder) : undefined

  for (const inner of queriesIn(query)) {
    for (const modifier of inner.modifiers)
      if ('limit' in modifier) assign([modifier.limit, modifier.offset], BIGINT)
    if (inner.type === 'SELECT_NODE') assign([inner.where_clause, inner.having], BOOLEAN)
  }
  const all = expressionsIn(query)
  for (const cast of all)
    if (cast.class === 'CAST' && isOpen(cast.child)) assign([cast.child], await typeOf(cast))
  for (const each of all) {
    assign(conditionsOf(each), BOOLEAN)
    const list = listOfAny(each)
    const item = each.class === 'SUBQUERY' && isOpen(list) ? await typeOf(each.child) : undefined
    assign([list], item && { kind: 'list', item })
    const operands = equalOperands(each)
    const other = operands.some(isOpen)
      ? await typeOf(operands.find(part => !parameterOf(part).startsWith('?')))
      : undefined
    assign(operands, other && besides(other, calledName(each)))
  }
  for (const each of all) if (isOpen(each)) assign([each], await firstThatBinds(query, each, binder))
  return types
}

function numberOf(parameter: Expression): number {
  return Number(parameterOf(parameter).slice(1))
}

function conditionsOf(parent: Expression): Expression[] {
  if (parent.class === 'CONJUNCTION' || parent.type === 'OPERATOR_NOT') return argumentsOf(parent)
  return parent.class === 'CASE' ? parent.case_checks.map(check => check.when_expr) : []
}

/** DuckDB parses `x = ANY(list)` as a subquery that unnests the list. */
function listOfAny(test: Expression): Expression | undefined {
  const inner = test.class === 'SUBQUERY' ? test.subquery.node : undefined
  const item = inner?.type === 'SELECT_NODE' ? inner.select_list[0] : undefined
  return calledName(item) === 'unnest' ? argumentsOf(item)[0] : undefined
}

/** The operands that usually have one type. */
function equalOperands(parent: Expression): Expression[] {
  const isListed = ['COMPARE_IN', 'COMPARE_NOT_IN', 'OPERATOR_COALESCE', 'ARRAY_CONSTRUCTOR'].includes(
    parent.type,
  )
  if (isListed || WITH_EQUAL_ARGUMENTS.has(calledName(parent))) return argumentsOf(parent)
  if (parent.class === 'COMPARISON') return [parent.left, parent.right]
  if (parent.class === 'BETWEEN') return [parent.input, parent.lower, parent.upper]
  return parent.class === 'CASE'
    ? [...parent.case_checks.map(check => check.then_expr), parent.else_expr]
    : []
}

/** The type of the operand beside one of this type. */
function besides(type: DataType, operator: string): DataType {
  if (operator === '+' && type.kind === 'date') return INTEGER
  if (operator === '+' && (isAnyTimestamp(type) || type.kind === 'time')) return INTERVAL
  return type.kind === 'interval' && (operator === '*' || operator === '/') ? DOUBLE : type
}

async function firstThatBinds(
  query: Query,
  parameter: Expression,
  binder: Binder,
): Promise<DataType | undefined> {
  for (const type of CANDIDATES) {
    // round() refuses NULL as its number of decimals.
    const value = type.kind === 'integer' ? '1' : 'NULL'
    const typed = { ...(await binder.expression(`${value}::${sqlName(type)}`)), alias: parameter.alias }
    if (
      (await binder.failureOf(copied(query, node => (node === parameter ? typed : undefined)))) === undefined
    )
      return type
  }
  return undefined
}
