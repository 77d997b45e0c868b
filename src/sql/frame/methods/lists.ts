import { types } from 'node:util'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { asNested, failure } from '../compiler/conversions.ts'
import { NO_LIST } from '../compiler/explode.ts'
import type { CallNode, ElementNode, ExpressionNode, RenderContext } from '../compiler/expression-tree.ts'
import { indexedLambda, lambda, reusing, withVariable, withVariables } from '../tree/lambdas.ts'
import { isList, isNumber, isUntyped, itemShape } from '../tree/shape.ts'
import { fieldOf, sql, structOf, type Sql, type SqlPart, type Term } from '../tree/sql.ts'
import { checkCount, flagOption, wholeNumber } from './arguments.ts'
import { alternatives } from './choices.ts'
import { method, type Method, type Methods } from './method.ts'
import { callNode, nodeOf } from './nodes.ts'

export const LIST_METHODS = {
  sort(name, self, options) {
    const order = flagOption(name, 'descending', options)
      ? sql`'DESC', 'NULLS LAST'`
      : sql`'ASC', 'NULLS FIRST'`
    return rearranging(list => sql`list_sort(${list}, ${order})`)(name, self)
  },
  distinct: rearranging(list => firstOccurrences(list)),
  union: combining((a, b) => firstOccurrences(sql`(${a} || ${b})`)),
  except: combining(difference),
  intersect: combining((a, b) => withVariable(difference(a, b), others => difference(a, others))),
  flatten: method(flatten),
} satisfies Methods

/** The callback of `map` or `filter`: what it got, and what it returned. */
export interface ElementFunction {
  element: ElementNode
  result: ExpressionNode
}

export function mapNode({ element, result }: ElementFunction): CallNode {
  return callNode('map', [element.list, result], ([list, mapped]) => {
    const value = asNested(mapped!)
    return {
      sql: sql`list_transform(${asList(list!)}, lambda ${element.variable}: ${value})`,
      shape: { item: value.shape },
    }
  })
}

export function filterNode({ element, result }: ElementFunction): CallNode {
  return callNode('filter', [element.list, result], ([given, condition]) => {
    const list = asList(given!)
    return { sql: sql`list_filter(${list}, lambda ${element.variable}: ${condition!})`, shape: list.shape }
  })
}

/** The whole numbers, or the days, from a start to a stop. Without a step, they count up or down by 1. */
export function sequenceNode(operands: readonly unknown[]): CallNode {
  return callNode('sequence', operands.map(nodeOf), ([start, stop, given]) => {
    const ends = [start!, stop!].filter(({ shape }) => !isUntyped(shape))
    const areDays = ends.length > 0 && ends.every(({ shape }) => shape === 'date')
    if (!areDays && !ends.every(({ shape }) => isNumber(shape)))
      throw sqlInvalid(
        operands.slice(0, 2).some(types.isDate)
          ? "sequence() takes days, but a Date is a time: pass Temporal.PlainDate.from('2024-01-01'), or lit(date).cast('DATE')"
          : "sequence() takes two whole numbers or two dates: for times, such as a column of Date values, use unixTimestamp() or cast('DATE')",
      )
    const integer = (term: Term): Sql => sql`CAST(${wholeNumber('sequence', term)} AS BIGINT)`
    const end = areDays ? (term: Term): Sql => sql`CAST(${term} AS DATE)` : integer
    const parts = { start: end(start!), stop: end(stop!), step: given ? integer(given) : sql`1` }
    const list = withVariable(structOf(Object.entries(parts)), all => {
      const from = fieldOf(all, 'start')
      const to = fieldOf(all, 'stop')
      const step = given ? stepTowards(from, to, fieldOf(all, 'step')) : sql`if(${from} <= ${to}, 1, -1)`
      return sql`generate_series(${from}, ${to}, ${areDays ? sql`to_days(CAST(${step} AS INTEGER))` : step})`
    })
    if (areDays) return { sql: sql`CAST(${list} AS DATE[])`, shape: { item: 'date' } }
    if (ends.every(({ shape }) => shape === 'bigint')) return { sql: list, shape: { item: 'bigint' } }
    const toNumber = lambda(element => asNested({ sql: element, shape: 'wide' }))
    return { sql: sql`list_transform(${list}, ${toNumber})`, shape: { item: 'double' } }
  })
}

/** A step that cannot reach the stop fails the query, as in Spark. DuckDB would give an empty list. */
function stepTowards(start: Sql, stop: Sql, step: Sql): Sql {
  const isWrong = sql`(${start} < ${stop} AND ${step} <= 0) OR (${start} > ${stop} AND ${step} >= 0)`
  const failed = failure(step, 'is a step of sequence() that does not lead from its start to its stop')
  return sql`(CASE WHEN ${isWrong} THEN CAST(${failed} AS BIGINT) WHEN ${step} = 0 THEN 1 ELSE ${step} END)`
}

export function asList(value: Term): Term {
  return value.shape === 'null' ? NO_LIST : value
}

/** Prepares lists whose elements go into one list. */
export function commonLists(name: string, lists: readonly Term[], context: RenderContext): Term[] {
  return alternatives(name, lists.map(asList), context)
}

/** A method that returns a list of the same type. */
function rearranging(formula: (list: Sql) => Sql): Method {
  return method(given => {
    const list = asList(given)
    return { sql: formula(list.sql), shape: list.shape }
  })
}

/** A method of two lists, which its formula may mention several times. */
function combining(formula: (a: Sql, b: Sql) => Sql): Method {
  return (name, ...given) => {
    checkCount(name, 1, given.slice(1))
    return callNode(name, given.map(nodeOf), (lists, context) => {
      const [a, b] = commonLists(name, lists, context)
      return { sql: withVariables(a!, b!, formula), shape: a!.shape }
    })
  }
}

/** An element of `a` is not in `b` if, with `b` in front, it first occurs after `b`. */
function difference(a: Sql, b: Sql): Sql {
  return firstOccurrences(sql`(${b} || ${a})`, sql`len(${b})`)
}

/**
 * The first occurrence of each element, in the list's order. DuckDB's `list_distinct` would lose that order, and NULL. This
 * sorts the elements with their positions, so that equal ones are neighbours.
 * @param skipped The length of a prefix whose elements are left out.
 */
function firstOccurrences(given: Sql, skipped: SqlPart = 0): Sql {
  const toEntry = indexedLambda((value, position) => structOf(Object.entries({ value, position })))
  const valueOf = (entry: Sql): Sql => fieldOf(entry, 'value')
  const positionOf = (entry: Sql): Sql => fieldOf(entry, 'position')
  const firstPositions = (sorted: Sql): Sql => {
    const isFirst = indexedLambda((entry, at) => {
      const previous = sql`list_extract(${sorted}, ${at} - 1)`
      const isNew = sql`(${at} = 1 OR ${valueOf(entry)} IS DISTINCT FROM ${valueOf(previous)})`
      return sql`(${isNew} AND ${positionOf(entry)} > ${skipped})`
    })
    return sql`list_sort(list_transform(list_filter(${sorted}, ${isFirst}), ${lambda(positionOf)}))`
  }
  return withVariable(given, list => {
    const positions = withVariable(sql`list_sort(list_transform(${list}, ${toEntry}))`, firstPositions)
    return sql`list_select(${list}, ${positions})`
  })
}

/** It is NULL if an inner list is, as in Spark. */
function flatten(given: Term): Term {
  const lists = asList(given)
  const inner = itemShape(lists.shape)
  const flat = (all: Sql): Sql => (inner === 'empty' ? all : sql`flatten(${all})`)
  return {
    sql: reusing(lists, all => sql`(CASE WHEN list_count(${all}) = len(${all}) THEN ${flat(all)} END)`),
    shape: isList(inner) ? inner : lists.shape,
  }
}
