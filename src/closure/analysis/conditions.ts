import type { AnyNode, BinaryExpression, CallExpression, TemplateLiteral } from 'acorn'
import type { Primitive } from '../closure-graph.ts'
import { childrenOf, memberName } from '../syntax/simple-syntax.ts'
import type { Interpreter } from './interpreter.ts'
import type { Comparison, RowCondition } from './row-condition.ts'
import { siteOf, fieldName, type Frame, type Input, type Value, type Values } from './values.ts'

/** Undefined if any row may pass. */
type Condition = RowCondition | undefined

const NEVER: RowCondition = { op: 'or', parts: [] }
/** Each operator as it is, with its sides swapped, and negated. `!(a < b)` is not `a >= b`, because of NaN. */
const OPERATORS = new Map<string, [op: Comparison, swapped: Comparison, negated?: Comparison]>([
  ['<', ['<', '>']],
  ['<=', ['<=', '>=']],
  ['>', ['>', '<']],
  ['>=', ['>=', '<=']],
  ['===', ['===', '===', '!==']],
  ['!==', ['!==', '!==', '===']],
  ['==', ['==', '==', '!=']],
  ['!=', ['!=', '!=', '==']],
])
const ARITHMETIC: Partial<Record<string, (left: number, right: number) => number>> = {
  '+': (left, right) => left + right,
  '-': (left, right) => left - right,
  '*': (left, right) => left * right,
}
/** Other spellings of a date depend on the worker's time zone. */
const UTC_DATE = /^\d{4}-\d\d-\d\d(?:T[\d:.]+(?:Z|[+-]\d\d:\d\d))?$/

/**
 * Derives from a filter's source a condition that every accepted row satisfies. `analyze` uses it after the interpreter
 * has finished, and only for a filter without side effects, mutations or `throw`. An expression that it cannot
 * translate allows any row, so the condition never rejects a row that the filter accepts.
 */
export class Conditions {
  readonly #interpreter: Interpreter
  readonly #row: Input

  constructor(interpreter: Interpreter, row: Input) {
    this.#interpreter = interpreter
    this.#row = row
  }

  /** A condition that holds whenever the call's result, converted to a boolean, equals `truth`. */
  ofCall(frame: Frame, truth: boolean): Condition {
    const { body, generator } = frame.closure.code().syntax
    if (generator) return undefined
    return body.type === 'BlockStatement'
      ? this.#ofStatements(body.body, frame, truth)
      : this.#of(body, frame, truth)
  }

  #ofStatements([first, ...rest]: readonly AnyNode[], frame: Frame, truth: boolean): Condition {
    if (first?.type === 'VariableDeclaration') return this.#ofStatements(rest, frame, truth)
    if (first?.type === 'BlockStatement') return this.#ofStatements(first.body, frame, truth)
    if (first?.type === 'ReturnStatement' && first.argument) return this.#of(first.argument, frame, truth)
    if (first?.type !== 'IfStatement') return undefined
    const branch = (statements: readonly AnyNode[], isTaken: boolean): Condition =>
      allOf([this.#of(first.test, frame, isTaken), this.#ofStatements(statements, frame, truth)])
    return anyOf([
      branch([first.consequent], true),
      branch(first.alternate ? [first.alternate] : rest, false),
    ])
  }

  #of(node: AnyNode, frame: Frame, truth: boolean): Condition {
    if (node.type === 'UnaryExpression' && node.operator === '!')
      return this.#of(node.argument, frame, !truth)
    if (node.type === 'LogicalExpression' && node.operator !== '??') {
      const parts = [this.#of(node.left, frame, truth), this.#of(node.right, frame, truth)]
      return (node.operator === '&&') === truth ? allOf(parts) : anyOf(parts)
    }
    if (node.type === 'BinaryExpression') return this.#comparison(node, frame, truth)
    if (node.type === 'ChainExpression' && truth) return this.#of(node.expression, frame, truth)
    if (node.type === 'CallExpression') return this.#call(node, frame, truth)
    const constant = this.#constant(node, frame)
    if (constant !== undefined) return Boolean(constant.value) === truth ? undefined : NEVER
    const field = this.#field(node, frame)
    return field === undefined ? undefined : { op: truth ? 'truthy' : 'falsy', field }
  }

  #comparison({ operator, left, right }: BinaryExpression, frame: Frame, truth: boolean): Condition {
    const [written, swapped] = OPERATORS.get(operator) ?? []
    for (const [subject, other, given] of [
      [left, right, written],
      [right, left, swapped],
    ] as const) {
      const op = truth ? given : OPERATORS.get(given ?? '')?.[2]
      const text = op === '===' ? this.#prefixed(subject, frame) : undefined
      if (text !== undefined) return this.#startsWith(text, other, frame)
      const date = receiverOf(subject, 'getTime')
      const [field, constant] = [this.#field(date ?? subject, frame), this.#constant(other, frame)]
      if (op !== undefined && field !== undefined && constant !== undefined)
        return { op, field, ...constant, ...(date && { getsTime: true }) }
    }
    return undefined
  }

  #call(node: CallExpression, frame: Frame, truth: boolean): Condition {
    const called = this.#only(node.callee, frame)
    const helper = called?.kind === 'closure' ? siteOf(node, frame).calls.get(called) : undefined
    if (helper !== undefined) return this.ofCall(helper, truth)
    const text = node.arguments.length === 1 ? receiverOf(node, 'startsWith') : undefined
    if (text !== undefined && truth) return this.#startsWith(text, node.arguments[0]!, frame)
    const receiver = receiverOf(node, 'includes') ?? receiverOf(node, 'has')
    const collection = receiver && this.#only(receiver, frame)
    const field = node.arguments[0] && this.#field(node.arguments[0], frame)
    if (!truth || field === undefined || collection?.kind !== 'container') return undefined
    if (collection.type !== 'array' && collection.type !== 'set') return undefined
    // Unlike `===`, these methods find NaN, and `includes` finds undefined in a hole.
    return anyOf(
      this.#interpreter.heap
        .elements(collection)
        .map(item =>
          item.kind === 'constant' && !Number.isNaN(item.value)
            ? { op: '===', field, value: item.value }
            : undefined,
        ),
    )
  }

  #startsWith(text: AnyNode, prefix: AnyNode, frame: Frame): Condition {
    const field = this.#field(text, frame)
    const value = this.#constant(prefix, frame)?.value
    return field !== undefined && typeof value === 'string' ? { op: 'startsWith', field, value } : undefined
  }

  /** The `text` of `text.slice(0, end)` or `text.substring(0, end)`. */
  #prefixed(node: AnyNode, frame: Frame): AnyNode | undefined {
    const text = receiverOf(node, 'slice') ?? receiverOf(node, 'substring')
    const start = text && node.type === 'CallExpression' ? node.arguments[0] : undefined
    return start && this.#constant(start, frame)?.value === 0 ? text : undefined
  }

  /** The name of the row's field that an expression evaluates to. */
  #field(node: AnyNode, frame: Frame): string | undefined {
    const value = this.#only(node, frame)
    return value && fieldName(value, this.#row)
  }

  #constant(node: AnyNode, frame: Frame): { value: Primitive | Date } | undefined {
    const valueOf = (part: AnyNode | undefined): Primitive | Date =>
      part && this.#constant(part, frame)?.value
    if (node.type === 'UnaryExpression' && node.operator === '-') {
      const number = valueOf(node.argument)
      return typeof number === 'number' || typeof number === 'bigint' ? { value: -number } : undefined
    }
    if (node.type === 'BinaryExpression') {
      const [apply, left, right] = [ARITHMETIC[node.operator], valueOf(node.left), valueOf(node.right)]
      const areNumbers = typeof left === 'number' && typeof right === 'number'
      return apply && areNumbers ? { value: apply(left, right) } : undefined
    }
    if (node.type === 'NewExpression') {
      const [type, time] = [this.#only(node.callee, frame), valueOf(node.arguments[0])]
      const isDate = type?.kind === 'builtin' && type.name === 'Date' && node.arguments.length === 1
      const isExact = typeof time === 'number' || (typeof time === 'string' && UTC_DATE.test(time))
      return isDate && isExact ? { value: new Date(time) } : undefined
    }
    if (node.type === 'TemplateLiteral') return templateText(node, node.expressions.map(valueOf))
    const date = valueOf(receiverOf(node, 'getTime'))
    if (date instanceof Date) return { value: date.getTime() }
    const value = this.#only(node, frame)
    if (value?.kind === 'container' && value.time !== undefined) return { value: new Date(value.time) }
    return value?.kind === 'constant' ? { value: value.value } : undefined
  }

  /** The value of an expression, if it can have only one. */
  #only(node: AnyNode, frame: Frame): Value | undefined {
    // Evaluating a call again could begin an analysis that is never finished.
    const values: Values =
      hasCall(node) || node.type === 'SpreadElement' ? [] : this.#interpreter.evaluate(node, frame)
    return values.length === 1 ? values[0] : undefined
  }
}

export function allOf(conditions: readonly Condition[]): Condition {
  if (conditions.includes(NEVER)) return NEVER
  const parts = conditions.filter(part => part !== undefined)
  return parts.length > 1 ? { op: 'and', parts } : parts[0]
}

export function anyOf(conditions: readonly Condition[]): Condition {
  if (conditions.includes(undefined)) return undefined
  const parts = conditions.filter(part => part !== undefined).filter(part => part !== NEVER)
  return parts.length === 1 ? parts[0] : { op: 'or', parts }
}

function templateText(
  { quasis }: TemplateLiteral,
  values: (Primitive | Date)[],
): { value: string } | undefined {
  if (!values.every(value => typeof value === 'string' || typeof value === 'number')) return undefined
  return { value: quasis.map(({ value }, at) => `${value.cooked}${values[at] ?? ''}`).join('') }
}

/** The `object` of `object.method(…)`. */
function receiverOf(node: AnyNode, method: string): AnyNode | undefined {
  if (node.type !== 'CallExpression' || node.callee.type !== 'MemberExpression') return undefined
  return memberName(node.callee) === method ? node.callee.object : undefined
}

function hasCall(node: AnyNode): boolean {
  return node.type === 'CallExpression' || node.type === 'NewExpression' || childrenOf(node).some(hasCall)
}
