import { inspect, types } from 'node:util'
import { exactIsoText } from '../../../base/values/date-remainder.ts'
import { atUtc, isDay } from '../../duckdb/values/instants.ts'
import type { SqlValue } from '../../duckdb/parameters.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { columnNode, type ExpressionNode } from '../compiler/expression-tree.ts'
import type { NamedNodes, UnaryOperation } from '../compiler/step.ts'
import { checkArgument } from '../methods/arguments.ts'
import { constantLike } from '../methods/conditions.ts'
import { callNode, nodeOf } from '../methods/nodes.ts'
import { isFraction } from '../methods/statistics.ts'
import { unusedName } from '../tree/query.ts'
import { asDecimalShape, isDecimal, isNumber, isUntyped, valueShape, type Shape } from '../tree/shape.ts'
import { applied, parameter, separated, sql, type Sql, type Term } from '../tree/sql.ts'
import { Expr } from './expr.ts'
import { count, rowNumber, sql as template } from './functions.ts'

/** The steps that select rows at random. */

/** A row's *draw* is its pseudo-random integer, which is below this. */
const DRAWS = 2 ** 53

/** The fraction to sample for each value: a Map, or an object whose keys are the values as text. */
export type StratumFractions<Value> = ReadonlyMap<Value, number> | Readonly<Record<string, number>>

/** Selects other rows each time that it runs. */
export function randomSample(fraction: number): UnaryOperation {
  return { op: 'where', condition: nodeOf(template('DOUBLE')`random()`.lt(fraction)) }
}

export function seededSample(fraction: number, seed: unknown): UnaryOperation {
  return drawing(checkedSeed('sample', seed), draw => sql`(${draw} < ${drawsBelow(fraction)})`)
}

/** Each row draws the same number for all parts, and each part has its own range of them. */
export function randomSplit(weights: readonly number[], givenSeed: unknown): UnaryOperation[] {
  const areWeights = Array.isArray(weights) && weights.every(each => typeof each === 'number' && each >= 0)
  let total = 0
  const ends = areWeights ? weights.map(weight => (total += weight)) : []
  const expected = 'a list of weights from 0 on that are not all 0, such as [0.8, 0.2]'
  checkArgument(total > 0 && Number.isFinite(total), 'randomSplit', expected, weights)
  const seed = checkedSeed('randomSplit', givenSeed)
  const bounds = [0, ...ends.map(end => drawsBelow(end / total))]
  return ends.map((_, at) =>
    drawing(seed, draw => sql`(${draw} BETWEEN ${bounds[at]!} AND ${bounds[at + 1]! - 1})`),
  )
}

export function sampleBy(name: string, fractions: StratumFractions<unknown>, seed: unknown): UnaryOperation {
  const isObject = Object.prototype.toString.call(fractions) === '[object Object]'
  const strata = isObject ? Object.entries(fractions) : fractions instanceof Map ? [...fractions] : undefined
  const isValid = strata !== undefined && strata.every(([, fraction]) => isFraction(fraction))
  const expected =
    'a column and a fraction from 0 to 1 for each of its values, such as { late: 1, early: 0.1 }'
  checkArgument(isValid, 'sampleBy', expected, fractions)
  const isDrawn = (draw: Sql, [column, ...values]: readonly Term[]): Sql => {
    const branches = values.map(
      (value, at) => sql`WHEN ${isInStratum(name, column!, value)} THEN ${drawsBelow(strata[at]![1])}`,
    )
    const bound = strata.length === 0 ? 0 : sql`CASE ${separated(branches, ' ')} ELSE 0 END`
    return sql`(${draw} < ${bound})`
  }
  return drawing(checkedSeed('sampleBy', seed), isDrawn, [
    columnNode(name),
    ...strata.map(([value]) => nodeOf(value)),
  ])
}

/** A key that no value of the column's type can equal is refused, since it would silently keep no rows. */
function isInStratum(name: string, column: Term, key: Term): Sql {
  const refusal = (has: string): Error =>
    sqlInvalid(
      `sampleBy() has a fraction for ${inspect(parameterValue(key))}, but column "${name}" has ${has}. For NULL, pass a Map with the key null`,
    )
  if (key.shape === 'null' || isUntyped(column.shape)) return sql`${column} IS NOT DISTINCT FROM ${key}`
  if (isNumber(column.shape)) {
    const number = keyAsNumber(key)
    if (number === undefined) throw refusal('numbers')
    const isWhole = typeof number === 'bigint' || Number.isInteger(number)
    if (!isWhole && asDecimalShape(column.shape)?.scale === 0) throw refusal('whole numbers')
    const constant = constantLike(column, { sql: parameter(number), shape: valueShape(number) })
    // The FLOAT 0.1 is not the DOUBLE 0.1.
    return sql`${column} = ${column.shape === 'float' ? sql`cast_to_type(${constant}, ${column})` : constant}`
  }
  if (isNumber(key.shape)) throw refusal('no numbers')
  const value = parameterValue(key)
  if (column.shape === 'text' && key.shape !== 'text') throw refusal('texts')
  if (types.isDate(value) && column.shape === 'date' && !isDay(value))
    throw refusal('days, which are at midnight UTC')
  // A key is a value of the column, and a wall-clock time is read as the Date that has this time in UTC.
  if (types.isDate(value) && column.shape === 'wall-clock') return sql`${column} = ${applied(atUtc, key.sql)}`
  // A parameter would lose the nanoseconds.
  if (types.isDate(value) && column.shape === 'nanoseconds')
    return sql`${column} = CAST(${parameter(exactIsoText(value).slice(0, -1))} AS TIMESTAMP_NS)`
  // A text takes the column's type, or fails the query.
  return sql`${column} = ${constantLike(column, key)}`
}

function parameterValue({ sql: node }: Term): SqlValue | undefined {
  return node.kind === 'parameter' ? node.value : undefined
}

/** The keys of an object are texts, also for a column of numbers. */
function keyAsNumber(key: Term): number | bigint | undefined {
  const value = parameterValue(key)
  if (typeof value === 'number' || typeof value === 'bigint') return value
  if (typeof value !== 'string') return undefined
  const number = /^-?\d+$/.test(value) ? BigInt(value) : Number(value)
  return String(number) === value ? number : undefined
}

function checkedSeed(method: string, seed: unknown = Math.floor(Math.random() * DRAWS)): number {
  checkArgument(
    typeof seed === 'number' && Number.isSafeInteger(seed),
    method,
    'an integer as its seed',
    seed,
  )
  return seed
}

function hashCall(values: readonly ExpressionNode[]): ExpressionNode {
  return callNode('hash', values, terms => ({ sql: sql`hash(${separated(terms)})`, shape: 'bigint' }))
}

/** The limit below which this fraction of all draws lies. */
function drawsBelow(fraction: number): number {
  return Math.round(fraction * DRAWS)
}

/**
 * Selects rows by their hash, since their partitions and order depend on the mesh. Equal rows are numbered, so that each
 * has a chance of its own. The hash includes the number of rows, or a sample of a sample would keep all or none of them.
 *
 *   __hash = hash(count(*) OVER (), ‹all columns›)
 *   copy   = row_number() OVER (PARTITION BY __hash ORDER BY …)
 *   draw   = hash(xor(hash(xor(__hash, hash('seed 7'))), copy)) >> 11
 *
 * @param isDrawn Gets a row's draw and the values of `operands`.
 */
function drawing(
  seed: number,
  isDrawn: (draw: Sql, operands: readonly Term[]) => Sql,
  operands: readonly ExpressionNode[] = [],
): UnaryOperation {
  const condition = ([hash, copy, ...others]: readonly Term[]): Term => {
    const seeded = sql`hash(xor(${hash!}, hash(${parameter(`seed ${seed}`)})))`
    const draw = sql`(hash(xor(${seeded}, CAST(${copy!} AS UBIGINT))) >> 11)`
    return { sql: isDrawn(draw, others), shape: 'other' }
  }
  return {
    op: 'derived',
    expand(columns) {
      const names = new Set(columns.map(({ name }) => name))
      const hash = columnNode(unusedName('__hash', names))
      const signs = columnNode(unusedName('__signs', names))
      const withShape = (has: (shape: Shape) => boolean): ExpressionNode[] =>
        columns.filter(({ shape }) => has(shape)).map(({ name }) => columnNode(name))
      // Rows that differ but have one hash must get the same numbers in every query. DuckDB gives [] the hash of NULL,
      // and -1 that of 0 if it has 128 bits.
      const nested = withShape(shape => typeof shape === 'object' && !isDecimal(shape))
      const long = withShape(shape => shape === 'bigint' || shape === 'wide' || isDecimal(shape))
      const orderBy = [long.length === 0 ? hash : signs, ...nested].map(key => new Expr(key))
      const copy = nodeOf(rowNumber().over({ partitionBy: new Expr(hash), orderBy }))
      const added: NamedNodes = [
        [hash.name, hashCall([nodeOf(count().over()), ...withShape(() => true)])],
        [signs.name, hashCall([nodeOf(0), ...long.map(node => nodeOf(new Expr<number>(node).lt(0)))])],
      ]
      return [
        { op: 'withColumns', columns: added },
        { op: 'where', condition: callNode('sample', [hash, copy, ...operands], condition) },
        { op: 'drop', names: [hash.name, signs.name] },
      ]
    },
  }
}
