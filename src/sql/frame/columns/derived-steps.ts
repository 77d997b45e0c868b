import { types } from 'node:util'
import { isDay } from '../../duckdb/values/instants.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { columnNode, replacing, type CallNode, type ExpressionNode } from '../compiler/expression-tree.ts'
import type { NamedNodes, UnaryOperation } from '../compiler/step.ts'
import { alternatives } from '../methods/choices.ts'
import { constantLike } from '../methods/conditions.ts'
import { listOf } from '../methods/nested.ts'
import { callNode, nodeOf } from '../methods/nodes.ts'
import { isDouble, isNumber, isUntyped, isWallClock } from '../tree/shape.ts'
import { separated, sql, type Term } from '../tree/sql.ts'
import { Expr } from './expr.ts'

/** The steps that are defined by others, so that the compiler need not know them. */

/** @param chosen None for all columns. */
export function dropNulls(chosen: readonly string[]): UnaryOperation {
  const render = (terms: readonly Term[]): Term => ({
    sql: sql`(${separated(
      terms.map(term => sql`${term} IS NOT NULL`),
      ' AND ',
    )})`,
    shape: 'other',
  })
  const filter = (names: readonly string[]): UnaryOperation => ({
    op: 'where',
    condition: callNode('dropNulls', names.map(columnNode), render, { isCondition: true }),
  })
  if (chosen.length > 0) return filter(chosen)
  return { op: 'derived', expand: columns => [filter(columns.map(({ name }) => name))] }
}

/** Unlike `coalesce`, it keeps a column of bigints, decimals or dates as it is, if that holds the value. */
export function fillNulls(values: Readonly<Record<string, unknown>>): UnaryOperation {
  const columns: NamedNodes = Object.entries(values).map(([name, given]) => {
    const render: CallNode['render'] = ([column, value], context) => {
      const isInstant = types.isDate(given) || value!.shape === 'instant'
      const filler =
        isInstant && !(column!.shape === 'date' && isDay(given))
          ? instantFor(name, column!, value!, context.isZoned)
          : fillerFor(name, column!, value!)
      const both = alternatives('fillNulls', [column!, filler], context)
      return { sql: sql`coalesce(${separated(both)})`, shape: both[0]!.shape }
    }
    return [name, callNode('fillNulls', [columnNode(name), nodeOf(given)], render)]
  })
  return { op: 'withColumns', columns }
}

/** An instant would make the whole column one of instants, whose other rows read as other times outside UTC. */
function instantFor(name: string, column: Term, value: Term, isZoned: boolean): Term {
  const isDate = column.shape === 'date'
  if (isZoned && (isDate || isWallClock(column.shape)))
    throw sqlInvalid(
      `fillNulls() cannot put an instant such as a Date into column "${name}" outside UTC, because that would shift its other rows: ` +
        `pass a Temporal.${isDate ? 'PlainDate' : 'PlainDateTime'}, or make them instants with cast('TIMESTAMPTZ')`,
    )
  if (column.shape !== 'wall-clock') return fillerFor(name, column, value)
  return { sql: sql`CAST(${value} AS TIMESTAMP)`, shape: 'wall-clock' }
}

function fillerFor(name: string, column: Term, value: Term): Term {
  if (!isUntyped(column.shape) && isNumber(column.shape) !== isNumber(value.shape))
    throw sqlInvalid(
      `fillNulls() needs a value of the type of column "${name}": pass another, or cast the column`,
    )
  if (column.shape !== 'bigint') return constantLike(column, value)
  return isDouble(value.shape) ? value : { sql: value.sql, shape: 'bigint' }
}

/** Makes a list of the names and a list of the values, and turns both into rows. */
export function unpivot(
  ids: readonly string[],
  names: readonly string[],
  nameColumn: string,
  valueColumn: string,
): UnaryOperation {
  const render: CallNode['render'] = (terms, context) => {
    const number = names[terms.findIndex(({ shape }) => isNumber(shape))]
    const other = names[terms.findIndex(({ shape }) => !isNumber(shape) && !isUntyped(shape))]
    if (number === undefined || other === undefined) return listOf(alternatives('unpivot', terms, context))
    throw sqlInvalid(`unpivot() cannot put "${number}" and "${other}" into one column: cast them to one type`)
  }
  const columns: NamedNodes = [
    ...ids.map(id => [id, columnNode(id)] as const),
    [nameColumn, nodeOf(names)],
    [valueColumn, callNode('unpivot', names.map(columnNode), render, { passesValues: true })],
  ]
  return {
    op: 'derived',
    expand: () => [
      { op: 'select', columns },
      { op: 'explode', names: [nameColumn, valueColumn], isOuter: false },
    ],
  }
}

/** What `pivot` can make a column of. */
export type PivotValue = string | number | bigint | boolean | null

/** Repeats the aggregates for each value, over only the rows that have it. The columns are named as in Spark. */
export function pivotColumns(
  column: string,
  values: readonly PivotValue[],
  aggregates: NamedNodes,
): NamedNodes {
  return values.flatMap(value => {
    const hasValue = nodeOf(new Expr<PivotValue>(columnNode(column)).eqNullSafe(value))
    return aggregates.map(([name, node]) => {
      const title = aggregates.length === 1 ? String(value) : `${value}_${name}`
      return [title, restricted(node, hasValue)] as const
    })
  })
}

/** An expression whose aggregates see only the rows for which a condition holds. */
function restricted(expression: ExpressionNode, condition: ExpressionNode): ExpressionNode {
  const restrict = replacing(node => {
    if (node.kind !== 'call') return undefined
    if (node.isTemplate)
      throw sqlInvalid(
        'pivot() cannot tell which rows an sql template aggregates: ' +
          'compute it with groupBy() on the keys and the pivot column, and then pivot its first()',
      )
    if (node.role !== 'aggregate') return undefined
    const render: CallNode['render'] = ([filter, ...operands], context) =>
      node.render(operands, { ...context, filter: filter!.sql })
    return { ...node, operands: [condition, ...node.operands], render }
  })
  return restrict(expression)
}
