import type { AnyNode } from 'acorn'
import { orUndefined } from '../../base/fallbacks.ts'
import { decodeClosure } from '../closure-codec.ts'
import type { FunctionNode, Node } from '../closure-graph.ts'
import { changedAfterYield, type LateChange } from './late-changes.ts'
import { reusesObjects } from './object-reuse.ts'
import { parseProgram } from './simple-syntax.ts'
import { sitesOf } from './sites.ts'

/** What the engine learns from the source of a closure and of the functions that it captures, without calling it. */

/** How a closure treats the objects that it hands on. */
interface ObjectUse {
  mayReuse: boolean
  lateChange: LateChange | undefined
  classes: string[]
}

/** Each stage of a job may ask about the same closure again. */
const objectUses = new WeakMap<Uint8Array, ObjectUse>()

/** Whether it may change an object that it has yielded or returned. The code of packages is not examined. */
export function mayReuseObjects(closure: Uint8Array): boolean {
  return objectUseOf(closure).mayReuse
}

/** How it changes an object after the only `yield` of that object, if it does. */
export function lateChangeOf(closure: Uint8Array): LateChange | undefined {
  return objectUseOf(closure).lateChange
}

/** The ids of the registered classes that it uses, whose code is not part of it. */
export function registeredClassesOf(closure: Uint8Array): readonly string[] {
  return objectUseOf(closure).classes
}

/** Like `registeredClassesOf`, for a decoded closure. */
export function declaredIn(nodes: readonly Node[]): string[] {
  return nodes.flatMap(node => (node.kind === 'declared' ? node.id : []))
}

function objectUseOf(closure: Uint8Array): ObjectUse {
  return objectUses.getOrInsertComputed(closure, () => {
    const nodes = nodesOf(closure)
    const classes = declaredIn(nodes)
    const program = programOf(nodes)
    const mayReuse =
      program === undefined ||
      reusesObjects(program) ||
      // A method may change an instance after its `yield`.
      (classes.length > 0 && sitesOf(program).some(({ node }) => node.type === 'YieldExpression'))
    return { mayReuse, lateChange: program && mayReuse ? changedAfterYield(program) : undefined, classes }
  })
}

/** The sources of all functions, as one array literal. */
export function programOf(nodes: readonly Node[]): AnyNode | undefined {
  const sources = nodes
    .filter(node => node.kind === 'function')
    .map(({ source, form }) => (form === 'method' ? `{${source}}` : source))
  return parseProgram(`[${sources.join(',')}]`)
}

/** Whether it has other objects than functions and packages, or a variable in which it could keep one. */
export function capturesObjects(closure: Uint8Array): boolean {
  return decodeClosure(closure).nodes.some(node =>
    node.kind === 'function'
      ? node.captures.some(({ assigned }) => assigned)
      : node.kind !== 'package' && node.kind !== 'declared',
  )
}

export function functionsOf(closure: Uint8Array): FunctionNode[] {
  return nodesOf(closure).filter(node => node.kind === 'function')
}

function nodesOf(closure: Uint8Array): readonly Node[] {
  // Deserialization reports a damaged closure.
  return orUndefined(() => decodeClosure(closure).nodes) ?? []
}
