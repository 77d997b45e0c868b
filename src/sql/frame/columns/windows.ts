import { inspect } from 'node:util'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { CallNode, ExpressionNode, SortKey } from '../compiler/expression-tree.ts'
import { callNode, checkArgument, NODES, nodeText, type WindowRender } from './nodes.ts'
import { sqlList } from './renderers.ts'
import type { Typed } from './value-types.ts'

/** A sort key with its direction, from `asc()` or `desc()`. */
export class SortOrder {
  readonly #key: SortKey

  /** @internal */
  constructor(node: ExpressionNode, direction: 'ASC' | 'DESC', nulls: string) {
    checkArgument(/^(?:first|last)$/.test(nulls), direction.toLowerCase(), "nulls: 'first' or 'last'", nulls)
    this.#key = { node, direction: `${direction} NULLS ${nulls.toUpperCase()}` }
  }

  /** @internal */
  get key(): SortKey {
    return this.#key
  }
}

/** The options of `asc()` and `desc()`. */
export interface NullOrder {
  /** Where the NULLs go. */
  nulls?: 'first' | 'last'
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
  if (node === undefined)
    throw sqlInvalid(`${method} takes column expressions such as e.day, not ${inspect(key)}`)
  return node
}

export function windowNode(call: CallNode, render: WindowRender, window: WindowOptions): CallNode {
  const { partitionBy = [], orderBy = [], rows, ...unknown } = window
  const isKnown = !NODES.has(window) && Object.keys(unknown).length === 0
  checkArgument(isKnown, 'over', '{ partitionBy, orderBy, rows }', window)
  const partitions = [partitionBy].flat().map(key => keyNode('partitionBy', key))
  const keys = [orderBy].flat().map(sortKeyOf)
  if (keys.length === 0 && (call.role === 'window' || rows?.some(Number.isFinite)))
    throw sqlInvalid(`${nodeText(call)} depends on the order of the rows: give over() an orderBy`)
  const frame = rows === undefined ? '' : frameClause(rows)
  const windowed = callNode(call.name, [], terms => {
    const rest = terms.slice(call.operands.length)
    const order = keys.map(({ direction }, at) => `${rest[partitions.length + at]!.sql} ${direction}`)
    const clauses = [
      partitions.length > 0 && `PARTITION BY ${sqlList(rest.slice(0, partitions.length))}`,
      order.length > 0 && `ORDER BY ${order.join(', ')}`,
      frame,
    ]
    return render(terms.slice(0, call.operands.length), ` OVER (${clauses.filter(Boolean).join(' ')})`, '')
  })
  return {
    ...windowed,
    role: 'window',
    operands: [...call.operands, ...partitions, ...keys.map(({ node }) => node)],
  }
}

function frameClause(rows: readonly [number, number]): string {
  const isBound = (offset: number, side: number): boolean =>
    Number.isSafeInteger(offset) || offset === side * Infinity
  const isValid = isBound(rows[0], -1) && isBound(rows[1], 1) && rows[0] <= rows[1]
  checkArgument(isValid, 'over', 'rows as [start, end], such as [-6, 0] or [-Infinity, 0]', rows)
  const bounds = rows.map(offset => {
    const distance = Number.isFinite(offset) ? Math.abs(offset) : 'UNBOUNDED'
    return offset === 0 ? 'CURRENT ROW' : `${distance} ${offset < 0 ? 'PRECEDING' : 'FOLLOWING'}`
  })
  return `ROWS BETWEEN ${bounds.join(' AND ')}`
}
