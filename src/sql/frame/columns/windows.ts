import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { CallNode, ExpressionNode, SortKey, Term } from '../compiler/expression-tree.ts'
import { checkArgument, NODES, nodeText, sqlList } from './nodes.ts'
import type { Typed } from './value-types.ts'

/** A sort key with its direction, from `asc()` or `desc()`. */
export class SortOrder {
  /** The expression and its direction. */
  readonly key: SortKey

  /** @internal */
  constructor(key: SortKey) {
    this.key = key
  }
}

/** An aggregate or window function to which `over()` can be applied. */
export interface WindowCall extends CallNode {
  renderOver: (operands: readonly Term[], over: string, orderBy: string) => Term
}

/** The rows that a window function sees. */
export interface WindowOptions {
  /** Only the rows with the same values of these. */
  partitionBy?: Typed<unknown> | readonly Typed<unknown>[]
  /** Their order. An aggregate then sees the rows up to the current one and its ties, unless `rows` is given. */
  orderBy?: Typed<unknown> | SortOrder | readonly (Typed<unknown> | SortOrder)[]
  /** The first and last row, counted from the current one: `[-6, 0]`, or `[-Infinity, Infinity]` for all. */
  rows?: readonly [start: number, end: number]
}

/** An expression alone sorts ascending, with NULLs first as in Spark. */
export function sortKeyOf(key: Typed<unknown> | SortOrder): SortKey {
  return key instanceof SortOrder ? key.key : { node: keyNode('orderBy', key), direction: 'ASC NULLS FIRST' }
}

/** A text is refused, because it would be a constant and not a column's name. */
function keyNode(method: string, key: unknown): ExpressionNode {
  const node = NODES.get(Object(key))
  checkArgument(node !== undefined, method, 'column expressions such as e.day', key)
  return node!
}

export function windowNode(call: ExpressionNode | WindowCall, window: WindowOptions): CallNode {
  if (!('renderOver' in call))
    throw sqlInvalid(`over() must directly follow an aggregate such as sum(), not ${nodeText(call)}`)
  const { partitionBy = [], orderBy = [], rows, ...unknown } = window
  const isKnown = !NODES.has(window) && Object.keys(unknown).length === 0
  checkArgument(isKnown, 'over', '{ partitionBy, orderBy, rows }', window)
  const partitions = [partitionBy].flat().map(key => keyNode('partitionBy', key))
  const keys = [orderBy].flat().map(sortKeyOf)
  const frame = rows === undefined ? '' : frameClause(rows)
  if (keys.length === 0 && (call.role === 'window' || rows?.some(Number.isFinite)))
    throw sqlInvalid(`${nodeText(call)} depends on the order of the rows: give over() an orderBy`)
  const render = (terms: readonly Term[]): Term => {
    const order = keys.map((key, at) => `${terms[partitions.length + at]!.sql} ${key.direction}`).join(', ')
    const partition = sqlList(terms.slice(0, partitions.length))
    const clauses = [partition && `PARTITION BY ${partition}`, order && `ORDER BY ${order}`, frame]
    return call.renderOver(terms.slice(partitions.length + keys.length), ` OVER (${clauses.join(' ')})`, '')
  }
  const operands = [...partitions, ...keys.map(({ node }) => node), ...call.operands]
  return { kind: 'call', name: call.name, role: 'window', operands, render }
}

function frameClause(rows: readonly [number, number]): string {
  const areBounds = rows.every((x, at) => Number.isSafeInteger(x) || x === (at ? Infinity : -Infinity))
  checkArgument(areBounds && rows[0] <= rows[1], 'over', 'rows such as [-6, 0] or [-Infinity, 0]', rows)
  const [start, end] = rows.map(offset => {
    const distance = Number.isFinite(offset) ? Math.abs(offset) : 'UNBOUNDED'
    return offset === 0 ? 'CURRENT ROW' : `${distance} ${offset < 0 ? 'PRECEDING' : 'FOLLOWING'}`
  })
  return `ROWS BETWEEN ${start} AND ${end}`
}
