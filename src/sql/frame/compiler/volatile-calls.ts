import type { UdfDefinition } from '../../udf/definition.ts'
import { DEPTH_MAX, tooManySteps } from '../tree/print.ts'
import { unusedName, type Select } from '../tree/query.ts'
import { sql, type Sql, type Term } from '../tree/sql.ts'
import {
  callsIn,
  columnNode,
  hasTemplateCall,
  replacing,
  type CallNode,
  type ExpressionNode,
  type Rewrite,
} from './expression-tree.ts'
import type { NamedNodes, UnaryOperation } from './step.ts'

/**
 * SQL often repeats an operand, and each copy of a volatile call would give another value. So such a call is *hoisted*:
 * an earlier operation computes it as a hidden column.
 *
 *   .withColumns(() => ({ a: id, b: id.upper() }))    SELECT c AS a, upper(c) AS b FROM (SELECT newId() AS c …)
 */

export type IsVolatile = (udf: UdfDefinition) => boolean

/** The condition under which an expression is evaluated. Undefined for all rows. */
type Guard = ExpressionNode | undefined
type Aggregation = Extract<UnaryOperation, { op: 'agg' }>

/** A shared part is rewritten for each guard that it is under. No query has the characters for more parts than this. */
const REWRITES_MAX = 200_000

/** Operations that give the result of a step, and evaluate each of its volatile calls at most once for a row. */
export function hoistVolatileCalls(
  step: UnaryOperation,
  input: Select,
  isVolatile: IsVolatile,
): UnaryOperation[] {
  if (volatileCallsOf(step, isVolatile).size === 0) return [step]
  // COLUMNS(*) would select the hidden columns, and unnest() would repeat their values.
  const nodes = expressionsOf(step)
  if (hasTemplateCall(nodes, 'columns') || hasTemplateCall(nodes, 'unnest')) return [step]
  const taken = new Set([
    ...input.columns.keys(),
    ...('columns' in step ? step.columns.map(([name]) => name) : []),
  ])
  const newName = (): string => {
    const name = unusedName('__once', taken)
    taken.add(name)
    return name
  }
  const operations = step.op === 'agg' ? splitAggregation(step, newName) : [step]
  return operations.flatMap(operation => {
    const hoister = new Hoister(volatileCallsOf(operation, isVolatile), newName)
    const rewritten = withExpressions(operation, node => hoister.rewrite(node, undefined))
    const before = hoister.columns.map((column): UnaryOperation => ({ op: 'withColumns', columns: [column] }))
    if (operation.op === 'select' || operation.op === 'agg') return [...before, rewritten]
    return [...before, rewritten, { op: 'drop', names: hoister.columns.map(([name]) => name) }]
  })
}

function volatileCallsOf(step: UnaryOperation, isVolatile: IsVolatile): Set<CallNode> {
  const calls = new Set<CallNode>()
  const nodes = new Set(expressionsOf(step))
  for (const node of nodes) {
    if (node.kind !== 'call') continue
    if (node.udf !== undefined && isVolatile(node.udf)) calls.add(node)
    for (const [at, operand] of node.operands.entries()) if (!isOpaque(node, at)) nodes.add(operand)
  }
  return calls
}

/** Whether an operand may be meant to run for each element of a list. A call that occurs only there stays there. */
function isOpaque(call: CallNode, operand: number): boolean {
  return call.isTemplate === true || (operand === 1 && isBuiltIn(call, 'map', 'filter'))
}

function isBuiltIn({ udf, name }: CallNode, ...names: string[]): boolean {
  return udf === undefined && names.includes(name)
}

class Hoister {
  /** The hidden columns, each after those that it reads. */
  readonly columns: NamedNodes[number][] = []
  readonly #calls: ReadonlySet<CallNode>
  readonly #newName: () => string
  /** The column of each call, and the rows for which it has been computed so far. */
  readonly #hoisted = new Map<CallNode, { column: ExpressionNode; guard: Guard; depth: number }>()
  readonly #rewritten = new Map<Guard, Map<CallNode, ExpressionNode>>()
  readonly #containsCall = new Map<ExpressionNode, boolean>()
  #rewriteCount = 0

  constructor(calls: ReadonlySet<CallNode>, newName: () => string) {
    this.#calls = calls
    this.#newName = newName
  }

  rewrite(node: ExpressionNode, guard: Guard): ExpressionNode {
    if (node.kind !== 'call' || !this.#hasCall([node])) return node
    const known = this.#rewritten.getOrInsertComputed(guard, () => new Map<CallNode, ExpressionNode>())
    return known.getOrInsertComputed(node, () => {
      if (++this.#rewriteCount > REWRITES_MAX) throw tooManySteps()
      return this.#calls.has(node)
        ? this.#hoist(node, guard)
        : { ...node, operands: this.#operands(node, guard) }
    })
  }

  #hoist(call: CallNode, guard: Guard): ExpressionNode {
    const earlier = this.#hoisted.get(call)
    if (earlier !== undefined && earlier.guard === undefined) return earlier.column
    // Each further column reads the earlier one, from a subquery.
    const depth = earlier === undefined ? 0 : earlier.depth + 1
    if (depth > DEPTH_MAX) throw tooManySteps()
    const value = guarded({ ...call, operands: this.#operands(call, guard) }, guard)
    const hoisted =
      earlier?.guard === undefined
        ? { column: this.#addColumn(value), guard }
        : {
            column: this.#addColumn(ifElse(earlier.guard, earlier.column, value)),
            guard: guard && condition([earlier.guard, guard], (a, b) => sql`(${a} OR ${b})`),
          }
    this.#hoisted.set(call, { ...hoisted, depth })
    return hoisted.column
  }

  #operands(call: CallNode, guard: Guard): ExpressionNode[] {
    if (isBuiltIn(call, 'when')) return this.#cases(call.operands, guard)
    if (isBuiltIn(call, 'coalesce')) return this.#fallbacks(call.operands, guard)
    // An aggregate or window also reads other rows.
    const inner = call.role === 'scalar' ? guard : undefined
    const insideOpaque = replacing(node =>
      node.kind === 'call' && this.#calls.has(node) ? this.rewrite(node, inner) : undefined,
    )
    return call.operands.map((node, at) =>
      isOpaque(call, at) ? insideOpaque(node) : this.rewrite(node, inner),
    )
  }

  /** `when()` must still protect a call from rows that it cannot take. Its operands are the conditions, then the values. */
  #cases(operands: readonly ExpressionNode[], guard: Guard): ExpressionNode[] {
    const count = Math.floor(operands.length / 2)
    const tests: ExpressionNode[] = []
    const values: ExpressionNode[] = []
    let remaining = guard
    for (const [at, given] of operands.slice(0, count).entries()) {
      const test = this.#forGuard(given, remaining)
      tests.push(test)
      values.push(this.rewrite(operands[count + at]!, guarded(test, remaining)))
      const fails = condition([test], value => sql`(NOT coalesce(${value}, false))`)
      remaining = guarded(fails, remaining)
    }
    return [...tests, ...values, ...operands.slice(2 * count).map(node => this.rewrite(node, remaining))]
  }

  /** `coalesce()` must still protect a call from the rows in which an earlier operand has a value. */
  #fallbacks(operands: readonly ExpressionNode[], guard: Guard): ExpressionNode[] {
    if (!this.#hasCall(operands)) return [...operands]
    const first = this.#forGuard(operands[0]!, guard)
    const isNull = condition([first], value => sql`(${value} IS NULL)`)
    return [first, ...this.#fallbacks(operands.slice(1), guarded(isNull, guard))]
  }

  /** Rewrites an operand that guards will repeat. If that could give other values, it is hoisted too. */
  #forGuard(operand: ExpressionNode, guard: Guard): ExpressionNode {
    const node = this.rewrite(operand, guard)
    const mayVary = callsIn([node]).some(
      call => call.isTemplate || call.udf !== undefined || call.role === 'window',
    )
    return mayVary ? this.#addColumn(guarded(node, guard)) : node
  }

  #hasCall(nodes: readonly ExpressionNode[]): boolean {
    return nodes.some(node =>
      this.#containsCall.getOrInsertComputed(node, () => callsIn([node]).some(call => this.#calls.has(call))),
    )
  }

  #addColumn(node: ExpressionNode): ExpressionNode {
    const name = this.#newName()
    this.columns.push([name, node])
    return columnNode(name)
  }
}

/** Separates the aggregates, whose operands are evaluated for each row, from what is evaluated for each group. */
function splitAggregation(step: Aggregation, newName: () => string): UnaryOperation[] {
  const aggregates: NamedNodes[number][] = []
  const overGroups = replacing(node => {
    const readsRows =
      node.kind === 'column' || (node.kind === 'call' && (node.role !== 'scalar' || node.isTemplate))
    if (!readsRows) return undefined
    const name = newName()
    aggregates.push([name, node])
    return columnNode(name)
  })
  const results: NamedNodes = step.columns.map(([name, node]) => [name, overGroups(node)])
  const keys: NamedNodes = step.keys.map(name => [name, columnNode(name)])
  return [
    { ...step, columns: aggregates },
    { op: 'select', columns: [...keys, ...results] },
  ]
}

function expressionsOf(step: UnaryOperation): ExpressionNode[] {
  if (step.op === 'where') return [step.condition]
  if (step.op === 'orderBy') return step.keys.map(({ node }) => node)
  return 'columns' in step ? step.columns.map(([, node]) => node) : []
}

function withExpressions(step: UnaryOperation, rewrite: Rewrite): UnaryOperation {
  if (step.op === 'where') return { ...step, condition: rewrite(step.condition) }
  if (step.op === 'orderBy')
    return { ...step, keys: step.keys.map(key => ({ ...key, node: rewrite(key.node) })) }
  return 'columns' in step
    ? { ...step, columns: step.columns.map(([name, node]) => [name, rewrite(node)]) }
    : step
}

/** Evaluates an expression only where the guard holds, and is NULL elsewhere. */
function guarded(node: ExpressionNode, guard: Guard): ExpressionNode {
  return guard === undefined ? node : ifElse(guard, node, { kind: 'value', value: null })
}

function ifElse(
  ...operands: [test: ExpressionNode, value: ExpressionNode, otherwise: ExpressionNode]
): CallNode {
  return generatedCall(operands, ([test, value, otherwise]) => ({
    sql: sql`(CASE WHEN ${test!} THEN ${value!} ELSE ${otherwise!} END)`,
    shape: value!.shape,
  }))
}

function condition(operands: ExpressionNode[], formula: (...operands: Term[]) => Sql): CallNode {
  return generatedCall(operands, terms => ({ sql: formula(...terms), shape: 'other' }))
}

function generatedCall(operands: ExpressionNode[], render: CallNode['render']): CallNode {
  return { kind: 'call', name: 'guard', role: 'scalar', operands, render }
}
