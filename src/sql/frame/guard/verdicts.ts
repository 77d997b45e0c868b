import type { AnyNode } from 'acorn'
import { childrenOf } from '../../../closure/index.ts'
import { isUndefined, literalOf } from './idioms.ts'
import { isExpression, isWritten, UNKNOWN, type Scope, type Values } from './values.ts'

/**
 * `if` includes `?:`, `switch` and loops, and `===` every equality. A `predicate` is the callback of `some` and the
 * like. `discard` is a statement or a variable whose value nothing reads.
 */
export type Operator = '&&' | '||' | '??' | '!' | '!!' | '===' | 'if' | 'predicate' | 'discard'

/** A place where JavaScript itself consumes a value, which goes wrong for a column expression. */
export interface Use {
  operator: Operator
  operand: AnyNode
  /** The second operand of `||`, `??` and `===`. */
  other?: AnyNode
  /** The whole expression or statement. */
  construct: AnyNode
  scope: Scope
  /** What the operand may be, over all calls. */
  values: Values
  /** False if it is in one of several functions that the program may have called. */
  isReached: boolean
}

/** What a callback has built or read, but left out of its result. */
export interface Leftovers {
  hasCondition: boolean
  hasColumn: boolean
}

export type Verdict = 'accept' | 'warn' | 'refuse'

/** Tells a mistake from a test for whether an optional expression is there, as in `all ? all.and(next) : next`. */
export function verdictOn(use: Use, leftovers: Leftovers): Verdict {
  const { operator, operand, other, values } = use
  if (!values.some(isExpression)) return onUnknown(use, leftovers)
  if (operator === 'discard') {
    if (!leftovers.hasCondition) return 'accept'
    return operand.type === 'CallExpression' && values.every(isWritten) ? asMistake(use) : 'warn'
  }
  if (values.every(isWritten)) return asMistake(use)
  if (operator === '!!') return 'accept'
  if (other === undefined) return onTruth(use, leftovers)
  if (operator === '===') return onEquality(use, other, leftovers)
  const isDefault = operator === '??' || literalOf(other) !== undefined || isUndefined(other)
  return isDefault ? onDefault(use, other) : onOr(use, other, leftovers)
}

function asMistake({ isReached }: Use): Verdict {
  return isReached ? 'refuse' : 'warn'
}

/** A helper that gets a bare column in every call cannot tell anything by testing it. Other expressions are often optional. */
function asSuspect(use: Use): Verdict {
  return isAlwaysColumn(use) ? asMistake(use) : 'warn'
}

/** A value that could not be traced is most often a setting, so only `&&` and `||` make it suspect. */
function onUnknown(use: Use, { hasCondition }: Leftovers): Verdict {
  const isCombined = use.operator === '&&' || use.operator === '||'
  return hasCondition && isCombined && use.values.includes(UNKNOWN) && !isUsedAfterTest(use)
    ? 'warn'
    : 'accept'
}

function onTruth(use: Use, leftovers: Leftovers): Verdict {
  if (!isUsedAfterTest(use)) return onDropped(use, leftovers)
  return use.construct.type === 'LogicalExpression' && isNeverMissing(use) ? 'warn' : 'accept'
}

/** There are two signs of a mistake: the operand is always an expression, and something is missing from the result. */
function onDropped(use: Use, leftovers: Leftovers): Verdict {
  const isAlwaysExpression = use.values.every(isExpression)
  if (isAlwaysExpression && hasAny(leftovers)) return asMistake(use)
  return isAlwaysExpression || hasAny(leftovers) ? asSuspect(use) : 'accept'
}

function onEquality(use: Use, other: AnyNode, leftovers: Leftovers): Verdict {
  if (isUndefined(other) || !use.values.every(isExpression)) return 'accept'
  const literal = literalOf(other)
  // Comparing two variables may be meant to compare the objects.
  if (literal === undefined) return hasAny(leftovers) ? 'warn' : 'accept'
  if (literal.value === null) return isAlwaysColumn(use) ? asMistake(use) : 'accept'
  // `false` stands for a missing condition, as from `wanted && e.a.gt(1)`.
  if (literal.value === false && !isAlwaysColumn(use)) return 'accept'
  // `factor === 1 ? price : price.mul(factor)` takes a value or a column.
  if (!isNeverMissing(use) && isUsedAfter(use, use.scope.node)) return 'warn'
  return onDropped(use, leftovers)
}

/** `extra ?? lit(true)` replaces a missing argument, but `price ?? 0` is probably meant to replace NULL. */
function onDefault(use: Use, fallback: AnyNode): Verdict {
  const constant = literalOf(fallback)?.value
  if (!use.values.every(isExpression) || isUndefined(fallback) || constant === null) return 'accept'
  const isBareLiteral = fallback.type === 'Literal'
  if (typeof constant === 'boolean')
    return isBareLiteral && (isAlwaysColumn(use) || isNeverMissing(use)) ? asSuspect(use) : 'accept'
  return isAlwaysColumn(use) || isBareLiteral ? asSuspect(use) : 'accept'
}

/** `||` skips its right side, which therefore leaves a trace only if it was built before. */
function onOr(use: Use, right: AnyNode, leftovers: Leftovers): Verdict {
  if (right.type !== 'Identifier') return isNeverMissing(use) ? asMistake(use) : asSuspect(use)
  if (isTestedBefore(right, use.scope)) return 'accept'
  const verdict = onDropped(use, leftovers)
  // `override || fallback` is correct if the first is an optional argument.
  return verdict === 'refuse' && !isNeverMissing(use) ? asSuspect(use) : verdict
}

function hasAny({ hasCondition, hasColumn }: Leftovers): boolean {
  return hasCondition || hasColumn
}

function isNeverMissing({ values }: Use): boolean {
  return values.every(value => isExpression(value) && value.origin !== 'passed')
}

function isAlwaysColumn({ values }: Use): boolean {
  return values.every(value => isExpression(value) && value.isColumn)
}

/** Whether the code that depends on the test has the operand again. An `if` may return, so all that follows counts. */
function isUsedAfterTest(use: Use): boolean {
  return isUsedAfter(use, use.construct.type === 'IfStatement' ? use.scope.node : use.construct)
}

function isUsedAfter(use: Use, region: AnyNode): boolean {
  return nodesOf(region).some(
    node => node.start >= use.operand.end && isSameCode(node, use.operand, use.scope),
  )
}

/** As in `a && b ? a.and(b) : a || b`, where one of the two is known to be missing. */
function isTestedBefore(operand: AnyNode, scope: Scope): boolean {
  const tests = nodesOf(scope.node).flatMap(node => ('test' in node && node.test ? nodesOf(node.test) : []))
  return tests.some(node => node.end <= operand.start && isSameCode(node, operand, scope))
}

function isSameCode(node: AnyNode, operand: AnyNode, { code }: Scope): boolean {
  // The variables tell `a` from the key in `e.a`.
  return (
    code.textOf(node) === code.textOf(operand) && code.variables.get(node) === code.variables.get(operand)
  )
}

function nodesOf(root: AnyNode): AnyNode[] {
  return [root, ...childrenOf(root).flatMap(nodesOf)]
}
