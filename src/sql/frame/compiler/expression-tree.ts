import type { SqlValue } from '../../duckdb/parameters.ts'
import type { UdfDefinition } from '../../udf/definition.ts'
import type { Direction, OrderKey, Select } from '../tree/query.ts'
import type { Sql, Term, Variable } from '../tree/sql.ts'

/**
 * A column expression as the user wrote it. It is *rendered* to a `Term` only when the types of a DataFrame's sources are
 * known, because its SQL depends on them.
 */
export type ExpressionNode = ColumnNode | ValueNode | ElementNode | CallNode

export interface ColumnNode {
  kind: 'column'
  name: string
  /** The input of the step: 1 for the right side of a join, otherwise 0. */
  side: number
}

interface ValueNode {
  kind: 'value'
  value: SqlValue
}

/** What the callback of a list's `map` or `filter` gets. */
export interface ElementNode {
  kind: 'element'
  list: ExpressionNode
  variable: Variable
}

export interface CallNode {
  kind: 'call'
  /** The method or function as the user wrote it, for messages. */
  name: string
  /** `needs-window` is a function such as `rank()`, until `over()` makes it a `window`. */
  role: 'scalar' | 'aggregate' | 'needs-window' | 'window'
  operands: readonly ExpressionNode[]
  render(operands: readonly Term[], context: RenderContext): Term
  /** Its values are known to be booleans. */
  isCondition?: boolean
  /** It is the user's own SQL, which may be volatile, or have any other role than it seems to. */
  isTemplate?: boolean
  /** The functions that a template calls, in lower case. */
  templateCalls?: ReadonlySet<string>
  /** It returns the values of its operands, whatever their type. */
  passesValues?: boolean
  /** It is an aggregate whose result depends on the order of its rows. */
  followsOrder?: boolean
  /** The function that it calls. */
  udf?: UdfDefinition
}

export interface SortKey {
  node: ExpressionNode
  direction: Direction
}

export interface RenderContext {
  /** The inputs of the step. */
  sides: readonly Select[]
  /** The order of the rows. Empty unless the DataFrame is sorted. */
  order: readonly OrderKey[]
  /** The query's time zone is not UTC. */
  isZoned: boolean
  /** The OVER clause, for the call that `over()` follows. */
  over?: Sql
  /** The rows that an aggregate of `pivot` sees. */
  filter?: Sql
}

export function columnNode(name: string): ColumnNode {
  return { kind: 'column', name, side: 0 }
}

/** The expressions with all their operands. */
export function partsOf(nodes: readonly ExpressionNode[]): ExpressionNode[] {
  const parts = new Set(nodes)
  for (const node of parts) if (node.kind === 'call') for (const operand of node.operands) parts.add(operand)
  return [...parts]
}

export type Rewrite = (node: ExpressionNode) => ExpressionNode

/** Copies expressions, replacing the outermost parts for which `replace` gives a node. Shared parts stay shared. */
export function replacing(replace: (node: ExpressionNode) => ExpressionNode | undefined): Rewrite {
  const copies = new Map<ExpressionNode, ExpressionNode>()
  const rewrite: Rewrite = node => copies.getOrInsertComputed(node, () => replace(node) ?? copy(node))
  const copy: Rewrite = node => {
    if (node.kind === 'element') return { ...node, list: rewrite(node.list) }
    return node.kind === 'call' ? { ...node, operands: node.operands.map(rewrite) } : node
  }
  return rewrite
}

export function callsIn(nodes: readonly ExpressionNode[]): CallNode[] {
  return partsOf(nodes).filter(node => node.kind === 'call')
}

export function hasRole(nodes: readonly ExpressionNode[], role: CallNode['role']): boolean {
  return callsIn(nodes).some(call => call.role === role)
}

export function hasTemplateCall(nodes: readonly ExpressionNode[], name: 'columns' | 'unnest'): boolean {
  return callsIn(nodes).some(call => call.templateCalls?.has(name))
}

export function hasTemplate(nodes: readonly ExpressionNode[]): boolean {
  return callsIn(nodes).some(call => call.isTemplate)
}
