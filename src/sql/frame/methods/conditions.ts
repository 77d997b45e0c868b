import { DATE, decimalType, TIMESTAMPTZ, type DataType } from '../../../rows/types/data-type.ts'
import { LOSSES } from '../../conversions/losses.ts'
import { isDay } from '../../duckdb/values/instants.ts'
import type { SqlValue } from '../../duckdb/parameters.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { CallNode, ExpressionNode } from '../compiler/expression-tree.ts'
import { isDecimal, shapeOf } from '../tree/shape.ts'
import { parameter, separated, sql, typeName, type Term } from '../tree/sql.ts'
import { checkArgument } from './arguments.ts'
import { operandsFor, type Formula, type Method, type Methods } from './method.ts'
import { callNode, nodeOf } from './nodes.ts'

/** A longer list of `isIn` is bound as one value. DuckDB optimizes single values better. */
const LISTED_MAX = 64

export const CONDITION_METHODS = {
  eq: condition((a, b) => sql`(${a} = ${b})`),
  ne: condition((a, b) => sql`(${a} <> ${b})`),
  gt: condition((a, b) => sql`(${a} > ${b})`),
  ge: condition((a, b) => sql`(${a} >= ${b})`),
  lt: condition((a, b) => sql`(${a} < ${b})`),
  le: condition((a, b) => sql`(${a} <= ${b})`),
  eqNullSafe: condition((a, b) => sql`(${a} IS NOT DISTINCT FROM ${b})`, { allowsNull: true }),
  between: condition((value, low, high) => sql`(${value} BETWEEN ${low} AND ${high})`),
  isIn,
  isNull: condition(value => sql`(${value} IS NULL)`),
  isNotNull: condition(value => sql`(${value} IS NOT NULL)`),
  and: condition((a, b) => sql`(${a} AND ${b})`, { allowsNull: true }),
  or: condition((a, b) => sql`(${a} OR ${b})`, { allowsNull: true }),
  not: condition(value => sql`(NOT ${value})`),
} satisfies Methods

/** A method that gives a boolean. */
export function condition(formula: Formula, { allowsNull = false } = {}): Method {
  return (name, ...given) => {
    if (!allowsNull && given.includes(null))
      throw sqlInvalid(`${name}() never matches null: use isNull(), isNotNull() or eqNullSafe()`)
    return conditionNode(name, operandsFor(formula, name, given), formula)
  }
}

function isIn(name: string, self: unknown, values: unknown): CallNode {
  const expected = 'an array of values other than null, which isNull() finds'
  checkArgument(Array.isArray(values) && !values.includes(null), name, expected, values)
  // As in other comparisons, null gives null.
  if (values.length === 0)
    return conditionNode(name, [nodeOf(self)], value => sql`(CASE WHEN ${value} IS NOT NULL THEN false END)`)
  if (values.length <= LISTED_MAX)
    return conditionNode(
      name,
      [self, ...values].map(nodeOf),
      (value, ...listed) => sql`(${value} IN (${separated(listed)}))`,
    )
  const all = values.every(Number.isSafeInteger) ? values.map(BigInt) : values
  return conditionNode(name, [self, all].map(nodeOf), (value, list) => sql`(${value} IN ${list})`)
}

function conditionNode(name: string, operands: readonly ExpressionNode[], formula: Formula): CallNode {
  const render = (terms: readonly Term[]): Term => {
    const typed = terms.map(term => constantLike(terms[0]!, term))
    return { sql: formula(...typed), shape: 'other' }
  }
  return callNode(name, operands, render, { isCondition: true })
}

/**
 * Gives a constant the type of a column, if that holds it. Otherwise DuckDB would cast each row, and skip no row groups.
 * A text with an offset becomes an instant beside instants. Other operands stay as they are.
 */
export function constantLike({ shape }: Term, operand: Term): Term {
  if (operand.sql.kind !== 'parameter') return operand
  const { value } = operand.sql
  const cast = (constant: SqlValue, type: DataType): Term => ({
    sql: sql`CAST(${parameter(constant)} AS ${typeName(type)})`,
    shape: shapeOf(type),
  })
  const hasOffset = (each: unknown): boolean =>
    typeof each === 'string' && LOSSES.offsetOfInstant.pattern.test(each)
  if (shape === 'instant' && [value].flat().some(hasOffset))
    return cast(value, Array.isArray(value) ? { kind: 'list', item: TIMESTAMPTZ } : TIMESTAMPTZ)
  if (shape === 'date' && isDay(value)) {
    const day = /^"(\d{4}-\d\d-\d\d)/.exec(JSON.stringify(value))?.[1]
    if (day !== undefined) return cast(day, DATE)
  }
  if (isDecimal(shape) && typeof value === 'number') {
    const text = String(value)
    const fraction = /^-?\d{1,9}\.(\d{1,6})$/.exec(text)?.[1]
    if (fraction !== undefined) return cast(text, decimalType(text.length, fraction.length))
  }
  return operand
}
