import type { AnyNode } from 'acorn'
import type { VariableUse } from '../syntax/free-variables.ts'
import { functionProgram, type FunctionSource } from '../syntax/function-source.ts'
import { childrenOf } from '../syntax/simple-syntax.ts'
import { isObject } from '../value-shape.ts'

/** Whether the fake timers of Jest or Vitest have replaced a global that tells the time. */
export function isFakeClock(globals: object, name: string): boolean {
  const value: unknown = (name === 'Date' || name === 'performance') && Reflect.get(globals, name)
  // Both use Sinon's fake timers, which give each replacement its clock.
  return isObject(value) && Object.hasOwn(value, 'clock')
}

/** Whether a function asks that global for the time, and does not only parse dates. */
export function readsClock(use: VariableUse, source: FunctionSource): boolean {
  return use.members.has('now') || (use.whole && makesCurrentDate(functionProgram(source)))
}

function makesCurrentDate(node: AnyNode): boolean {
  const isBare =
    node.type === 'CallExpression' || (node.type === 'NewExpression' && node.arguments.length === 0)
  if (isBare && node.callee.type === 'Identifier' && node.callee.name === 'Date') return true
  return childrenOf(node).some(makesCurrentDate)
}
