import { folded } from '../../duckdb/sql-text.ts'
import { constantValue, nameParts, parameterOf, signature } from '../nodes.ts'
import {
  copied,
  expressionsIn,
  type Expression,
  type ExpressionOf,
  type From,
  type Query,
  type Select,
} from '../tree.ts'

/**
 * The *slots* of a query are the constants that can change while its syntax, its validity and its result types stay the
 * same: those that WHERE and ON compare, a LIMIT, and a constant column. Its *shape* is all the rest.
 */

export type SlotValue = number | string

const INTEGER_MAX = 999_999_999
/** Printable ASCII without quotes and backslashes, which has one spelling, and one byte for each character. */
const PLAIN_TEXT = /^[ -&(-[\]-~]*$/

export function isSlotValue(value: unknown): value is SlotValue {
  if (typeof value === 'string') return PLAIN_TEXT.test(value)
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= INTEGER_MAX
}

/** In an order that depends only on the shape. */
export function slotsOf(query: Query): ExpressionOf<'CONSTANT'>[] {
  return operandsOf(query).filter(isSlot)
}

function isSlot(operand: Expression): operand is ExpressionOf<'CONSTANT'> {
  if (operand.class !== 'CONSTANT') return false
  return ['INTEGER', 'VARCHAR'].includes(operand.value.type.id) && isSlotValue(operand.value.value)
}

export interface Shape {
  key: string
  values: SlotValue[]
  /** Whether a parameter stands elsewhere than a slot could, so that its value may decide a type. */
  needsParameters: boolean
}

export function shapeOf(query: Query): Shape {
  // The planner may use one node in several places, which the copy separates.
  const copy = copied(query)
  const operands = operandsOf(copy)
  const slots = operands.filter(isSlot)
  const values = slots.map(constantValue).filter(isSlotValue)
  for (const slot of slots) delete slot.value.value
  const needsParameters = expressionsIn(copy).filter(isParameter).length > operands.filter(isParameter).length
  return { key: signature(copy), values, needsParameters }
}

function isParameter(expression: Expression): boolean {
  return parameterOf(expression) !== ''
}

/** The expressions in the places of slots, without their casts. */
function operandsOf(query: Query): Expression[] {
  const inner = query.cte_map.map.flatMap(({ value }) => operandsOf(value.query.node))
  const limits = query.modifiers
    .flatMap(each => (each.type === 'LIMIT_MODIFIER' ? [each.limit ?? [], each.offset ?? []].flat() : []))
    .filter(each => each.class === 'CONSTANT' && each.value.type.id === 'INTEGER')
  if (query.type !== 'SELECT_NODE')
    return [...inner, ...limits, ...operandsOf(query.left), ...operandsOf(query.right)]
  const compared = [...inFrom(query.from_table), ...inCondition(query.where_clause)]
  return [...inner, ...limits, ...compared, ...constantColumns(query)]
}

function inFrom(from: From): Expression[] {
  if (from.type === 'SUBQUERY') return operandsOf(from.subquery.node)
  return from.type === 'JOIN'
    ? [...inFrom(from.left), ...inFrom(from.right), ...inCondition(from.condition)]
    : []
}

function inCondition(condition: Expression | null): Expression[] {
  if (condition === null) return []
  if (condition.class === 'CONJUNCTION' || condition.type === 'OPERATOR_NOT')
    return condition.children.flatMap(inCondition)
  if (condition.class === 'COMPARISON') return [condition.left, condition.right].map(withoutCasts)
  if (condition.class === 'BETWEEN') return [condition.lower, condition.upper].map(withoutCasts)
  if (condition.type === 'COMPARE_IN' || condition.type === 'COMPARE_NOT_IN')
    return condition.children.map(withoutCasts)
  return condition.class === 'SUBQUERY' ? operandsOf(condition.subquery.node) : []
}

/** A use of the alias would stand for the constant, as in `round(price, digits)`. A column without one is named by its value. */
function constantColumns(query: Select): Expression[] {
  const items = query.select_list.filter(item => item.alias !== '' && withoutCasts(item).class === 'CONSTANT')
  if (items.length === 0) return []
  const used = new Set(expressionsIn(query).flatMap(nameParts).map(folded))
  return items.filter(({ alias }) => !used.has(folded(alias))).map(withoutCasts)
}

function withoutCasts(operand: Expression): Expression {
  return operand.class === 'CAST' ? withoutCasts(operand.child) : operand
}
