import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { columnNode, replacing, type CallNode, type ExpressionNode } from '../compiler/expression-tree.ts'
import type { NamedNodes, UnaryOperation } from '../compiler/step.ts'
import { alternatives } from '../methods/choices.ts'
import { constantLike } from '../methods/conditions.ts'
import { arrayNode, listOf } from '../methods/nested.ts'
import { callNode, nodeOf } from '../methods/nodes.ts'
import { unusedName } from '../tree/query.ts'
import { isNumber, isUntyped, type Shape } from '../tree/shape.ts'
import { parameter, separated, sql, type Term } from '../tree/sql.ts'
import { Expr } from './expr.ts'
import { count, rowNumber, sql as template } from './functions.ts'

/** The steps that are defined by others, so that the compiler need not know them. */

const STATISTICS = ['count', 'mean', 'stddev', 'min', 'max'] as const
/** The rows of `describe`. */
export type Statistic = (typeof STATISTICS)[number]

/** Unlike `coalesce`, it keeps a column of bigints, decimals or dates as it is. */
export function fillNulls(values: Readonly<Record<string, unknown>>): UnaryOperation {
  const columns: NamedNodes = Object.entries(values).map(([name, given]) => {
    const render = ([column, value]: readonly Term[]): Term => {
      const both = alternatives('fillNulls', [column!, fillerFor(name, column!, value!)])
      return { sql: sql`coalesce(${separated(both)})`, shape: both[0]!.shape }
    }
    return [name, callNode('fillNulls', [columnNode(name), nodeOf(given)], render)]
  })
  return { op: 'withColumns', columns }
}

function fillerFor(name: string, column: Term, value: Term): Term {
  if (!isUntyped(column.shape) && isNumber(column.shape) !== isNumber(value.shape))
    throw sqlInvalid(
      `fillNulls() needs a value of the type of column "${name}": pass another, or cast the column`,
    )
  if (column.shape !== 'bigint') return constantLike(column, value)
  if (value.shape !== 'double' && value.shape !== 'float') return { sql: value.sql, shape: 'bigint' }
  throw sqlInvalid(
    `fillNulls() needs an integer for column "${name}": cast the column to DOUBLE for another number`,
  )
}

/** Selects other rows each time that it runs. */
export function randomSample(fraction: number): UnaryOperation {
  return { op: 'where', condition: nodeOf(template('DOUBLE')`random()`.lt(fraction)) }
}

/**
 * Selects rows by their hash, since their partitions and order depend on the mesh. Equal rows are numbered, so that each
 * has a chance of its own. The hash includes the number of rows, or a sample of a sample would keep all or none of them.
 */
export function seededSample(fraction: number, seed: number): UnaryOperation {
  const hashOfRow = (values: readonly Term[]): Term => ({
    sql: sql`hash(${separated(values)})`,
    shape: 'bigint',
  })
  const isDrawn = ([hash, copy]: readonly Term[]): Term => {
    const seeded = sql`hash(xor(${hash!}, hash(${parameter(`seed ${seed}`)})))`
    const draw = sql`hash(xor(${seeded}, CAST(${copy!} AS UBIGINT))) >> 11`
    return { sql: sql`((${draw}) < ${Math.round(fraction * 2 ** 53)})`, shape: 'other' }
  }
  return {
    op: 'derived',
    expand(columns) {
      const names = columns.map(({ name }) => name)
      const hash = columnNode(unusedName('__hash', new Set(names)))
      const hashed = [nodeOf(count().over()), ...names.map(columnNode)]
      const copy = nodeOf(rowNumber().over({ partitionBy: new Expr(hash), orderBy: new Expr(hash) }))
      return [
        { op: 'withColumns', columns: [[hash.name, callNode('hash', hashed, hashOfRow)]] },
        { op: 'where', condition: callNode('sample', [hash, copy], isDrawn) },
        { op: 'drop', names: [hash.name] },
      ]
    },
  }
}

/** Computes a list of statistics for each column, and turns these lists into rows. @param chosen None for all columns. */
export function describe(chosen: readonly string[]): UnaryOperation {
  return {
    op: 'derived',
    expand(columns) {
      const shapes = new Map(columns.map(({ name, shape }) => [name, shape]))
      const names = chosen.length > 0 ? chosen : [...shapes.keys()]
      const lists: NamedNodes = names.map(name => [name, statisticsOf(name, shapes.get(name) ?? 'other')])
      return [
        { op: 'agg', keys: [], columns: [['summary', nodeOf(STATISTICS)], ...lists] },
        { op: 'explode', names: ['summary', ...names], isOuter: false },
      ]
    },
  }
}

/** As in Spark, texts that are numbers have a mean too. */
function statisticsOf(name: string, shape: Shape): ExpressionNode {
  const column = new Expr<unknown>(columnNode(name))
  const number = (isNumber(shape) ? column : column.cast('VARCHAR')).tryCast('DOUBLE')
  const values: Record<Statistic, Expr<unknown>> = {
    count: column.count(),
    mean: number.avg(),
    stddev: number.stddev(),
    min: column.min(),
    max: column.max(),
  }
  return arrayNode(STATISTICS.map(statistic => values[statistic].cast('VARCHAR')))
}

/** Makes a list of the names and a list of the values, and turns both into rows. */
export function unpivot(
  ids: readonly string[],
  names: readonly string[],
  nameColumn: string,
  valueColumn: string,
): UnaryOperation {
  const render = (terms: readonly Term[]): Term => {
    const number = names[terms.findIndex(({ shape }) => isNumber(shape))]
    const other = names[terms.findIndex(({ shape }) => !isNumber(shape) && !isUntyped(shape))]
    if (number === undefined || other === undefined) return listOf(alternatives('unpivot', terms))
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
