import type { SqlValue } from '../../duckdb/parameters.ts'
import type { UdfDefinition } from '../../udf/definition.ts'
import type { Shape } from './shape.ts'

/** Column expressions as immutable trees. They become SQL only when the columns of a DataFrame's sources are known. */
export type ExpressionNode = ColumnNode | ValueNode | CallNode

export interface ColumnNode {
  kind: 'column'
  name: string
  /** The input of the step: 1 for the right side of a join, otherwise 0. */
  side: number
}

export interface ValueNode {
  kind: 'value'
  value: SqlValue
}

export interface CallNode {
  kind: 'call'
  /** The method or function as the user wrote it, for messages. */
  name: string
  /** A `template` is the user's own SQL, which may be any of the others, or volatile. */
  role: 'scalar' | 'aggregate' | 'window' | 'template'
  operands: readonly ExpressionNode[]
  render(operands: readonly Term[], context: RenderContext): Term
}

/** An expression as SQL that needs no parentheses as an operand. */
export interface Term {
  sql: string
  shape: Shape
}

export interface SortKey {
  node: ExpressionNode
  /** Such as `DESC NULLS LAST`. */
  direction: string
}

export interface RenderContext {
  /** Returns the parameter that stands for a value. */
  bind(value: SqlValue): string
  /** Returns the name by which the query calls a function. */
  nameOf(udf: UdfDefinition): string
  /** `ORDER BY …` for aggregates that depend on the order of their rows. Empty unless the DataFrame is sorted. */
  readonly orderBy: string
  /** The query's time zone is not UTC. */
  readonly isZoned: boolean
}

export function columnNode(name: string): ColumnNode {
  return { kind: 'column', name, side: 0 }
}
