import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { asText } from '../compiler/conversions.ts'
import { columnNode, type ExpressionNode } from '../compiler/expression-tree.ts'
import type { NamedNodes, UnaryOperation } from '../compiler/step.ts'
import { checkArgument } from '../methods/arguments.ts'
import { arrayNode, structNode } from '../methods/nested.ts'
import { callNode, nodeOf } from '../methods/nodes.ts'
import { correlation, isFraction, quantilesNode } from '../methods/statistics.ts'
import { lambda } from '../tree/lambdas.ts'
import { isDouble, isNumber, isUntyped, isWallClock, itemShape, type Shape } from '../tree/shape.ts'
import { keyword, parameter, separated, sql, type Sql, type Term } from '../tree/sql.ts'
import { Expr } from './expr.ts'
import { count } from './functions.ts'

/** The steps that compute statistics of whole columns. */

const NAMED = ['count', 'mean', 'stddev', 'min', 'max', 'count_distinct', 'approx_count_distinct'] as const
type Named = (typeof NAMED)[number]
/** What `summary` can compute. */
export type Statistic = Named | `${number}%`

export const DESCRIBED = ['count', 'mean', 'stddev', 'min', 'max'] as const
export const SUMMARIZED = ['count', 'mean', 'stddev', 'min', '25%', '50%', '75%', 'max'] as const

/** Each column of a crosstab is an aggregate of its own, so the query grows with them. */
export const CROSSTAB_COLUMNS_MAX = 1_000

/** Computes a list of statistics for each column, and turns these lists into rows. @param chosen None for all columns. */
export function summary(statistics: readonly Statistic[], chosen: readonly string[] = []): UnaryOperation {
  for (const statistic of statistics) {
    const isKnown = isNamed(statistic) || isFraction(fractionOf(statistic))
    checkArgument(isKnown, 'summary', `statistics such as '90%', or ${NAMED.join(', ')}`, statistic)
  }
  return {
    op: 'derived',
    expand(columns) {
      const shapes = new Map(columns.map(({ name, shape }) => [name, shape]))
      const names = chosen.length > 0 ? chosen : [...shapes.keys()]
      const lists: NamedNodes = names.map(name => [
        name,
        statisticsOf(name, shapes.get(name) ?? 'other', statistics),
      ])
      return [
        { op: 'agg', keys: [], columns: [['summary', nodeOf(statistics)], ...lists] },
        { op: 'explode', names: ['summary', ...names], isOuter: false },
      ]
    },
  }
}

function isNamed(statistic: Statistic): statistic is Named {
  return NAMED.some(name => name === statistic)
}

function fractionOf(statistic: unknown): number | undefined {
  const percent = typeof statistic === 'string' ? /^(\d+(?:\.\d+)?)%$/.exec(statistic)?.[1] : undefined
  return percent === undefined ? undefined : Number(percent) / 100
}

/** As in Spark, texts that are numbers have a mean and quantiles too. */
function statisticsOf(name: string, shape: Shape, statistics: readonly Statistic[]): ExpressionNode {
  const column = new Expr<unknown>(columnNode(name))
  const number = (isNumber(shape) ? column : column.cast('VARCHAR')).tryCast('DOUBLE')
  const aggregates: Record<Named, Expr<unknown>> = {
    count: column.count(),
    mean: number.avg(),
    // Integers and decimals need no check for NaN, which their conversion to DOUBLE would add.
    stddev: (isNumber(shape) ? new Expr<number>(columnNode(name)) : number).stddev(),
    min: column.min(),
    max: column.max(),
    count_distinct: column.countDistinct(),
    approx_count_distinct: column.approxCountDistinct(),
  }
  const named = statistics.filter(isNamed)
  const percents = statistics.filter(statistic => !isNamed(statistic))
  const texts =
    named.length === 0 ? nodeOf([]) : arrayNode(named.map(each => aggregates[each].cast('VARCHAR')))
  if (percents.length === 0) return texts

  const hasOwnQuantiles = isNumber(shape) || shape === 'date' || shape === 'instant' || isWallClock(shape)
  const found = quantilesNode(
    hasOwnQuantiles ? column : number,
    percents.map(each => fractionOf(each)!),
  )
  const positions = statistics.map(statistic => [...named, ...percents].indexOf(statistic) + 1)
  // The quantiles appear only once, because the planner would select them again for each mention.
  return callNode('summary', [texts, found], ([others, list]) => {
    const toText = lambda(value => asText({ sql: value, shape: itemShape(list!.shape) }))
    const all = sql`list_concat(${others!}, list_transform(${list!}, ${toText}))`
    return { sql: sql`list_select(${all}, [${separated(positions)}])`, shape: { item: 'text' } }
  })
}

/** One row, whose column `value` is an aggregate of two columns, or NULL. */
export function pairStatistic(method: 'corr' | 'cov', a: string, b: string): UnaryOperation {
  const render = ([x, y]: readonly Term[]): Term => {
    const of = (aggregate: string): Sql => sql`${keyword(aggregate)}(${x!}, ${y!})`
    return { sql: method === 'corr' ? correlation(of) : of('covar_samp'), shape: 'double' }
  }
  const operands = [a, b].map(name => numbersOf(method, name, asDouble))
  const value = callNode(method, operands, render, { role: 'aggregate' })
  return { op: 'agg', keys: [], columns: [['value', value]] }
}

/** One row, whose column `value` is a struct with the list of quantiles of each column, or NULL in place of a list. */
export function quantiles(names: readonly string[], fractions: readonly number[]): UnaryOperation {
  const areFractions = Array.isArray(fractions) && fractions.length > 0 && fractions.every(isFraction)
  checkArgument(areFractions, 'approxQuantile', 'a list of fractions from 0 to 1, such as [0.5]', fractions)
  const withoutNan = (column: Term): Term =>
    isDouble(column.shape) || isUntyped(column.shape)
      ? { sql: sql`nullif(${asDouble(column)}, CAST('NaN' AS DOUBLE))`, shape: 'double' }
      : column
  const lists = names.map((name, at) => {
    const values = new Expr(numbersOf('approxQuantile', name, withoutNan))
    return [`q${at}`, new Expr(quantilesNode(values, fractions))] as const
  })
  return { op: 'agg', keys: [], columns: [['value', structNode(Object.fromEntries(lists))]] }
}

/** The value that the query of `quantiles` returns. */
export type FoundQuantiles = Record<string, (number | bigint)[] | null>

/** @throws SQL_INVALID for an integer that a number would round */
export function quantileLists(names: readonly string[], found: FoundQuantiles): number[][] {
  return Object.values(found).map((list, at) =>
    (list ?? []).map(value => {
      if (typeof value === 'number' || Number.isSafeInteger(Number(value))) return Number(value)
      throw sqlInvalid(
        `approxQuantile() found ${value} in column "${names[at]}", which is beyond 2^53: ` +
          'use approxPercentile() in agg() for a bigint, or cast the column to DOUBLE to round',
      )
    }),
  )
}

function asDouble(number: Term): Term {
  return { sql: sql`CAST(${number} AS DOUBLE)`, shape: 'double' }
}

function numbersOf(method: string, name: string, convert: (column: Term) => Term): ExpressionNode {
  return callNode('cast', [columnNode(name)], ([column]) => {
    if (!isNumber(column!.shape) && !isUntyped(column!.shape))
      throw sqlInvalid(`${method}() needs numbers, which column "${name}" does not have: cast it to DOUBLE`)
    return convert(column!)
  })
}

/** A row for each pair of values that occurs, with their texts as `row` and `column`, and its count as `n`. */
export function pairCounts(a: string, b: string): UnaryOperation {
  const textOf = (name: string): ExpressionNode => nodeOf(new Expr<unknown>(columnNode(name)).cast('VARCHAR'))
  const texts: NamedNodes = Object.entries({ row: textOf(a), column: textOf(b) })
  return {
    op: 'derived',
    expand: () => [
      { op: 'select', columns: texts },
      { op: 'agg', keys: ['row', 'column'], columns: [['n', nodeOf(count())]] },
    ],
  }
}

/** Turns the result of `pairCounts` into a table. @param title The name of its first column. */
export function crosstab(title: string, values: readonly (string | null)[]): UnaryOperation {
  const texts = values.filter(value => value !== null).toSorted()
  // NULL follows the text 'null', so that the text keeps its name.
  const place = texts.findLastIndex(text => text <= 'null') + 1
  const sorted = values.includes(null) ? [...texts.slice(0, place), null, ...texts.slice(place)] : texts
  const names = columnNames(title, sorted.map(String))
  const cells: NamedNodes = sorted.map((value, at) => {
    const render = ([column, n]: readonly Term[]): Term => ({
      sql: sql`coalesce(max(${n!}) FILTER (WHERE ${column!} IS NOT DISTINCT FROM ${parameter(value)}), 0)`,
      shape: 'wide',
    })
    return [`n${at}`, callNode('sum', ['column', 'n'].map(columnNode), render, { role: 'aggregate' })]
  })
  const renamed = new Map([['row', title], ...cells.map(([name], at) => [name, names[at]!] as const)])
  return {
    op: 'derived',
    expand: () => [
      { op: 'agg', keys: ['row'], columns: cells },
      { op: 'rename', names: renamed },
    ],
  }
}

/** A value that cannot name a column, or that differs from an earlier one only in case, gets a suffix such as `_1`. */
function columnNames(title: string, values: readonly string[]): string[] {
  const taken = new Set(['', '__proto__', title].map(folded))
  const reserved = new Set(values.map(folded))
  return values.map(value => {
    const base = value.replaceAll('\0', '')
    const isFree = (name: string): boolean =>
      !taken.has(folded(name)) && (name === value || !reserved.has(folded(name)))
    let name = base
    for (let copy = 1; !isFree(name); copy++) name = `${base}_${copy}`
    taken.add(folded(name))
    return name
  })
}
